/* The stored plan of a takeover (start/takeover.h), which becomes its fence.
 *
 *   none --store--> proxy.new --raise--> proxy
 *     ^---drop---------'
 *
 * etcd ends at its start if `proxy` lies beside `member`. docs/disk_format.md has the text. */
#ifndef TN_START_FENCE_H
#define TN_START_FENCE_H

#include "start/takeover.h"
#include "store/file.h"

struct tn__fence {
    struct tn__takeover_record record;
    uint32_t count; /* of the voters; 0: this one is alone */
    char names[TN_MEMBERS_MAX][TN_MEMBER_NAME_BYTES_MAX + 1];
    char addresses[TN_MEMBERS_MAX][TN_ADDRESS_BYTES_MAX + 1];
};

/* Read the fence, or the stored plan. Errors: TN_ERROR_NOT_FOUND, TN_ERROR_DAMAGED (it is cut
 * short, or another program's), those of the files. */
int tn__fence_read(const struct tn__files *files, tn__file directory, bool is_raised,
                   struct tn__fence *fence);

/* Each of these is durable when it returns. Errors: those of the files. */
int tn__fence_drop(const struct tn__files *files, tn__file directory);
int tn__fence_store(const struct tn__files *files, tn__file directory,
                    const struct tn__fence *fence);
int tn__fence_raise(const struct tn__files *files, tn__file directory);

#endif
