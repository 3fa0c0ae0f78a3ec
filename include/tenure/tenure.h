/* tenure: distributed locks, leader election and a replicated log.
 *
 * This header includes all others. Most programs need two of them: node.h starts a member of a
 * cluster and owns names (locks, leader election); group.h adds replicated logs with your own state
 * machines. lease.h and log.h are the protocols alone, for programs with their own event loop and
 * network code.
 *
 * The headers in this folder are the public interface. Everything else may change without
 * notice. */
#ifndef TENURE_TENURE_H
#define TENURE_TENURE_H

#include <tenure/backup.h>
#include <tenure/changes.h>
#include <tenure/error.h>
#include <tenure/group.h>
#include <tenure/group_members.h>
#include <tenure/lease.h>
#include <tenure/limits.h>
#include <tenure/log.h>
#include <tenure/node.h>
#include <tenure/state_machine.h>
#include <tenure/types.h>
#include <tenure/version.h>

#endif
