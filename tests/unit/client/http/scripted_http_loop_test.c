/* The machines of the HTTP client as tasks of a loop: side by side, bounded, and without files. */
#define _GNU_SOURCE
#include <sys/stat.h>

#include "client/http/pool_internal.h"
#include "client/loop/loop.h"
#include "support/temporary.h"
#include "unit/client/http/blocking_http.h"
#include "unit/client/scripted_answers.h"
#include "unit/client/scripted_network.h"

#define WITH_LOOP(test) cmocka_unit_test_setup_teardown(test, open_loop, close_loop)
#define START(...) start_job((struct order){__VA_ARGS__})

constexpr size_t JOBS_MAX = 1000;

struct order {
    const char *endpoint; /* NULL: a:1 */
    const char *path;     /* NULL: / */
    int ms;               /* until the deadline; 0: a second */
    bool is_urgent;
    bool is_unbounded;
    bool reads_line;
    tn_time needed_by;
    tn_time answer_ns;
};

static struct job {
    struct tn__task task;
    struct tn__http http;
    struct tn__http_answer answer;
    enum { AWAITS_ANSWER, AWAITS_LINE } state;
    bool reads_line;
    tn_time deadline;
    size_t step_bytes_max; /* of the body, in one step */
    atomic_bool is_cancelled;
    atomic_bool is_stopped;
} jobs[JOBS_MAX];

static size_t jobs_count;
static struct tn__loop *loop;
static struct tn__http_tls tls;
static char folder[256];
static atomic_bool disk_hangs;
static atomic_bool is_reader_stuck;

/* No file may be examined on the loop's thread. */
int stat(const char *restrict file, struct stat *restrict buf)
{
    if (tn__loop_of_thread() != nullptr) {
        abort();
    }
    while (disk_hangs) {
        is_reader_stuck = true;
        usleep(200);
    }
    is_reader_stuck = false;
    return fstatat(AT_FDCWD, file, buf, 0);
}

static int step_machine(struct job *job, struct tn__task *task)
{
    if (job->state == AWAITS_ANSWER) {
        int result = tn__http_step(&job->http, task, &job->answer);
        if (result != TN_OK || !job->reads_line) {
            return result;
        }
        job->state = AWAITS_LINE;
    }
    return tn__http_step_line(&job->http, task, &job->answer.body, 100, job->deadline);
}

static int step_job(struct tn__task *task)
{
    struct job *job = task->context;
    size_t former_bytes = tn__http_body_bytes(&job->http);
    task->is_cancelled = job->is_cancelled;
    int result = job->is_stopped ? TN_ERROR_CLOSED : step_machine(job, task);
    size_t bytes = tn__http_body_bytes(&job->http) + job->answer.body_bytes;
    job->step_bytes_max = tn__larger(job->step_bytes_max, bytes - tn__smaller(bytes, former_bytes));
    if (result != TN_PENDING) {
        tn__http_release(&job->http);
    }
    return result;
}

static struct job *start_job(struct order order)
{
    assert_true(jobs_count < JOBS_MAX);
    struct job *job = &jobs[jobs_count++];
    *job = (struct job){.reads_line = order.reads_line, .deadline = IN(order.ms ? order.ms : 1000)};
    assert_int_equal(tn__http_open(&job->http, order.endpoint ? order.endpoint : "a:1", &tls),
                     TN_OK);
    job->http.is_urgent = order.is_urgent;
    job->http.is_unbounded = order.is_unbounded;
    job->http.is_for_stream = order.reads_line;
    job->http.needed_by = order.needed_by;
    job->http.answer_ns = order.answer_ns;
    tn__http_start(&job->http, "GET", order.path ? order.path : "/", nullptr,
                   order.reads_line ? TN_HTTP_HEAD : TN_HTTP_WHOLE, job->deadline);
    tn__task_init(&job->task, loop, step_job, job);
    tn__loop_add(&job->task);
    return job;
}

static int finish(struct job *job)
{
    return tn__loop_await(&job->task);
}

static void interrupt(struct job *job, atomic_bool *reason)
{
    *reason = true;
    tn__task_wake(&job->task);
}

