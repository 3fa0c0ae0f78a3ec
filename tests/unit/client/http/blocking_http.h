/* The machines of client_http.h that only tests drive by themselves, until a result or `wake`. */
#ifndef TN_TESTS_BLOCKING_HTTP_H
#define TN_TESTS_BLOCKING_HTTP_H

#include "client/http/client_http.h"

struct blocking_http {
    struct tn__http *http;
    struct tn__http_answer *answer; /* NULL: drain the stream */
    tn_time deadline;               /* of that */
};

static inline int step_blocking_http(struct tn__task *task)
{
    const struct blocking_http *blocking = task->context;
    tn__task_heed(task, blocking->http->wake);
    return blocking->answer != nullptr
               ? tn__http_step(blocking->http, task, blocking->answer)
               : tn__http_step_drain(blocking->http, task, blocking->deadline);
}

static inline int http_run(struct tn__http *http, tn_time deadline, struct tn__http_answer *answer)
{
    struct blocking_http blocking = {http, answer, deadline};
    struct tn__task task;
    tn__task_init(&task, nullptr, step_blocking_http, &blocking);
    return tn__task_run(&task);
}

static inline int http_call(struct tn__http *http, const char *method, const char *path,
                            const char *body, tn_time deadline, struct tn__http_answer *answer)
{
    tn__http_start(http, method, path, body, TN_HTTP_WHOLE, deadline);
    return http_run(http, deadline, answer);
}

static inline int http_begin(struct tn__http *http, const char *method, const char *path,
                             const char *body, tn_time deadline, struct tn__http_answer *answer)
{
    tn__http_start(http, method, path, body, TN_HTTP_HEAD, deadline);
    return http_run(http, deadline, answer);
}

static inline int http_resume(struct tn__http *http, tn_time deadline,
                              struct tn__http_answer *answer)
{
    tn__http_start_resume(http, deadline);
    return http_run(http, deadline, answer);
}

static inline void http_drain(struct tn__http *http, tn_time deadline)
{
    (void)http_run(http, deadline, nullptr);
}

#endif
