/* The pool of connections in one thread: addresses, lookups, idle and parked connections.
 * cluster/client/client_pool.test.py has the cases with several threads. */
#define _GNU_SOURCE
#include <sys/eventfd.h>
#include <sys/resource.h>

#include "client/http/client_resolve.h"
#include "client/http/connection.h"
#include "client/http/pool_internal.h"
#include "common/os/wake.h"
#include "unit/client/http/blocking_http.h"
#include "unit/client/scripted_network.h"

#define WITH_POOL(test) cmocka_unit_test_setup_teardown(test, open_pool, close_pool)

static struct tn__pool *pool;
static struct tn__http http;

static bool has_lookup(void)
{
    const struct tn__pool_endpoint *endpoint = pool->endpoints;
    return endpoint != NULL && endpoint->lookup != NULL &&
           tn__resolve_ended_at(endpoint->lookup) == 0;
}

/* The result of a lookup is there a moment before its descriptor is readable. */
static bool awaits_lookup(void)
{
    const struct tn__pool_endpoint *endpoint = pool->endpoints;
    if (endpoint == NULL || endpoint->lookup == NULL) {
        return false;
    }
    struct pollfd done = {.fd = tn__resolve_descriptor(endpoint->lookup), .events = POLLIN};
    return poll_really(&done, 1, 0) != 1;
}

static int open_pool(void **state)
{
    int result = open_network(state);
    pool = tn__pool_open(NULL, NULL);
    is_lookup_running = awaits_lookup;
    return result;
}

static int close_pool(void **state)
{
    tn__http_close(&http);
    tn__pool_close(pool);
    return close_network(state);
}

static void use(const char *endpoint)
{
    tn__http_close(&http);
    assert_int_equal(tn__http_open(&http, endpoint, &(struct tn__http_tls){.pool = pool}), TN_OK);
}

static int connect_within(int ms)
{
    (void)elapsed_ms();
    return tn__http_connect(&http, IN(ms));
}

static void get(const char *request, const char *reply)
{
    struct tn__http_answer answer;
    SERVE(request, reply);
    int result = http_call(&http, "GET", "/", NULL, IN(5000), &answer);
    assert_int_equal(result == TN_OK, strcmp(reply, "200 ") == 0);
    free(answer.body);
}

/* ---- Idle connections ------------------------------------------------------------------------ */

static void an_idle_connection_is_kept_for_thirty_seconds(void **)
{
    use("a:1");
    get("a#1 GET /", "200 ");
    tn__http_release(&http);
    pass_time(29999);
    get("a#1 GET /", "200 ");
    tn__http_release(&http);
    pass_time(30000);
    get("a#2 GET /", "200 ");
    assert_string_equal(open_connections(), "a");
    pass_time(30000);
    tn__http_release(&http);
    assert_string_equal(open_connections(), "");
    assert_int_equal(pool->idle_count, 0);
}

static void the_idle_connections_are_bounded(void **)
{
    use("a:1");
    http.needs_new = true;
    for (uint32_t i = 0; i <= TN_POOL_IDLE_MAX; i++) {
        assert_int_equal(connect_within(1000), TN_OK);
        tn__http_release(&http);
    }
    assert_int_equal(strlen(open_connections()), TN_POOL_IDLE_MAX);
}

static void endpoints_and_protocols_share_no_connection(void **)
{
    use("a:1");
    get("a#1 GET /", "200 ");
    use("b:1");
    get("b#2 GET /", "200 ");
    use("a:1");
    http.speaks_http2 = true;
    get("a#3 GET /", "200 ");
    use("a:1");
    get("a#1 GET /", "200 ");
}

static void the_pool_knows_which_endpoint_has_answered(void **)
{
    tn_time before = tn__clock_now();
    use("b:1");
    assert_int_equal(connect_within(1000), TN_OK);
    tn__http_release(&http);
    assert_false(tn__pool_has_answered(&http, before));
    struct tn__http_answer answer;
    for (int ms = 30; ms < 100; ms += 30) {
        SERVE_AFTER(ms == 60 ? 10 : ms, "b GET /", "200 ");
        assert_int_equal(http_call(&http, "GET", "/", NULL, IN(1000), &answer), TN_OK);
        free(answer.body);
        tn__http_release(&http);
        assert_int_equal(pool->trip_ns / MS, ms == 30 ? 30 : 10); /* the shortest one */
    }
    assert_true(tn__pool_has_answered(&http, before));
    assert_false(tn__pool_has_answered(&http, pool->endpoints->answered_at));
}

