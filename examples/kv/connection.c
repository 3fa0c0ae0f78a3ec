/* Splits a client's bytes into lines, and limits their length and the time to wait for them. */
#define _GNU_SOURCE
#include "connection.h"

#include <err.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "request.h"

/* A client whose machine has vanished never closes its connection. So silence ends it. */
#define READ_TIMEOUT_SECONDS 60
#define WRITE_TIMEOUT_SECONDS 5

enum line_status { LINE_GOOD, LINE_BAD, LINE_NONE };

static bool set_timeout(int socket, int option, time_t seconds)
{
    const struct timeval timeout = {.tv_sec = seconds};
    return setsockopt(socket, SOL_SOCKET, option, &timeout, sizeof(timeout)) == 0;
}

/* A bad line is read to its end, too, so that its sender gets to read the error. */
static enum line_status read_line(FILE *stream, char line[LINE_BYTES_MAX],
                                  const atomic_bool *is_closing)
{
    enum line_status status = LINE_GOOD;
    size_t length = 0;
    while (!*is_closing) {
        int byte = getc(stream);
        if (byte == EOF) {
            break; /* Without its newline, "add a 10" may be the beginning of "add a 100". */
        }
        if (byte == '\n') {
            line[length] = '\0';
            return status;
        }
        if (byte == '\0' || length == LINE_BYTES_MAX - 1) {
            status = LINE_BAD;
        } else {
            line[length++] = (char)byte;
        }
    }
    return LINE_NONE;
}

/* Returns false if the client has gone, or reads no answers. */
static bool write_line(int socket, const char *text)
{
    char line[ANSWER_BYTES_MAX + 1];
    int length = snprintf(line, sizeof(line), "%s\n", text);
    return send(socket, line, (size_t)length, MSG_NOSIGNAL) == length;
}

void connection_serve(FILE *stream, struct shard shards[SHARDS_COUNT],
                      const atomic_bool *is_closing)
{
    int socket = fileno(stream);
    if (!set_timeout(socket, SO_RCVTIMEO, READ_TIMEOUT_SECONDS) ||
        !set_timeout(socket, SO_SNDTIMEO, WRITE_TIMEOUT_SECONDS)) {
        warn("cannot set the timeouts of a connection");
        return;
    }
    char request[LINE_BYTES_MAX];
    char answer[ANSWER_BYTES_MAX];
    /* Any web page can make a browser send an HTTP request to this port, with commands in its body.
     * So the first line that is no request ends the connection. */
    bool is_request = false;
    do {
        switch (read_line(stream, request, is_closing)) {
        case LINE_GOOD:
            is_request = request_serve(shards, request, answer);
            break;
        case LINE_BAD:
            is_request = false;
            snprintf(answer, sizeof(answer), "error a line must have at most %d bytes, and no NUL",
                     LINE_BYTES_MAX);
            break;
        case LINE_NONE:
            return;
        }
    } while (write_line(socket, answer) && is_request);
}
