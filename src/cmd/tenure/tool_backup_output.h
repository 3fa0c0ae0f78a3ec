/* Where `tenure backup` writes.
 *
 *   a file     is written under another name, read once more, and then renamed (api/v3/backup.h). A
 *              symbolic link stays: the file that it names is replaced.
 *   a stream   is standard output, a named pipe, a device, or an open file such as /dev/fd/3. It is
 *              written as it is, and its bytes are checked as they pass.
 *
 * If the backup goes to standard output, all that the program prints goes to standard error. Each
 * function that returns a number returns the command's status, and has reported a failure. */
#ifndef TN_CMD_TOOL_BACKUP_OUTPUT_H
#define TN_CMD_TOOL_BACKUP_OUTPUT_H

#include "api/v3/backup.h"
#include "cmd/tenure/tool.h"

#define TN_OUTPUT_PATH_BYTES 4096U

struct tn__output {
    const struct tn__tool *tool;
    const char *name; /* for messages */
    uint64_t bytes;   /* written so far */
    enum { TN_OUTPUT_CLOSED, TN_OUTPUT_FILE, TN_OUTPUT_STREAM } kind;
    char path[TN_OUTPUT_PATH_BYTES]; /* FILE: it is no link */
    struct tn__backup_file file;     /* FILE */
    int stream;                      /* STREAM */
    struct tn__backup_check check;   /* STREAM */
};

/* "-" is standard output. A terminal is refused. Waits until a named pipe has a reader. */
int tn__output_open(struct tn__output *output, const struct tn__tool *tool, const char *path);

int tn__output_add(struct tn__output *output, struct tn__span bytes);

/* All bytes were added: check them and make them durable. `head` gets that of the backup. */
int tn__output_finish(struct tn__output *output, struct tn__backup_head *head);

/* What a failure has left behind, as a sentence without its full stop. */
const char *tn__output_left(const struct tn__output *output);

/* Also after a failure. Removes a file that was not finished. */
void tn__output_close(struct tn__output *output);

/* ---- tool_backup.c --------------------------------------------------------------------------- */

struct tn__backup_sink {
    void *context;
    int (*add)(void *context, struct tn__span bytes);
    const char *left; /* as tn__output_left() */
};

/* Have a server send a backup. An etcd sends a snapshot. The bytes are not checked. */
int tn__backup_fetch(struct tn__tool *tool, const struct tn__backup_sink *sink);

#endif
