/* The machines of client_http.h for a caller that blocks. */
#include <stdlib.h>
#include <string.h>

#include "client/http/client_http.h"

struct blocking {
    struct tn__http *http;
    char *line;
    size_t size;
    tn_time deadline;
};

static struct blocking *heed_wakes(struct tn__task *task)
{
    struct blocking *blocking = task->context;
    tn__task_heed(task, blocking->http->wake);
    return blocking;
}

static int run(int (*step)(struct tn__task *), void *context)
{
    struct tn__task task;
    tn__task_init(&task, nullptr, step, context);
    return tn__task_run(&task);
}

static int step_connect(struct tn__task *task)
{
    return tn__http_step(heed_wakes(task)->http, task, nullptr);
}

int tn__http_connect(struct tn__http *http, tn_time deadline)
{
    tn__http_start_connect(http, deadline);
    return run(step_connect, &(struct blocking){.http = http});
}

static int step_line(struct tn__task *task)
{
    struct blocking *blocking = heed_wakes(task);
    return tn__http_step_line(blocking->http, task, &blocking->line, blocking->size,
                              blocking->deadline);
}

int tn__http_long_line(struct tn__http *http, char **line, tn_time deadline)
{
    struct blocking blocking = {.http = http, .size = TN_HTTP_BODY_BYTES_MAX, .deadline = deadline};
    int status = run(step_line, &blocking);
    *line = blocking.line;
    return status;
}

int tn__http_line(struct tn__http *http, char *line, size_t size, tn_time deadline)
{
    struct blocking blocking = {.http = http, .size = size, .deadline = deadline};
    int status = run(step_line, &blocking);
    if (status == TN_OK) {
        memcpy(line, blocking.line, strlen(blocking.line) + 1);
        free(blocking.line);
    }
    return status;
}

struct awaited {
    int first;
    int second;
    tn_time until;
    bool has_waited;
};

static int step_await(struct tn__task *task)
{
    struct awaited *awaited = task->context;
    tn__task_heed(task, awaited->first);
    tn__task_heed(task, awaited->second);
    bool has_waited = awaited->has_waited;
    awaited->has_waited = true;
    return has_waited ? tn__task_pause(task, awaited->until) : tn__task_limit(task, awaited->until);
}

bool tn__http_await(int first, int second, tn_time until)
{
    return run(step_await, &(struct awaited){first, second, until, false}) == TN_ERROR_CANCELLED;
}
