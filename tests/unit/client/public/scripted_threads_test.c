/* Locks and watches of tenure/client.h, which have threads of their own. */
#define _GNU_SOURCE
#include <glob.h>
#include <sys/timerfd.h>
#include <sys/wait.h>

#include "client/public/client_lock.h"
#include "unit/client/public/scripted_client.h"

#define RANGE "a POST /v3/kv/range "
#define CREATED(revision) "STREAM {'result':{" AT(revision) ",'created':true}}\n"
#define CHANGE(revision)                                                                           \
    "{'result':{" AT(revision) ",'events':[{'kv':{'key':'<k>','mod_revision':'" #revision "'}}]}}" \
                               "\n"
#define COMES(kind, key, revision) expect_event(TN_WATCH_##kind, key, revision)

static struct tn_lock *lock;
static struct tn_watch *watch;
static const struct tn_watch_event *event;

static bool is_readable(int descriptor)
{
    return poll_really(&(struct pollfd){.fd = descriptor, .events = POLLIN}, 1, 0) == 1;
}

/* ---- Locks ----------------------------------------------------------------------------------- */

static void serve_plain_lock(void)
{
    SERVE("a POST /v1/acquire *", GRANTED(""));
    SERVE("a GET /v1/durable*", "200 {}");
}

static void take(const char *const *options)
{
    OK(tn_client_lock(client, "n", options, TN_TIME_NEVER, &lock, WHY));
    tn__task_wake(&lock->task); /* it is parked */
    await_loops();
}

static void release(void)
{
    SERVE("a POST /v1/release {'holding':'h'}*", "200 {}");
    OK(tn_lock_close(lock, WHY));
}

static uint64_t ms_until_deadline(void)
{
    tn_time deadline;
    (void)tn_lock_held(lock, NULL, &deadline);
    return (deadline - tn_client_now() + MS / 2) / MS;
}

/* The timer runs on the real clock, which differs from the simulated one by a constant here. */
static uint64_t seconds_until_timer(void)
{
    struct itimerspec timer;
    struct timespec before;
    struct timespec after;
    do {
        assert_int_equal(syscall(SYS_clock_gettime, CLOCK_BOOTTIME, &before), 0);
        assert_int_equal(timerfd_gettime(tn_lock_fd(lock), &timer), 0);
        assert_int_equal(syscall(SYS_clock_gettime, CLOCK_BOOTTIME, &after), 0);
    } while ((after.tv_sec - before.tv_sec) * 1000000000 + after.tv_nsec - before.tv_nsec >
             100000000);
    tn_time at = (tn_time)(before.tv_sec + timer.it_value.tv_sec) * TN_SECOND +
                 (tn_time)(before.tv_nsec + timer.it_value.tv_nsec);
    return (at - tn_client_now() + TN_SECOND / 2) / TN_SECOND;
}

static void each_renewal_moves_the_deadline_and_the_timer(void **)
{
    serve_plain_lock();
    take(NULL);
    SERVE_AFTER(1000, "a POST /v1/renew *", RENEWED);
    await_thread();
    uint64_t token;
    assert_true(tn_lock_held(lock, &token, NULL) && token == 7);
    assert_int_equal(ms_until_deadline(), 7000);
    assert_int_equal(seconds_until_timer(), 5);
    release();
    assert_warnings("");
}

static void a_lock_that_cannot_be_renewed_is_held_until_its_margin(void **)
{
    serve_plain_lock();
    take(LIST("margin=2s"));
    PUSH(0, "{'event':'ending','reason':'forced'}\n");
    PUSH(1000, "{'event':'alive'}\n");
    await_thread();
    pass_time(4999);
    assert_true(tn_lock_held(lock, NULL, NULL));
    pass_time(1);
    assert_false(tn_lock_held(lock, NULL, NULL));
    assert_int_equal(ms_until_deadline(), 2000);
    SERVE("a POST /v1/release *", "200 {}");
    FAILS(tn_lock_close(lock, WHY), NOT_OWNER, "the lock 'n' could not be kept: an operator has*");
    tn_client_close(client); /* it waits for the warnings */
    client = nullptr;
    assert_warnings("the lock 'n' can't be renewed: an operator has ended it with unlock --force|"
                    "the lock 'n' is not held any more: an operator has ended it*|");
}