static bool reads_files(void)
{
    struct tn__tls_cache *cache = &tls.pool->cache;
    if (pthread_mutex_trylock(&cache->mutex) != 0) {
        return true;
    }
    bool is_reading = cache->reading_at != 0;
    pthread_mutex_unlock(&cache->mutex);
    return is_reading && !(disk_hangs && is_reader_stuck);
}

static int open_loop(void **state)
{
    int result = open_network(state);
    tls = (struct tn__http_tls){.pool = tn__pool_open(keep_warning, nullptr)};
    is_lookup_running = reads_files;
    loop = tn__loop_open();
    return result + tn__loop_start(loop);
}

static int close_loop(void **state)
{
    disk_hangs = false;
    tn__loop_close(loop);
    for (; jobs_count > 0; jobs_count--) {
        tn__http_close(&jobs[jobs_count - 1].http);
        free(jobs[jobs_count - 1].answer.body);
    }
    tn__pool_close(tls.pool);
    assert_warnings("");
    return close_network(state);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static void requests_wait_side_by_side(void **)
{
    network.is_table = true;
    SERVE_AFTER(300, "a GET /", "200 slow");
    SERVE("b GET /", "HANG");
    struct job *slow = START();
    struct job *silent = START(.endpoint = "b:1", .ms = 500);
    struct job *unreachable = START(.endpoint = "z:1", .ms = 700);
    assert_int_equal(finish(START(.endpoint = "x:1")), TN_ERROR_REFUSED);
    assert_int_equal(elapsed_ms(), 0);
    assert_int_equal(finish(slow), TN_OK);
    assert_string_equal(slow->answer.body, "slow");
    assert_int_equal(elapsed_ms(), 300);
    assert_int_equal(finish(silent), TN_ERROR_TIMEOUT);
    assert_true(silent->http.is_silent && silent->answer.sent != 0);
    assert_int_equal(finish(unreachable), TN_ERROR_TIMEOUT);
    assert_true(unreachable->http.is_silent && unreachable->answer.sent == 0);
    assert_int_equal(elapsed_ms(), 400);
}

static void the_loop_and_a_blocking_call_share_connections(void **)
{
    struct tn__http http;
    struct tn__http_answer answer;
    SERVE("a#1 GET /", "200 ");
    SERVE("a#1 GET /blocking", "200 ");
    SERVE("a#1 GET /", "200 ");
    assert_int_equal(finish(START()), TN_OK);
    assert_int_equal(tn__http_open(&http, "a:1", &tls), TN_OK);
    assert_int_equal(http_call(&http, "GET", "/blocking", nullptr, IN(1000), &answer), TN_OK);
    free(answer.body);
    tn__http_close(&http);
    assert_int_equal(finish(START()), TN_OK);
}

static void a_cancelled_or_stopped_request_closes_its_connection(void **)
{
    network.is_table = true;
    SERVE("a GET /", "HANG");
    struct job *cancelled = START();
    struct job *stopped = START();
    struct job *connecting = START(.endpoint = "z:1");
    pass_time(10);
    assert_string_equal(open_connections(), "aaz");
    interrupt(cancelled, &cancelled->is_cancelled);
    interrupt(stopped, &stopped->is_stopped);
    interrupt(connecting, &connecting->is_stopped);
    assert_int_equal(finish(cancelled), TN_ERROR_CANCELLED);
    await_loops();
    assert_string_equal(open_connections(), "z");
    assert_true(tn__pool_find(tls.pool, &connecting->http)->attempts->is_parked);
    assert_int_equal(tn__pool_find(tls.pool, &stopped->http)->bounds[TN_RANK_ORDINARY].count, 0);
}

static void a_quiet_stream_has_no_buffer(void **)
{
    SERVE("a GET /", "STREAM");
    PUSH(100, "o");
    PUSH(100, "ne\n");
    struct job *job = START(.reads_line = true);
    pass_time(50);
    assert_true(job->state == AWAITS_LINE && job->http.operation == nullptr);
    assert_null(job->http.body.bytes);
    static_assert(sizeof(job->http) < 2560);
    assert_int_equal(finish(job), TN_OK);
    assert_string_equal(job->answer.body, "one");
}

/* The server's send buffer is made larger than what one step may read. */
static void a_large_answer_is_read_in_several_steps(void **)
{
    constexpr size_t count = 4 << 20;
    char *text = memset(calloc(1, count + 5), 'x', count + 4);
    SERVE_AFTER(100, "a GET /", memcpy(text, "200 ", 4));
    free(text);
    struct job *job = START();
    pass_time(10);
    assert_int_equal(
        setsockopt(network.peers[0].socket, SOL_SOCKET, SO_SNDBUF, &(int){count}, sizeof(int)), 0);
    assert_int_equal(finish(job), TN_OK);
    assert_int_equal(strspn(job->answer.body, "x"), count);
    assert_in_range(job->step_bytes_max, 1, (256 + 16) << 10);
}

/* ---- The bounds ------------------------------------------------------------------------------ */

static void many_requests_need_few_connections_and_keep_their_order(void **)
{
    network.is_table = true;
    SERVE_AFTER(10, "a GET /", "200 ");
    for (size_t i = 0; i < JOBS_MAX; i++) {
        (void)START();
    }
    for (size_t i = 0; i < JOBS_MAX; i++) {
        assert_int_equal(finish(&jobs[i]), TN_OK);
        assert_int_equal((jobs[i].answer.sent - jobs[0].deadline + 1000 * MS) / (10 * MS),
                         i / TN_POOL_IN_FLIGHT_MAX);
    }
    assert_int_equal(network.peers_count, TN_POOL_IN_FLIGHT_MAX);
}

static void fill_bound(uint32_t count, struct order order)
{
    for (uint32_t i = 0; i < count; i++) {
        (void)start_job(order);
    }
    await_loops();
}

static void each_class_has_its_own_bound_and_streams_do_not_count(void **)
{
    network.is_table = true;
    SERVE("a GET /hangs", "HANG");
    SERVE("a GET /stream", "STREAM");
    SERVE("* GET /", "200 ");
    fill_bound(TN_POOL_IN_FLIGHT_MAX, (struct order){.path = "/stream", .reads_line = true});
    fill_bound(TN_POOL_IN_FLIGHT_MAX + 1, (struct order){.path = "/hangs", .is_unbounded = true});
    assert_int_equal(network.peers_count, 2 * TN_POOL_IN_FLIGHT_MAX + 1);
    assert_int_equal(finish(START()), TN_OK);
    fill_bound(TN_POOL_IN_FLIGHT_MAX, (struct order){.path = "/hangs"});
    assert_int_equal(finish(START(.endpoint = "b:1")), TN_OK);
    assert_int_equal(finish(START(.is_urgent = true)), TN_OK);
    fill_bound(TN_POOL_URGENT_IN_FLIGHT_MAX, (struct order){.path = "/hangs", .is_urgent = true});
    assert_int_equal(finish(START(.is_urgent = true, .is_unbounded = true)), TN_OK);
    assert_int_equal(elapsed_ms(), 0);
    assert_int_equal(finish(START(.ms = 10)), TN_ERROR_TIMEOUT);
    assert_int_equal(finish(START(.ms = 10, .is_urgent = true)), TN_ERROR_TIMEOUT);
}

static void a_renewal_does_not_queue_behind_adoptions(void **)
{
    network.is_table = true;
    SERVE("a GET /hangs", "HANG");
    SERVE("a GET /", "200 ");
    fill_bound(TN_POOL_URGENT_IN_FLIGHT_MAX + 1,
               (struct order){.path = "/hangs", .is_urgent = true, .reads_line = true});
    assert_int_equal(network.peers_count, TN_POOL_URGENT_IN_FLIGHT_MAX);
    assert_int_equal(finish(START(.ms = 10, .is_urgent = true)), TN_OK);
}

static void the_lock_that_ends_first_is_adopted_first(void **)
{
    network.is_table = true;
    SERVE("a GET /hangs", "HANG");
    SERVE_AFTER(10, "a GET /", "STREAM one\n");
    struct order order = {.path = "/hangs", .is_urgent = true, .reads_line = true};
    fill_bound(TN_POOL_URGENT_IN_FLIGHT_MAX - 1, order);
    static const tn_time ends[] = {9, 3, 1, 3, 2};
    static const tn_time turns[] = {0, 3, 1, 4, 2};
    struct job *first = &jobs[jobs_count];
    for (size_t i = 0; i < 5; i++) {
        (void)START(.is_urgent = true, .reads_line = true, .needed_by = ends[i]);
    }
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(finish(&first[i]), TN_OK);
        assert_int_equal((first[i].answer.sent - first->answer.sent) / (10 * MS), turns[i]);
    }
}

