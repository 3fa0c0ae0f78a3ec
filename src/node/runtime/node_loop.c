/* See node_loop.h. */
#include "node/runtime/node_loop.h"

#include "common/os/thread.h"

struct loop_init {
    uv_loop_t *loop;
    int status;
};

static void call_on_new_thread(void *(*function)(void *), void *argument)
{
    pthread_t thread;
    if (tn__thread_start(&thread, function, argument) == 0) {
        pthread_join(thread, NULL);
    } else {
        (void)function(argument);
    }
}

static void *init_loop(void *argument)
{
    struct loop_init *init = argument;
    init->status = uv_loop_init(init->loop);
    return NULL;
}

int tn__loop_init(uv_loop_t *loop)
{
    struct loop_init init = {.loop = loop};
    call_on_new_thread(init_loop, &init);
    return init.status;
}

static void *run_loop(void *loop)
{
    (void)uv_run(loop, UV_RUN_DEFAULT); /* the result only shows whether handles are left */
    return NULL;
}

void tn__loop_run(uv_loop_t *loop)
{
    call_on_new_thread(run_loop, loop);
}
