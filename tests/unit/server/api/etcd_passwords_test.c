/* The queue of passwords: a client that sends many does not hold up the others.
 *
 * No thread takes the jobs here. tests/cluster/access/etcd_auth.test.py runs it with real ones. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/api/v3/etcd_passwords.h"

#define JOBS_MAX TN_PASSWORDS_PLACES

static struct tn__passwords passwords;
static struct tn__password_job jobs[JOBS_MAX];
static uint32_t jobs_count;
static uint64_t order[JOBS_MAX]; /* the clients of the finished jobs */
static uint32_t finished_count;
static uint64_t gone; /* the client that has given up */

static bool is_wanted(const struct tn__password_job *job)
{
    return job->client != gone;
}

static void on_done(struct tn__password_job *job)
{
    assert_false(job->succeeded);
    order[finished_count++] = job->client;
}

static int set_up(void **state)
{
    (void)state;
    tn__passwords_init(&passwords, NULL, 4);
    pthread_mutex_init(&passwords.worker.mutex, NULL);
    pthread_cond_init(&passwords.worker.wanted, NULL);
    passwords.worker.running = true; /* so that no thread is started */
    jobs_count = 0;
    gone = 0;
    finished_count = 0;
    return 0;
}

static bool ask(uint64_t client)
{
    struct tn__password_job *job = &jobs[jobs_count];
    *job = (struct tn__password_job){.done = on_done, .is_wanted = is_wanted, .client = client};
    bool is_taken = tn__passwords_ask(&passwords, job);
    jobs_count += is_taken;
    return is_taken;
}

static void finish(void)
{
    passwords.worker.running = false;
    tn__passwords_stop(&passwords);
    passwords.worker.running = true;
    assert_int_equal(finished_count, jobs_count);
}

static void clients_take_turns(void **state)
{
    (void)state;
    static const uint64_t expected[] = {1, 2, 3, 1, 2, 1, 1};
    for (int i = 0; i < 4; i++) {
        assert_true(ask(1));
    }
    assert_true(ask(2));
    assert_true(ask(2));
    assert_true(ask(3));
    finish();
    assert_int_equal(finished_count, 7);
    assert_memory_equal(order, expected, sizeof(expected));
}

static void the_queue_has_room_for_a_client_that_comes_last(void **state)
{
    (void)state;
    while (ask(1)) {
        assert_true(jobs_count < JOBS_MAX);
    }
    assert_int_equal(jobs_count, 512);
    while (ask(2)) {
        assert_true(jobs_count < JOBS_MAX);
    }
    assert_true(ask(3));
    finish();
    assert_int_equal(order[2], 3);
    assert_true(ask(1)); /* the places are free again */
    finish();
}

static void jobs_of_a_client_that_has_given_up_cost_no_work(void **state)
{
    (void)state;
    static const uint64_t expected[] = {2, 2, 1, 1};
    assert_true(ask(1) && ask(2) && ask(2) && ask(1));
    gone = 2;
    passwords.first = jobs[0].next; /* as the thread takes a job, and hands it back */
    jobs[0].errand.run(&jobs[0].errand);
    assert_int_equal(finished_count, 3);
    assert_ptr_equal(passwords.first, &jobs[3]);
    finish();
    assert_memory_equal(order, expected, sizeof(expected));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(jobs_of_a_client_that_has_given_up_cost_no_work, set_up),
        cmocka_unit_test_setup(clients_take_turns, set_up),
        cmocka_unit_test_setup(the_queue_has_room_for_a_client_that_comes_last, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