static void no_stream_takes_the_connection_of_the_renewals(void **)
{
    SERVE("a#1 GET /renewal", "200 ");
    SERVE("a#2 GET /watch", "STREAM one\n");
    SERVE("a#3 GET /adoption", "STREAM one\n");
    SERVE("a#1 GET /call", "200 ");
    SERVE("a#4 GET /watch", "STREAM one\n");
    SERVE("a#1 GET /renewal", "200 ");
    assert_int_equal(finish(START(.path = "/renewal", .is_urgent = true)), TN_OK);
    assert_int_equal(finish(START(.path = "/watch", .reads_line = true)), TN_OK);
    assert_false(tn__pool_has_answered_adoption(&jobs[0].http, 0));
    assert_int_equal(finish(START(.path = "/adoption", .is_urgent = true, .reads_line = true)),
                     TN_OK);
    assert_true(tn__pool_has_answered_adoption(&jobs[0].http, 0));
    assert_false(tn__pool_has_answered_adoption(&jobs[0].http, tn__clock_now()));
    assert_int_equal(finish(START(.path = "/call")), TN_OK);
    assert_int_equal(finish(START(.path = "/watch", .reads_line = true)), TN_OK);
    assert_int_equal(finish(START(.path = "/renewal", .is_urgent = true)), TN_OK);
}