static void a_lost_lock_wakes_the_program_at_once(void **)
{
    tn_time deadline;
    serve_plain_lock();
    take(NULL);
    PUSH(0, "{'event':'lost','reason':'forced'}\n");
    await_readable(tn_lock_fd(lock));
    assert_false(tn_lock_held(lock, NULL, &deadline));
    assert_int_equal(deadline, 0);
    FAILS(tn_lock_close(lock, WHY), NOT_OWNER, "*");
}

static void a_renewal_that_arrives_after_the_margin_does_not_revive_the_lock(void **)
{
    serve_plain_lock();
    take(LIST("margin=2s"));
    SERVE("a POST /v1/renew *", "HANG");
    await_thread();
    pthread_mutex_lock(&network_mutex); /* the machine is suspended while the answer arrives */
    simulated_now += 5000 * MS;
    send_answer(&network.peers[1], "200 {\"valid_ms\":8000}");
    pthread_mutex_unlock(&network_mutex);
    SERVE("a POST /v1/release *", "200 {}");
    SERVE("a GET /v1/status", "200 {}");
    for (int polls = 0; polls < 100; polls++) { /* the result is the same whenever it is read */
        assert_false(tn_lock_held(lock, NULL, NULL));
        usleep(200);
    }
    FAILS(tn_lock_close(lock, WHY), NOT_OWNER, "*no renewal came in time");
}

static void a_release_without_a_confirmation_is_reported(void **)
{
    serve_plain_lock();
    take(NULL);
    SERVE("a POST /v1/release *", OWN_ERROR(403, "forbidden"));
    SERVE("a POST /v1/acquire *", OWN_ERROR(403, "forbidden"));
    FAILS(tn_lock_close(lock, WHY), UNKNOWN, "no member has confirmed the release of 'n'*");
}

static int try_lock(tn_time timeout_ns)
{
    lock = (void *)why;
    int error = tn_client_lock(client, "n", LIST("table=t", "label=l"), timeout_ns, &lock, WHY);
    assert_null(lock);
    return error;
}