/* The task of another thread, which waits. */
static struct tn__task *open_waiting_task(void)
{
    struct tn__task *task = malloc(sizeof(*task));
    tn__task_init(task, nullptr, nullptr, nullptr);
    assert_true(tn__task_expect_wake(task));
    return task;
}

static void close_waiting_task(struct tn__task *task)
{
    tn__wake_close(task->wake);
    free(task);
}

/* Was it woken? */
static bool take_wake(const struct tn__task *task)
{
    bool is_set = poll_really(&(struct pollfd){.fd = task->wake, .events = POLLIN}, 1, 0) == 1;
    tn__wake_clear(task->wake);
    return is_set;
}

static void a_returned_connection_goes_to_the_oldest_waiter_that_takes_it(void **)
{
    struct tn__connection other;
    struct tn__pool_waiter last = {.task = open_waiting_task(), .takes_idle = true};
    struct tn__pool_waiter served = {
        .next = &last, .task = open_waiting_task(), .takes_idle = true, .handed = &other};
    struct tn__pool_waiter first = {.next = &served, .task = open_waiting_task()};
    use("a:1");
    get("a GET /", "200 ");
    pool->endpoints->waiters = &first;
    tn__http_release(&http);
    assert_true(first.handed == NULL && served.handed == &other && last.handed != NULL);
    assert_true(take_wake(last.task));
    tn__pool_wake(pool->endpoints, &served);
    assert_true(take_wake(first.task) && take_wake(last.task));
    assert_false(take_wake(served.task));
    pool->endpoints->waiters = NULL;
    tn__connection_close(last.handed);
    close_waiting_task(first.task);
    close_waiting_task(served.task);
    close_waiting_task(last.task);
}

/* ---- Connections in progress ----------------------------------------------------------------- */

static void a_refused_connection_fails_at_once(void **)
{
    use("x:1");
    assert_int_equal(connect_within(1000), TN_ERROR_REFUSED);
    assert_int_equal(elapsed_ms(), 0);
    assert_matches(http.why,
                   "x:1 cannot be reached: Connection refused (is a member running there?)");
    http.server = "etcd";
    assert_int_equal(connect_within(1000), TN_ERROR_REFUSED);
    assert_matches(http.why, "*(is etcd running there?)");
    use("unix:///no-such-folder/socket");
    assert_int_equal(connect_within(1000), TN_ERROR_REFUSED);
    assert_matches(http.why, "unix:* cannot be reached: No such file or directory");
    assert_int_equal(network.lookups_count, 0);
}

static void a_lack_of_descriptors_is_named(void **)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    for (int step = 0; step < 3; step++) { /* for the lookup, for the waiter, for the socket */
        use("x:1");
        http.is_urgent = step == 2;
        int first_free = eventfd(0, 0);
        close(first_free);
        assert_int_equal(
            setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)first_free, limit.rlim_max}), 0);
        int error = connect_within(1000);
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
        assert_int_equal(error, TN_ERROR_NO_MEMORY);
        assert_matches(http.why, "too many open files: raise ulimit -n");
        assert_int_equal(connect_within(1000), TN_ERROR_REFUSED);
    }
}

static void a_parked_connection_lives_for_two_seconds(void **)
{
    use("z:1");
    assert_int_equal(connect_within(300), TN_ERROR_TIMEOUT);
    assert_int_equal(elapsed_ms(), 300);
    assert_matches(http.why, "z:1 did not answer in time");
    pass_time(1600);
    (void)tn__pool_choice(pool);
    assert_string_equal(open_connections(), "z");
    pass_time(1000);
    (void)tn__pool_choice(pool);
    assert_string_equal(open_connections(), "");

    assert_int_equal(connect_within(5000), TN_ERROR_TIMEOUT); /* an own one lives with its call */
    assert_int_equal(elapsed_ms(), 5000);
    assert_int_equal(network.peers_count, 2);
}

static void only_an_urgent_request_passes_the_bound_on_connections_in_progress(void **)
{
    use("z:1");
    for (uint32_t i = 1; i <= TN_POOL_ATTEMPTS_MAX + 2; i++) {
        assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
        assert_int_equal(strlen(open_connections()), tn__smaller(i, TN_POOL_ATTEMPTS_MAX));
    }
    pass_time(300);
    assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
    assert_int_equal(network.peers_count, TN_POOL_ATTEMPTS_MAX);
    http.is_urgent = true;
    assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
    assert_int_equal(network.peers_count, TN_POOL_ATTEMPTS_MAX + 1);
    http.is_urgent = false;
    assert_int_equal(connect_within(2500), TN_ERROR_TIMEOUT); /* the parked ones expire */
    assert_int_equal(network.peers_count, TN_POOL_ATTEMPTS_MAX + 2);
}