static void a_wait_for_the_bound_does_not_count_against_the_endpoint(void **)
{
    network.is_table = true;
    SERVE_AFTER(900, "a GET /", "200 ");
    fill_bound(TN_POOL_IN_FLIGHT_MAX, (struct order){});
    struct job *unsent = START(.ms = 500);
    struct job *cancelled = START(.ms = 5000);
    struct job *sent_late = START();
    assert_int_equal(finish(unsent), TN_ERROR_TIMEOUT);
    assert_true(unsent->answer.sent == 0 && unsent->http.is_crowded && !unsent->http.is_silent);
    pass_time(300);
    interrupt(cancelled, &cancelled->is_cancelled);
    assert_int_equal(finish(cancelled), TN_ERROR_CANCELLED);
    assert_false(cancelled->http.is_silent);
    assert_int_equal(finish(sent_late), TN_ERROR_TIMEOUT);
    assert_true(sent_late->answer.sent != 0 && !sent_late->http.is_silent);
    assert_int_equal(strlen(open_connections()), TN_POOL_IN_FLIGHT_MAX - 1);
}

static void a_request_that_had_most_of_its_time_finds_the_endpoint_silent(void **)
{
    network.is_table = true;
    SERVE("a GET /", "HANG");
    fill_bound(TN_POOL_IN_FLIGHT_MAX, (struct order){.ms = 100});
    struct job *job = START();
    assert_int_equal(finish(job), TN_ERROR_TIMEOUT);
    assert_true(job->http.is_silent && !job->http.is_crowded);
}

/* ---- Certificate files ----------------------------------------------------------------------- */

static void run(const char *command)
{
    assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c): its own folder */
}

static int make_files(void **)
{
    assert_true(test_temporary_folder(folder, sizeof(folder), "tenure-client-loop"));
    assert_int_equal(chdir(folder), 0);
    run("sh '" TN_SOURCE_DIR "/tests/support/certificates.sh' .");
    return 0;
}