static void each_failed_wait_has_its_error(void **)
{
    SERVE("a POST /v1/acquire {'name':'n',*'wait_ms':0,*'table':'t','label':'l'}",
          OWN_ERROR(409, "reserved"));
    FAILS(try_lock(0), HELD, "*it is reserved");
    SERVE("a *", OWN_ERROR(404, "not_found"));
    FAILS(try_lock(0), INVALID, "*");
    SERVE("a *", OWN_ERROR(403, "forbidden"));
    FAILS(try_lock(0), DENIED, "*");
    SERVE("a *", OWN_ERROR(503, "busy"));
    FAILS(try_lock(0), TIMEOUT, "*");
    SERVE("a *", "HANG");
    FAILS(try_lock(10 * MS), TIMEOUT, "*"); /* its round has a second */
    assert_int_equal(elapsed_ms(), 1000);
    SERVE("a *", "STREAM");
    SERVE("a GET /readyz", "200 ");
    FAILS(try_lock(0), TIMEOUT, "a:1 did not answer in time*");
    SERVE_AFTER(2999, "a *", OWN_ERROR(504, "timeout"));
    SERVE_AFTER(2, "a GET /readyz", "200 ");
    SERVE("a GET /readyz", "200 ");
    SERVE("a GET /v1/who*", "200 {'state':'held'}");
    FAILS(try_lock(3 * TN_SECOND), HELD, "'n' was locked by another client for all of the 3s");
    struct rlimit limit = limit_descriptors(0);
    int error = try_lock(0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    FAILS(error, NO_MEMORY, "too many open files*");
}

static void only_a_longer_ttl_is_compared_with_the_lease_time_again(void **)
{
    static const char *const ttls[] = {"ttl=8s", "ttl=8s", "ttl=9s", "ttl=10s"};
    for (size_t i = 0; i < 4; i++) {
        if (i == 3) { /* a client without a callback gets no warning */
            tn_client_close(client);
            OK(tn_client_open(LIST("endpoints=a:1"), NULL, NULL, &client, WHY));
        }
        serve_plain_lock();
        if (i % 2 == 0) {
            SERVE("a GET /v1/status", "200 {}");
        }
        take(LIST(ttls[i]));
        release();
    }
}

static void only_the_first_lock_of_a_client_probes_and_requests_the_status(void **)
{
    REOPEN("endpoints=a:1,b:1");
    SERVE("a GET /readyz/majority", "200 ");
    SERVE("a GET /readyz/non_learner", "200 ");
    SERVE("a GET /v1/status", "200 {'drift_ppm':500}");
    for (int locks = 0; locks < 2; locks++) {
        SERVE("a POST /v3/lease/grant *", "200 {'TTL':'8'}");
        SERVE("a POST /v3/kv/txn *", "200 {" AT(7) "}");
        SERVE("a POST /v3/kv/txn *", QUEUE_OF(""));
        SERVE("a GET /v1/plain?name=n", "200 {}");
        OK(tn_client_lock(client, "n", LIST("durable"), TN_SECOND, &lock, WHY));
        SERVE("a POST /v3/lease/revoke *", "200 {}");
        OK(tn_lock_close(lock, WHY));

        serve_plain_lock();
        OK(tn_client_lock(client, "n", NULL, TN_SECOND, &lock, WHY));
        release();
    }
}

static void a_lock_and_the_calls_share_their_token(void **)
{
    struct tn_pair *pair;
    REOPEN("endpoints=a:1", "user=ann:secret");
    SERVE("a POST /v1/acquire *}", OWN_ERROR(401, "unauthorized"));
    SERVE("a " LOGIN, "200 {'token':'T'}");
    serve_plain_lock();
    take(NULL);
    SERVE(RANGE "* token=T", "200 {}");
    FAILS(tn_client_get(client, "k", 0, &pair, WHY), NOT_FOUND, "*");
    SERVE("a POST /v1/renew * token=T", OWN_ERROR(401, "unauthorized"));
    SERVE("a " LOGIN, "200 {'token':'U'}");
    SERVE("a POST /v1/renew * token=U", RENEWED);
    await_thread();
    SERVE(RANGE "* token=U", "200 {}");
    FAILS(tn_client_get(client, "k", 0, &pair, WHY), NOT_FOUND, "*");
    tn_client_close(client); /* the lock keeps it */
    client = NULL;
    release();
}

static int write_guarded(const char *key, const char *request, const char *answer)
{
    const struct tn_write write = {.key = key, .ends_with_guard = true};
    if (request != NULL) {
        SERVE("a GET /version", "200 {}");
        SERVE(request, answer);
    }
    return tn_client_write(client, &write, 1, lock, 0, NULL, WHY);
}

#define GUARD_KEY(fields) "200 {'responses':[{'response_range':{'kvs':[{" fields "}]}}]}"

static void a_guarded_write_compares_the_holders_key(void **)
{
    SERVE("a GET /v1/status", "404 page");
    SERVE("a POST /v3/lease/grant *", "200 {'TTL':'8'}");
    SERVE("a POST /v3/kv/txn *", "200 {" AT(7) "}");
    SERVE("a POST /v3/kv/txn *", QUEUE_OF(""));
    take(LIST("durable"));
    SERVE("a POST /v3/session/open *", "404 page");
    OK(write_guarded("n",
                     "a POST /v3/kv/txn "
                     "{'compare':[{'key':'bi8*','target':'CREATE','result':'EQUAL','create_"
                     "revision':7},{*'VERSION','result':'EQUAL','version':1}],*",
                     "200 {'succeeded':true}"));
    FAILS(write_guarded("nn", "a *", GUARD_KEY("'create_revision':'8','version':'1'")), NOT_OWNER,
          "*the lock 'n' is no longer held: it has expired*");
    FAILS(write_guarded("k", "a *", GUARD_KEY("'create_revision':'7','version':'2'")), NOT_OWNER,
          "*unlocked by force");
    FAILS(write_guarded("k", "a *", GUARD_KEY("'create_revision':'7','version':'1'")), CONFLICT,
          "*");
    FAILS(write_guarded("n/", NULL, NULL), INVALID, "*below the guard's name*");
    SERVE("a POST /v3/lease/revoke *", "200 {}");
    OK(tn_lock_close(lock, WHY));
    serve_plain_lock();
    take(NULL);
    FAILS(write_guarded("k", NULL, NULL), INVALID, "the store can't check the plain lock 'n'*");
    release();
}

/* ---- Watches --------------------------------------------------------------------------------- */

static int next_event(void)
{
    await_readable(tn_watch_fd(watch));
    return tn_watch_next(watch, 0, &event, WHY);
}

static void expect_event(enum tn_watch_kind kind, const char *key, int64_t revision)
{
    OK(next_event());
    assert_int_equal(event->kind, kind);
    assert_string_equal(event->pair.key, key);
    assert_int_equal(event->pair.revision, revision);
}

static void a_watch_lists_the_keys_and_goes_on_from_their_revision(void **)
{
    SERVE(RANGE "{'count_only':true,'key':'<k>','range_end':'<l>'}", "200 {" AT(5) "}");
    SERVE(RANGE "*'revision':5}", "200 {'more':true,'kvs':[" PAIR("k1") "," PAIR("k2") "]}");
    SERVE(RANGE "{'key':'<k2~>',*'revision':5}", "200 {}");
    SERVE("a POST /v3/watch *'start_revision':6,*", CREATED(5) CHANGE(6));
    SERVE(RANGE "*", "200 {" AT(5) "}");
    OK(tn_client_watch(client, "k", true, 0, &watch, WHY));
    COMES(LIST_BEGIN, "", 5);
    COMES(PUT, "k1", 3);
    assert_false(tn_watch_in_touch(watch));
    COMES(PUT, "k2", 3);
    COMES(LIST_END, "", 5);
    assert_true(tn_watch_in_touch(watch));
    COMES(PUT, "k", 6);
    await_thread();
    assert_false(is_readable(tn_watch_fd(watch)));
    FAILS(tn_watch_next(watch, MS, &event, WHY), TIMEOUT, "no event has come*");
    assert_null(event);
    tn_client_cancel(client);
    FAILS(tn_watch_next(watch, TN_TIME_NEVER, &event, WHY), CANCELLED, "*");
    assert_false(tn_watch_in_touch(watch));
    tn_watch_close(watch);
}

static void a_watch_lists_the_keys_anew_after_a_compaction(void **)
{
    SERVE(RANGE "{'count_only':true,'key':'<k>'}", "200 {" AT(5) "}");
    SERVE("a POST /v3/watch *'start_revision':2,*", "STREAM {'result':{'compact_revision':'4'}}\n");
    SERVE(RANGE "{'count_only':true,*", "200 {" AT(6) "}");
    SERVE(RANGE "*", COMPACTED);
    SERVE(RANGE "*", COMPACTED);
    SERVE(RANGE "{'count_only':true,*", DENIED);
    OK(tn_client_watch(client, "k", false, 2, &watch, WHY));
    assert_int_equal(next_event(), TN_ERROR_COMPACTED);
    assert_matches(why, "the watch is at revision 2, but*");
    COMES(LIST_BEGIN, "", 6);
    assert_int_equal(next_event(), TN_ERROR_COMPACTED);
    for (int calls = 0; calls < 2; calls++) { /* a final error stays */
        FAILS(next_event(), DENIED, "*permission denied*");
    }
    tn_watch_close(watch);
}

static void a_watch_that_the_server_cancels_goes_on_without_a_gap(void **)
{
    SERVE(RANGE "*", "200 {" AT(5) "}");
    SERVE("a POST /v3/watch *'start_revision':6,*",
          CREATED(5) CHANGE(6) "{'result':{'canceled':true,'cancel_reason':'R'}}\n");
    SERVE(RANGE "*", "200 {" AT(5) "}");
    SERVE("" RANGE "{'count_only':true,*", "200 {" AT(4) "}");
    SERVE("a POST /v3/watch *'start_revision':7,*", CREATED(4));
    SERVE(RANGE "*", "200 {" AT(4) "}");
    SERVE(RANGE "*", "HANG");
    OK(tn_client_watch(client, "k", false, 6, &watch, WHY));
    COMES(PUT, "k", 6);
    assert_int_equal(next_event(), TN_ERROR_COMPACTED);
    assert_matches(why, "the store has gone back from revision 6 to 4*");
    await_thread();
    tn_watch_close(watch);
    tn_client_close(client); /* it waits for the warnings */
    client = nullptr;
    assert_warnings("the watch of \"k\" was interrupted: R; trying again|");
}

static void a_watch_shares_its_token_and_falls_out_of_touch_by_itself(void **)
{
    struct tn_pair *pair;
    REOPEN("endpoints=a:1", "user=ann:secret");
    SERVE("a " LOGIN, "200 {'token':'T'}");
    SERVE(RANGE "*", "200 {" AT(5) "}");
    SERVE("a POST /v3/watch *", CREATED(5) CHANGE(6));
    SERVE(RANGE "*", "200 {" AT(5) "}");
    OK(tn_client_watch(client, "", true, 6, &watch, WHY));
    await_readable(tn_watch_fd(watch));
    SERVE(RANGE "* token=T", "200 {}");
    FAILS(tn_client_get(client, "k", 0, &pair, WHY), NOT_FOUND, "*");
    SERVE(RANGE "*", "200 {" AT(6) "}"); /* these checks pass, but the reader lacks a change */
    SERVE(RANGE "*", "200 {" AT(6) "}");
    pass_time(11999);
    assert_true(tn_watch_in_touch(watch));
    pass_time(1);
    assert_false(tn_watch_in_touch(watch));
    tn_watch_close(watch);
}

static void a_watch_without_descriptors_is_not_made(void **)
{
    for (int count = 0; count < 3; count++) {
        REOPEN("endpoints=a:1"); /* its loop needs three */
        struct rlimit limit = limit_descriptors(count);
        int error = tn_client_watch(client, "k", false, 0, &watch, WHY);
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
        FAILS(error, NO_MEMORY, "too many open files*");
        assert_null(watch);
    }
}

/* The results of a child's calls. Each must be false, or TN_ERROR_CLOSED. */
static bool is_all_closed(void)
{
    const struct tn_write write = {.key = "k"};
    struct tn_pair *pair;
    tn_client_cancel(client);
    bool is_closed = !tn_lock_held(lock, NULL, NULL) && !tn_watch_in_touch(watch) &&
                     tn_client_get(client, "k", 0, &pair, WHY) == TN_ERROR_CLOSED &&
                     tn_client_write(client, &write, 1, lock, 0, NULL, WHY) == TN_ERROR_CLOSED &&
                     tn_watch_next(watch, TN_SECOND, &event, WHY) == TN_ERROR_CLOSED &&
                     tn_lock_close(lock, WHY) == TN_ERROR_CLOSED;
    tn_watch_close(watch);
    tn_client_close(client);
    return is_closed && elapsed_ms() == 0;
}

static void a_child_process_can_neither_use_nor_end_what_its_parent_has(void **)
{
    int status;
    serve_plain_lock();
    take(NULL);
    SERVE(RANGE "*", "HANG");
    OK(tn_client_watch(client, "k", false, 0, &watch, WHY));
    await_request();
    (void)elapsed_ms();
    pthread_mutex_lock(&network_mutex);
    pid_t child = fork();
    pthread_mutex_unlock(&network_mutex);
    if (child == 0) {
        _exit(is_all_closed() ? 0 : 1);
    }
    assert_true(waitpid(child, &status, 0) == child && status == 0);
    assert_false(is_readable(tn_lock_fd(lock)) || is_readable(client->cancel));
    tn_watch_close(watch);
    release();
}

static void a_lock_has_its_deadline_before_its_task_runs(void **)
{
    for (int locks = 0; locks < 3; locks++) {
        serve_plain_lock();
        OK(tn_client_lock(client, "n", NULL, 0, &lock, WHY));
        assert_int_equal(ms_until_deadline(), 8000);
        await_thread();
        SERVE("a POST /v1/renew *", RENEWED);
        await_thread();
        release();
    }
}

static bool has_thread(const char *name)
{
    glob_t found;
    bool has_it = false;
    assert_int_equal(glob("/proc/self/task/*/comm", 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char text[32] = "";
        int file = open(found.gl_pathv[i], O_RDONLY); /* the thread may have ended */
        has_it |= read(file, text, sizeof(text) - 1) > 0 && strcmp(text, name) == 0;
        close(file);
    }
    globfree(&found);
    return has_it;
}

static void the_threads_have_names(void **)
{
    serve_plain_lock();
    take(NULL);
    assert_true(has_thread("tn-client\n"));
    release();
}

static void the_connection_of_a_call_serves_the_next_lock(void **)
{
    struct tn_pair *pair;
    SERVE("a#1 POST /v3/kv/range *", "200 {}");
    FAILS(tn_client_get(client, "k", 0, &pair, WHY), NOT_FOUND, "*");
    SERVE("a#1 POST /v1/acquire *", OWN_ERROR(403, "forbidden"));
    FAILS(try_lock(0), DENIED, "*");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLIENT(each_renewal_moves_the_deadline_and_the_timer),
        WITH_CLIENT(a_lock_that_cannot_be_renewed_is_held_until_its_margin),
        WITH_CLIENT(a_lost_lock_wakes_the_program_at_once),
        WITH_CLIENT(a_renewal_that_arrives_after_the_margin_does_not_revive_the_lock),
        WITH_CLIENT(a_release_without_a_confirmation_is_reported),
        WITH_CLIENT(each_failed_wait_has_its_error),
        WITH_CLIENT(only_a_longer_ttl_is_compared_with_the_lease_time_again),
        WITH_CLIENT(only_the_first_lock_of_a_client_probes_and_requests_the_status),
        WITH_CLIENT(a_lock_and_the_calls_share_their_token),
        WITH_CLIENT(a_guarded_write_compares_the_holders_key),
        WITH_CLIENT(a_watch_lists_the_keys_and_goes_on_from_their_revision),
        WITH_CLIENT(a_watch_lists_the_keys_anew_after_a_compaction),
        WITH_CLIENT(a_watch_that_the_server_cancels_goes_on_without_a_gap),
        WITH_CLIENT(a_watch_shares_its_token_and_falls_out_of_touch_by_itself),
        WITH_CLIENT(a_watch_without_descriptors_is_not_made),
        WITH_CLIENT(a_child_process_can_neither_use_nor_end_what_its_parent_has),
        WITH_CLIENT(a_lock_has_its_deadline_before_its_task_runs),
        WITH_CLIENT(the_threads_have_names),
        WITH_CLIENT(the_connection_of_a_call_serves_the_next_lock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
