/* A data directory of release c710730 becomes one of today, at the first start on it.
 *
 * These files know the formats of that release:
 *   former_node_file.h   the node file of format 2
 *   former_log.h         the segments of its log
 *   former_groups.h      what its groups lack: a slot 1 that names the voters, and checkpoints
 *
 * A converted directory still differs from a new one. replica/log_envelope.h reads its envelopes,
 * and recovery and the replica call former_groups.h for its groups. The formats of later releases
 * are not converted: their usual readers accept each feature level (base/feature_level.h).
 * takeover.h, also in this folder, is for the directories of etcd.
 *
 *   OLD --read and check all, reserve space--> OLD --mark the node file--> MARKED
 *   MARKED --replace each segment by a converted copy--> MARKED --write the node file--> NEW
 *
 * Each file is replaced by a rename of a synced copy. So the disk needs space for one segment, and
 * memory is needed for one batch.
 *
 * Invariants:
 *   inv. convert 1  An OLD directory is as c710730 has left it. Each refusal comes in that state,
 *                   unless the disk fails.
 *   inv. convert 2  No program runs on a MARKED directory. Former programs refuse it. This one does
 *                   all steps again, and a step leaves what is converted as it is.
 *   inv. convert 3  The first copy of the new node file is written when all segments are durable.
 *
 * The old node file does not name the members, so they are those of this start. A wrong list can be
 * corrected until another member has accepted it.
 *
 * Pure: files through store/file.h. */
#ifndef TN_CONVERT_CONVERT_H
#define TN_CONVERT_CONVERT_H

#include "base/buffer.h"
#include "store/node_file.h"

/* tn__node_file_open(), also for a directory of c710730. *is_converted: this call has converted the
 * directory, or corrected its members. Errors: as tn__node_file_open(); TN_ERROR_RESERVED: the log
 * has a group whose id belongs to tenure today. */
int tn__convert_open(struct tn__node_file *node_file, const struct tn__node_file_options *options,
                     const struct tn__memory *memory, bool *is_converted, char *why,
                     size_t why_size);

#endif