static int remove_files(void **)
{
    char command[300];
    snprintf(command, sizeof(command), "rm -r '%s'", folder);
    assert_int_equal(chdir("/"), 0);
    run(command);
    return 0;
}

static bool reads_files_or_looks_up(void)
{
    return reads_files() || tls.pool->endpoints == nullptr ||
           tls.pool->endpoints->choice.count == 0;
}

/* No connection is kept, so each request needs a new one. */
static void serve_tls(void)
{
    network.tls = SSL_CTX_new(TLS_server_method());
    assert_int_equal(SSL_CTX_use_certificate_chain_file(network.tls, "node.pem"), 1);
    assert_int_equal(SSL_CTX_use_PrivateKey_file(network.tls, "node.key", SSL_FILETYPE_PEM), 1);
    network.addresses = "a";
    network.is_table = true;
    SERVE("a GET /", "500 ");
    is_lookup_running = reads_files_or_looks_up;
    tls.ca_file = "changing.pem";
}

static void a_new_connection_uses_the_files_as_they_are_now(void **)
{
    serve_tls();
    run("rm -f changing.pem");
    assert_int_equal(finish(START(.endpoint = "localhost:1")), TN_ERROR_TLS);
    assert_matches(jobs[0].http.why, "--ca cannot be used: changing.pem: No such file*");
    run("cp stranger_ca.pem changing.pem");
    assert_int_equal(finish(START(.endpoint = "localhost:1")), TN_ERROR_TLS);
    assert_matches(jobs[1].http.why, "the certificate of localhost:1 is not accepted*");
    run("cat ca.pem >>changing.pem");
    assert_int_equal(finish(START(.endpoint = "localhost:1")), TN_OK);
    run("echo broken >changing.pem");
    assert_int_equal(finish(START(.endpoint = "localhost:1")), TN_OK);
    assert_warnings("the client goes on with its former certificates: --ca*|");
}

static void a_disk_that_hangs_does_not_hold_up_an_urgent_request(void **)
{
    serve_tls();
    run("cp ca.pem changing.pem");
    assert_int_equal(finish(START(.endpoint = "localhost:1")), TN_OK);
    disk_hangs = true;
    struct job *ordinary = START(.endpoint = "localhost:1");
    assert_int_equal(finish(START(.endpoint = "localhost:1", .is_urgent = true)), TN_OK);
    assert_int_equal(elapsed_ms(), 20);
    assert_int_equal(finish(START(.endpoint = "localhost:1", .is_urgent = true)), TN_OK);
    assert_int_equal(elapsed_ms(), 0);
    disk_hangs = false;
    assert_int_equal(finish(ordinary), TN_OK);
}

/* The first connection works, and shows that the server is near. Each later one hangs. */
static struct job *start_renewal_before_handshakes_hang(void)
{
    SERVE_AFTER(400, "a GET /slow", "200 ");
    serve_tls();
    run("cp ca.pem changing.pem");
    struct job *job = START(.endpoint = "localhost:1", .path = "/slow", .is_urgent = true);
    pass_time(1);
    tls.pool->trip_ns = MS;
    network.tls_hangs = true;
    return job;
}

static void adoptions_and_renewals_each_make_few_handshakes_at_once(void **)
{
    (void)start_renewal_before_handshakes_hang();
    struct order order = {.endpoint = "localhost:1", .is_urgent = true, .reads_line = true};
    fill_bound(20, order);
    pass_time(1);
    assert_int_equal(network.peers_count, 1 + 16);
    order.reads_line = false;
    fill_bound(20, order);
    pass_time(1);
    assert_int_equal(network.peers_count, 1 + 16 + 4);
    order.is_unbounded = true;
    fill_bound(1, order);
    pass_time(1);
    assert_int_equal(network.peers_count, 1 + 16 + 4 + 1);
    size_t costly_count = 0;
    for (size_t i = 0; i < jobs_count; i++) {
        costly_count += jobs[i].task.is_costly;
    }
    assert_int_equal(costly_count, 16 + 4); /* a shared renewal gives way to no other task */
}