static void after_a_timeout_connections_begin_one_after_the_other_for_a_while(void **)
{
    use("z:1");
    assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
    const struct tn__route route = pool->endpoints->attempts->route;
    tn__pool_distrust(pool, &route, TN_POOL_FAILED);
    assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
    assert_int_equal(network.peers_count, 2);
    tn__pool_distrust(pool, &route, TN_POOL_TIMEOUT);
    assert_int_equal(connect_within(200), TN_ERROR_TIMEOUT);
    assert_int_equal(network.peers_count, 2);
    assert_int_equal(connect_within(300), TN_ERROR_TIMEOUT);
    assert_int_equal(network.peers_count, 3);
    assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
    assert_int_equal(network.peers_count, 3);
    pass_time(1500);
    assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
    assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
    assert_int_equal(network.peers_count, 5);
}

static void a_parked_connection_is_used_when_it_is_ready_and_dropped_when_it_has_ended(void **)
{
    int readable = eventfd(1, 0);
    for (int has_ended = 0; has_ended < 2; has_ended++) {
        use(has_ended ? "b:1" : "a:1");
        http.wake = readable;
        assert_int_equal(connect_within(1000), TN_ERROR_CANCELLED);
        http.wake = -1;
        if (has_ended) {
            close_peer(&network.peers[1]);
        }
        http.is_once = has_ended;
        get(has_ended ? "b#3 GET /" : "a#1 GET /", "200 ");
    }
    close(readable);
}

/* ---- The addresses of a name ----------------------------------------------------------------- */

/* Let the name have other addresses, and the pool look it up by a new connection to `host`. */
static void change_addresses(const char *addresses, const char *request)
{
    network.addresses = addresses;
    pass_time(1001);
    tn__http_disconnect(&http);
    get(request, "200 ");
    tn__http_disconnect(&http);
    for (int waited_ms = 0; has_lookup(); waited_ms++) {
        assert_true(waited_ms < REAL_PATIENCE_MS);
        usleep(1000);
    }
}

static void an_address_that_refuses_or_hangs_is_left_for_the_next(void **)
{
    network.addresses = "xzab";
    use("name:1");
    assert_int_equal(connect_within(900), TN_OK);
    assert_int_equal(elapsed_ms(), 300);
    get("a GET /", "200 ");
    tn__http_disconnect(&http);
    get("+0 a GET /", "HANG");
    get("b GET /", "200 ");
}

static void an_address_gets_a_second_at_most(void **)
{
    network.addresses = "za";
    use("name:1");
    assert_int_equal(connect_within(60000), TN_OK);
    assert_int_equal(elapsed_ms(), 1000);
    assert_string_equal(open_connections(), "za");
}

static void an_address_that_has_used_up_a_call_is_asked_last(void **)
{
    network.addresses = "zx";
    use("name:1");
    assert_int_equal(connect_within(400), TN_ERROR_TIMEOUT);
    assert_int_equal(elapsed_ms(), 400);
    assert_int_equal(pool->endpoints->choice.silent, 3);
}

static void an_idle_connection_that_has_ended_does_not_count_against_its_address(void **)
{
    network.addresses = "ab";
    use("name:1");
    get("a GET /", "200 ");
    SERVE("a GET /", "CLOSE");
    get("a GET /", "200 ");
    tn__http_distrust(&http);
    tn__http_distrust(&http);
    get("b GET /", "200 ");
    tn__http_release(&http);
    tn__http_distrust(&http); /* it no longer has that connection */
    get("b#3 GET /", "200 ");
    assert_int_equal(pool->endpoints->choice.silent, 1);
}

static void addresses_keep_their_order_and_state_across_lookups(void **)
{
    network.addresses = "xab";
    use("name:1");
    get("a GET /", "200 ");
    tn__http_disconnect(&http);
    get("a GET /", "200 ");
    assert_int_equal(network.lookups_count, 1);
    change_addresses("cbax", "a GET /");
    get("a GET /", "200 ");
    const struct tn__lock_endpoints *choice = &pool->endpoints->choice;
    assert_true(choice->count == 4 && choice->current == 1 && choice->silent == 1);
    assert_int_equal(network.lookups_count, 2);
    change_addresses("ca", "a GET /");
    get("a GET /", "200 ");
    assert_true(choice->count == 2 && choice->current == 0 && choice->silent == 0);
}

