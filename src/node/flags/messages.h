/* Messages for people on standard error, one line each, as text or as JSON. One log a process. */
#ifndef TN_FLAGS_MESSAGES_H
#define TN_FLAGS_MESSAGES_H

#include <stdbool.h>
#include <stdio.h>

#include <tenure/node.h>

/* Set where messages go. `node` is shown in each line and must stay valid. Call this before other
 * threads write. */
void tn__messages_open(FILE *out, const char *node, enum tn_level level, bool json);

/* Write a message if the level asks for it [any thread: a line is written by one call]. This never
 * waits for the reader of the log. If a pipe is full or a terminal is stopped, the message is left
 * out, and the next one that is written is preceded by their number. */
__attribute__((format(printf, 2, 3))) void tn__message(enum tn_level level, const char *format,
                                                       ...);

/* The same as an on_log() of struct tn_node_options. `data` is not used. */
void tn__message_text(enum tn_level level, const char *text, void *data);

/* Messages of the library name a field of the options, and its flag: "listen_peer (--listen-peer)".
 * Leave only the flag in `text`. A field alone in brackets, "(acceptor_ns)", is left out. */
void tn__message_keep_flags(char *text);

/* The level of "warning", "info" or "debug". All other names mean errors only. */
enum tn_level tn__messages_level(const char *name);

#endif