static void a_handshake_that_hangs_holds_up_other_adoptions_only_for_a_moment(void **)
{
    (void)start_renewal_before_handshakes_hang();
    fill_bound(20,
               (struct order){.endpoint = "localhost:1", .is_urgent = true, .reads_line = true});
    pass_time(240);
    assert_int_equal(network.peers_count, 1 + 16);
    pass_time(140);
    assert_in_range(network.peers_count, 1 + 17, 1 + 20);
}

static void a_request_after_a_late_handshake_gets_its_time_until_its_lock_ends(void **)
{
    SERVE_AFTER(300, "a GET /slow", "500 ");
    serve_tls();
    run("cp ca.pem changing.pem");
    struct order order = {
        .endpoint = "localhost:1", .path = "/slow", .ms = 100, .answer_ns = 400 * MS};
    order.needed_by = IN(5000);
    assert_int_equal(finish(start_job(order)), TN_OK);
    order.needed_by = IN(200);
    assert_int_equal(finish(start_job(order)), TN_ERROR_TIMEOUT);
    assert_int_equal(elapsed_ms(), 300 + 200);
}

/* On a loaded machine each handshake is slow, and further ones would delay all the more. */
static void renewals_begin_no_further_handshakes_while_a_connection_serves_them(void **)
{
    SERVE_AFTER(1, "a GET /first", "200 ");
    SERVE_AFTER(100, "a GET /next", "200 ");
    serve_tls();
    run("cp ca.pem changing.pem");
    struct order order = {.endpoint = "localhost:1", .path = "/first", .is_urgent = true};
    assert_int_equal(finish(start_job(order)), TN_OK);
    network.tls_hangs = true;
    order.path = "/next";
    order.ms = 5000;
    fill_bound(30, order);
    pass_time(1000);
    assert_int_equal(network.peers_count, 1 + 4);
}

static void a_renewal_takes_a_returned_connection_before_an_older_call(void **)
{
    struct job *first = start_renewal_before_handshakes_hang();
    struct job *call = START(.endpoint = "localhost:1", .path = "/slow", .ms = 2000);
    pass_time(1);
    struct job *renewal = START(.endpoint = "localhost:1", .path = "/slow", .is_urgent = true);
    assert_int_equal(finish(first), TN_OK);
    assert_int_equal(finish(renewal), TN_OK);
    assert_int_equal(finish(call), TN_OK);
    assert_true(renewal->answer.sent < call->answer.sent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_LOOP(requests_wait_side_by_side),
        WITH_LOOP(the_loop_and_a_blocking_call_share_connections),
        WITH_LOOP(a_cancelled_or_stopped_request_closes_its_connection),
        WITH_LOOP(a_quiet_stream_has_no_buffer),
        WITH_LOOP(a_large_answer_is_read_in_several_steps),
        WITH_LOOP(many_requests_need_few_connections_and_keep_their_order),
        WITH_LOOP(each_class_has_its_own_bound_and_streams_do_not_count),
        WITH_LOOP(a_renewal_does_not_queue_behind_adoptions),
        WITH_LOOP(the_lock_that_ends_first_is_adopted_first),
        WITH_LOOP(no_stream_takes_the_connection_of_the_renewals),
        WITH_LOOP(a_wait_for_the_bound_does_not_count_against_the_endpoint),
        WITH_LOOP(a_request_that_had_most_of_its_time_finds_the_endpoint_silent),
        WITH_LOOP(a_new_connection_uses_the_files_as_they_are_now),
        WITH_LOOP(a_disk_that_hangs_does_not_hold_up_an_urgent_request),
        WITH_LOOP(adoptions_and_renewals_each_make_few_handshakes_at_once),
        WITH_LOOP(a_handshake_that_hangs_holds_up_other_adoptions_only_for_a_moment),
        WITH_LOOP(a_request_after_a_late_handshake_gets_its_time_until_its_lock_ends),
        WITH_LOOP(renewals_begin_no_further_handshakes_while_a_connection_serves_them),
        WITH_LOOP(a_renewal_takes_a_returned_connection_before_an_older_call),
    };
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