static void a_connection_to_a_former_address_is_not_kept(void **)
{
    struct tn__http former;
    network.addresses = "ab";
    use("name:1");
    get("a GET /", "200 ");
    former = http;
    http = (struct tn__http){0};
    use("name:1");
    network.addresses = "b";
    pass_time(1001);
    (void)tn__pool_lock(pool);
    assert_true(tn__pool_look_up(pool->endpoints, &http, tn__clock_now()));
    tn__pool_unlock(pool);
    pass_time(1);
    get("b GET /", "200 ");
    tn__http_close(&former);
    assert_string_equal(open_connections(), "b");
}

static void a_running_lookup_may_replace_addresses_that_refuse(void **)
{
    network.addresses = "x";
    use("name:1");
    assert_int_equal(connect_within(1000), TN_ERROR_REFUSED);
    network.addresses = "a";
    pass_time(1001);
    get("a GET /", "200 ");
}

static void addresses_stay_until_a_lookup_succeeds(void **)
{
    network.lookup_error = EAI_AGAIN;
    use("name:1");
    assert_int_equal(connect_within(1000), TN_ERROR_REFUSED);
    assert_matches(http.why, "the host name is not known: Temporary failure*");
    network.addresses = "x";
    assert_int_equal(connect_within(1000), TN_ERROR_REFUSED);
    network.addresses = NULL;
    pass_time(1001);
    assert_int_equal(connect_within(1000), TN_ERROR_REFUSED);
    assert_matches(http.why, "name:1 cannot be reached*");
    network.lookup_error = EAI_NONAME;
    pass_time(1001);
    assert_int_equal(connect_within(1000), TN_ERROR_REFUSED);
    assert_matches(http.why, "name:1 cannot be reached*");
    network.addresses = "a";
    pass_time(1001);
    get("a GET /", "200 ");
}

static void only_sixteen_addresses_of_a_name_are_used(void **)
{
    network.addresses = "efghijklmnopqrsta";
    use("name:1");
    assert_int_equal(connect_within(1000), TN_ERROR_REFUSED);
    network.addresses = "efghijklmnopqrsa";
    pass_time(1001);
    get("a GET /", "200 ");
}

static void fewer_handshakes_begin_at_once_at_a_near_server(void **)
{
    static const struct {
        const char *endpoint;
        int trip_ms; /* of another endpoint; 0: none has answered */
        size_t count;
    } rows[] = {{"https://z:1", 0, 8}, {"z:1", 5, 8}, {"https://z:2", 5, 3}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        size_t former_count = network.peers_count;
        pool->trip_ns = (tn_time)rows[i].trip_ms * MS;
        use(rows[i].endpoint);
        for (int calls = 0; calls < 10; calls++) {
            assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
        }
        assert_int_equal(network.peers_count - former_count, rows[i].count);
    }
}

static void a_parked_connection_that_fails_does_not_count_against_its_address(void **)
{
    network.addresses = "ab";
    use("name:1");
    get("a GET /", "200 ");
    tn__http_disconnect(&http);
    http.wake = eventfd(1, 0);
    assert_int_equal(connect_within(1000), TN_ERROR_CANCELLED);
    close(http.wake);
    http.wake = -1;
    close_peer(&network.peers[1]);
    get("a#3 GET /", "200 ");
}

static void a_parked_connection_that_a_later_one_has_overtaken_is_dropped(void **)
{
    use("z:1");
    assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
    pool->endpoints->addresses[0].overtaken_at = tn__clock_now();
    assert_int_equal(connect_within(1), TN_ERROR_TIMEOUT);
    assert_true(network.peers_count == 2 && network.peers[1].socket >= 0);
    assert_string_equal(open_connections(), "z");
}

static void a_request_that_ends_leaves_the_other_waiters_and_wakes_them(void **)
{
    struct tn__pool_waiter other = {.task = open_waiting_task()};
    for (int is_parked = 0; is_parked < 2; is_parked++) {
        use(is_parked ? "z:1" : "x:1");
        assert_int_not_equal(connect_within(1), TN_OK);
        struct tn__pool_endpoint *endpoint = tn__pool_find(pool, &http);
        endpoint->waiters = &other;
        assert_int_not_equal(connect_within(1), TN_OK);
        assert_true(endpoint->waiters == &other && other.next == NULL);
        assert_true(take_wake(other.task));
        endpoint->waiters = NULL;
    }
    close_waiting_task(other.task);
}

