/* What catch-up (C2) means for leading. */
#ifndef TN_LOG_LOG_CATCH_UP_H
#define TN_LOG_LOG_CATCH_UP_H

#include <tenure/log.h>

/* A member that needs a checkpoint does not lead before it has one (E14). The exception is a slot
 * that a majority of full voters has not committed: Phase 1 finds its value there, while the
 * checkpoint may never arrive. */
bool tn__log_must_load_first(const struct tn_log *log);

#endif