static void a_request_that_ends_wakes_only_the_first_waiter_of_each_queue(void **)
{
    const uint32_t queues[] = {2, 2, 0, 4, 0, 4};
    const bool is_woken[] = {true, false, true, true, false, false};
    struct tn__pool_waiter waiters[6];
    use("x:1");
    assert_int_not_equal(connect_within(1), TN_OK);
    for (size_t i = 0; i < 6; i++) {
        waiters[i] = (struct tn__pool_waiter){.next = i < 5 ? &waiters[i + 1] : NULL,
                                              .task = open_waiting_task(),
                                              .queued = queues[i]};
    }
    tn__pool_find(pool, &http)->waiters = waiters;
    assert_int_not_equal(connect_within(1), TN_OK);
    tn__pool_find(pool, &http)->waiters = NULL;
    for (size_t i = 0; i < 6; i++) {
        assert_int_equal(take_wake(waiters[i].task), is_woken[i]);
        close_waiting_task(waiters[i].task);
    }
}

static void parked_connections_that_become_ready_are_kept(void **)
{
    use("a:1");
    http.wake = eventfd(1, 0);
    assert_int_equal(connect_within(1000), TN_ERROR_CANCELLED);
    close(http.wake);
    http.wake = -1;
    assert_int_equal(connect_within(0), TN_OK); /* even without any time */
    assert_false(tn__http_is_new(&http));
    assert_null(pool->endpoints->attempts);
    assert_int_not_equal(pool->endpoints->addresses[0].overtaken_at, 0);
}

static void a_cancelled_call_does_not_blame_its_address(void **)
{
    network.addresses = "ab";
    use("name:1");
    get("a GET /", "200 ");
    tn__http_disconnect(&http);
    http.wake = eventfd(1, 0);
    for (int calls = 0; calls < 2; calls++) { /* the second one finds a parked connection */
        assert_int_equal(connect_within(1000), TN_ERROR_CANCELLED);
        assert_int_equal(pool->endpoints->choice.silent, 0);
    }
    assert_int_equal(network.peers_count, 2);
    close(http.wake);
}

static void a_call_without_time_takes_an_idle_connection_in_spite_of_a_parked_one(void **)
{
    network.addresses = "za";
    use("name:1");
    get("a GET /", "200 ");
    tn__http_release(&http);
    assert_int_equal(connect_within(0), TN_OK);
}

static void new_certificates_retire_no_plain_connection(void **)
{
    use("a:1");
    get("a#1 GET /", "200 ");
    tn__http_release(&http);
    pool->cache.version++;
    get("a#1 GET /", "200 ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_POOL(an_idle_connection_is_kept_for_thirty_seconds),
        WITH_POOL(the_idle_connections_are_bounded),
        WITH_POOL(endpoints_and_protocols_share_no_connection),
        WITH_POOL(the_pool_knows_which_endpoint_has_answered),
        WITH_POOL(a_returned_connection_goes_to_the_oldest_waiter_that_takes_it),
        WITH_POOL(a_refused_connection_fails_at_once),
        WITH_POOL(a_lack_of_descriptors_is_named),
        WITH_POOL(a_parked_connection_lives_for_two_seconds),
        WITH_POOL(only_an_urgent_request_passes_the_bound_on_connections_in_progress),
        WITH_POOL(after_a_timeout_connections_begin_one_after_the_other_for_a_while),
        WITH_POOL(a_parked_connection_is_used_when_it_is_ready_and_dropped_when_it_has_ended),
        WITH_POOL(an_address_that_refuses_or_hangs_is_left_for_the_next),
        WITH_POOL(an_address_gets_a_second_at_most),
        WITH_POOL(an_address_that_has_used_up_a_call_is_asked_last),
        WITH_POOL(an_idle_connection_that_has_ended_does_not_count_against_its_address),
        WITH_POOL(addresses_keep_their_order_and_state_across_lookups),
        WITH_POOL(a_connection_to_a_former_address_is_not_kept),
        WITH_POOL(a_running_lookup_may_replace_addresses_that_refuse),
        WITH_POOL(addresses_stay_until_a_lookup_succeeds),
        WITH_POOL(only_sixteen_addresses_of_a_name_are_used),
        WITH_POOL(fewer_handshakes_begin_at_once_at_a_near_server),
        WITH_POOL(a_parked_connection_that_fails_does_not_count_against_its_address),
        WITH_POOL(a_parked_connection_that_a_later_one_has_overtaken_is_dropped),
        WITH_POOL(a_request_that_ends_leaves_the_other_waiters_and_wakes_them),
        WITH_POOL(a_request_that_ends_wakes_only_the_first_waiter_of_each_queue),
        WITH_POOL(parked_connections_that_become_ready_are_kept),
        WITH_POOL(a_cancelled_call_does_not_blame_its_address),
        WITH_POOL(a_call_without_time_takes_an_idle_connection_in_spite_of_a_parked_one),
        WITH_POOL(new_certificates_retire_no_plain_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
