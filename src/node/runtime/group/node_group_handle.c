/* See node_group_handle.h.
 *
 * The library does not reset an open group in place. That would be a second way to load a state,
 * and other threads read the group's fields without a lock. A read-write lock around each call
 * would deadlock: callbacks use the handle, so they would wait for the closing that waits for
 * them. */
#define _GNU_SOURCE
#include "node/runtime/group/node_group_handle.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/numbers.h"
#include "common/base/random.h"
#include "common/os/semaphore.h"
#include "node/replica/durable/discarding.h"
#include "node/runtime/group/node_group_covered.h"
#include "node/runtime/group/node_group_refounding.h"

/* Between two tries, and between the beginnings of two reopenings. */
constexpr tn_time REOPEN_PAUSE_NS = TN_SECOND;

/* Callers are counted in several cache lines, so that tn_group_current() on many processors does
 * not contend for one. */
constexpr uint32_t CALLER_COUNTS_BITS = 4;

enum handle_state : uint8_t { HANDLE_OPEN, HANDLE_REOPENING, HANDLE_REOPENED };

struct tn__lasting_handle {
    struct {
        alignas(64) _Atomic uint32_t count;
    } callers[1U << CALLER_COUNTS_BITS];
    _Atomic(struct tn_group *) open;
    _Atomic bool was_emptied; /* discard_state() has been called */
    _Atomic uint64_t hold;    /* of the last tn_group_hold(); UINT64_MAX: none; 0: no call */

    struct tn_group handle;          /* the program's */
    struct tn__lasting_handle *next; /* in groups->handles */
    struct tn_group_options options; /* they point to the next three */
    struct tn_state_machine machines[TN_MACHINES_MAX];
    char *lease_table;
    char *members;

    pthread_mutex_t mutex; /* a thread is started or joined only while `is_closing` is false */
    _Atomic bool is_closing;
    bool was_opened; /* under the mutex: the program's own opening has succeeded */
    _Atomic enum handle_state state;
    pthread_t thread; /* valid unless the state is HANDLE_OPEN */
    sem_t wake;       /* ends the thread's pause */
    bool has_failed;  /* the thread's: its last opening has failed */
    tn_time due_at;   /* loop: no reopening begins before */
};

/* ---- Calls of the program -------------------------------------------------------------------- */

static _Atomic uint32_t *own_count(struct tn__lasting_handle *lasting)
{
    uint64_t hash = (uint64_t)pthread_self() * 0x9e3779b97f4a7c15U;
    return &lasting->callers[hash >> (64 - CALLER_COUNTS_BITS)].count;
}

struct tn__group_use tn__group_enter(const struct tn_group *handle)
{
    struct tn__lasting_handle *lasting = handle->lasting;
    struct tn_group *group = nullptr;
    if (lasting == nullptr) {
        /* NOLINTNEXTLINE(performance-no-int-to-ptr): queries note themselves in `latest` */
        group = (struct tn_group *)(uintptr_t)handle;
    } else if (atomic_load(&lasting->open) !=
               nullptr) { /* refused calls must not delay a closing */
        atomic_fetch_add(own_count(lasting), 1);
        group = atomic_load(&lasting->open);
        if (group == nullptr) {
            atomic_fetch_sub(own_count(lasting), 1);
        }
    }
    return (struct tn__group_use){group, lasting, group != nullptr ? TN_OK : TN_ERROR_CLOSED};
}

void tn__group_leave(struct tn__group_use use)
{
    if (use.lasting != nullptr && use.group != nullptr) {
        atomic_fetch_sub(own_count(use.lasting), 1);
    }
}

static bool is_ending(const struct tn__lasting_handle *lasting)
{
    return atomic_load(&lasting->is_closing) || tn__node_is_finishing(lasting->handle.node);
}

int tn__handle_error(const struct tn_group *handle, int error, int outside)
{
    return error == TN_ERROR_CLOSED && handle->lasting != nullptr && !is_ending(handle->lasting)
               ? outside
               : error;
}

int tn__group_leave_with(struct tn__group_use use, int error, int outside)
{
    error = use.lasting != nullptr ? tn__handle_error(&use.lasting->handle, error, outside) : error;
    tn__group_leave(use);
    return error;
}

bool tn__handle_is_emptied(struct tn__group_use use)
{
    return use.lasting != nullptr && atomic_load(&use.lasting->was_emptied) &&
           tn__executor_executed(use.group->executor) == 0;
}

uint64_t tn__handle_hold(struct tn_group *handle, uint64_t slot)
{
    return handle->lasting != nullptr ? atomic_exchange(&handle->lasting->hold, slot) : 0;
}

/* ---- Openings -------------------------------------------------------------------------------- */

/* tn_group_hold() stores `hold`, then reads `open`. This does the reverse, so no hold is lost. */
void tn__handle_publish(struct tn_group *group)
{
    struct tn__lasting_handle *lasting = group->handle->lasting;
    struct tn_node *node = group->node;
    if (lasting == nullptr) {
        return;
    }
    lasting->handle.mode = group->mode;
    atomic_store(&lasting->open, group);
    uint64_t hold = atomic_load(&lasting->hold);
    if (hold != 0) {
        struct tn_group_status status;
        tn__group_status(group, &status);
        /* It fails only for a slot below the log's first one. */
        (void)tn__replica_hold(node->replica, group->key, tn__larger(hold, status.log.retained),
                               tn__node_enter(node), tn__random_next(&node->random));
        tn__node_leave(node);
    }
}

void tn__handle_withdraw(struct tn_group *group)
{
    struct tn__lasting_handle *lasting = group->handle->lasting;
    if (lasting == nullptr) {
        return;
    }
    atomic_store(&lasting->open, nullptr);
    for (uint32_t i = 0; i < 1U << CALLER_COUNTS_BITS; i++) {
        while (atomic_load(&lasting->callers[i].count) != 0) {
            (void)nanosleep(&(struct timespec){.tv_nsec = (long)TN_MILLISECOND}, nullptr);
        }
    }
}

static void close_opening(struct tn__lasting_handle *lasting)
{
    struct tn_group *group = atomic_load(&lasting->open);
    if (group != nullptr) {
        tn__group_close(group);
    }
}

/* The machines run without `groups_mutex`. The marks need it: a node that stops gives up its data
 * directory under that mutex. */
static int discard_if_due(struct tn__lasting_handle *lasting, bool *has_left, char *why,
                          size_t why_size)
{
    struct tn_node *node = lasting->handle.node;
    const struct tn__discarding discarding = {lasting->handle.id, lasting->machines,
                                              lasting->options.machines_count};
    struct tn__text text;
    bool must_run = false;
    int error = TN_ERROR_CLOSED;
    tn__text_init(&text, why, why_size);
    pthread_mutex_lock(&node->groups_mutex);
    if (node->file_writer.open) {
        const struct tn__checkpoint_place place = tn__node_place(node);
        error = tn__discarding_begin(&discarding, &place, has_left, &must_run);
    }
    pthread_mutex_unlock(&node->groups_mutex);
    if (error == TN_ERROR_DAMAGED) {
        tn__text_add(&text, "its state may be of another log, so it is not discarded. %s",
                     TN_MOVE_STATE_ASIDE);
    } else if (error != TN_OK && error != TN_ERROR_CLOSED) {
        tn__text_add(&text, TN_MARK_UNUSABLE, tn_strerror(error));
    }
    if (!must_run) {
        return error == TN_OK && lasting->has_failed
                   ? tn__discarding_undo_opening(&discarding, &text)
                   : error;
    }
    atomic_store(&lasting->was_emptied, true);
    return tn__discarding_run(&discarding, &text);
}

static int try_to_open(struct tn__lasting_handle *lasting, bool *has_left, char *why,
                       size_t why_size)
{
    struct tn_group *opened;
    int error = discard_if_due(lasting, has_left, why, why_size);
    if (error != TN_OK || is_ending(lasting)) {
        return error != TN_OK ? error : TN_ERROR_CLOSED;
    }
    error = tn__group_open(lasting->handle.node, &lasting->options, nullptr, &lasting->handle,
                           &opened, why, why_size);
    lasting->has_failed = error != TN_OK;
    return error;
}

/* ---- Reopening ------------------------------------------------------------------------------- */

static void open_until_success(struct tn__lasting_handle *lasting)
{
    struct tn_node *node = lasting->handle.node;
    char logged[2 * TN_WHY_BYTES_MAX] = "";
    bool has_left = true;
    do {
        char why[sizeof(logged)] = "";
        tn__node_note_opening(node, true);
        int error = try_to_open(lasting, &has_left, why, sizeof(why));
        tn__node_note_opening(node, false);
        if (error == TN_OK) {
            tn__node_log(
                node, TN_LEVEL_INFO,
                "group %u: this member has discarded its state, and opened the group again",
                lasting->handle.id);
            return;
        }
        if (why[0] == '\0') {
            tn__node_why(why, sizeof(why), tn_strerror(error));
        }
        if (strcmp(why, logged) != 0 && (error != TN_ERROR_CLOSED || !is_ending(lasting))) {
            tn__node_log(node, TN_LEVEL_ERROR,
                         "group %u can't be opened again: %s. This member tries again each second",
                         lasting->handle.id, why);
            memcpy(logged, why, sizeof(logged));
        }
        tn__semaphore_sleep(&lasting->wake, REOPEN_PAUSE_NS);
    } while (!is_ending(lasting));
}

/* The thread counts as one of callbacks, so a machine cannot wait on it for its own group. */
static void *reopen(void *argument)
{
    struct tn__lasting_handle *lasting = argument;
    tn__thread_name("tn-reopen");
    tn__node_serve(lasting->handle.node);
    close_opening(lasting);
    lasting->options.accept_loss = 0; /* that was meant for the former log */
    open_until_success(lasting);
    atomic_store(&lasting->state, HANDLE_REOPENED);
    return nullptr;
}

static void start_if_due(struct tn__lasting_handle *lasting, const struct tn_group *group)
{
    struct tn_node *node = group->node;
    const struct tn__replica_group *here = tn__replica_here(node->replica, group->key);
    if (node->now < lasting->due_at || here == nullptr || !tn__discarding_is_due(here)) {
        return;
    }
    lasting->due_at = node->now + REOPEN_PAUSE_NS;
    atomic_store(&lasting->state, HANDLE_REOPENING);
    if (tn__thread_start(&lasting->thread, reopen, lasting) != TN_OK) {
        atomic_store(&lasting->state, HANDLE_OPEN);
        tn__node_log(node, TN_LEVEL_ERROR,
                     "group %u can't be opened again, because no thread can be started. This "
                     "member tries again each second. Check the limits of threads and memory",
                     group->id);
    }
}

void tn__handle_poll(struct tn_group *group)
{
    struct tn__lasting_handle *lasting = group->handle->lasting;
    if (lasting == nullptr) {
        return;
    }
    pthread_mutex_lock(&lasting->mutex);
    if (!is_ending(lasting) && atomic_load(&lasting->state) == HANDLE_REOPENED) {
        pthread_join(lasting->thread, nullptr);
        atomic_store(&lasting->state, HANDLE_OPEN);
    }
    if (!is_ending(lasting) && atomic_load(&lasting->state) == HANDLE_OPEN && lasting->was_opened) {
        start_if_due(lasting, group);
    }
    pthread_mutex_unlock(&lasting->mutex);
}

static void stop_reopening(struct tn__lasting_handle *lasting)
{
    pthread_mutex_lock(&lasting->mutex);
    atomic_store(&lasting->is_closing, true);
    pthread_mutex_unlock(&lasting->mutex);
    (void)sem_post(&lasting->wake);
    if (atomic_load(&lasting->state) != HANDLE_OPEN) {
        pthread_join(lasting->thread, nullptr);
    }
}

/* ---- Life ------------------------------------------------------------------------------------ */

/* The mutex and the semaphore hold no resources on Linux. */
static void free_handle(struct tn__lasting_handle *lasting)
{
    free(lasting->lease_table);
    free(lasting->members);
    free(lasting);
}

static struct tn__lasting_handle *make_handle(struct tn_node *node,
                                              const struct tn_group_options *options)
{
    struct tn__lasting_handle *lasting =
        aligned_alloc(alignof(struct tn__lasting_handle), sizeof(*lasting));
    if (lasting == nullptr) {
        return nullptr;
    }
    *lasting = (struct tn__lasting_handle){
        .handle = {.node = node, .id = options->id, .handle = &lasting->handle, .lasting = lasting},
        .options = *options,
        .lease_table = options->lease_table != nullptr ? strdup(options->lease_table) : nullptr,
        .members = options->members != nullptr ? strdup(options->members) : nullptr,
        .mutex = PTHREAD_MUTEX_INITIALIZER};
    if ((options->lease_table != nullptr && lasting->lease_table == nullptr) ||
        (options->members != nullptr && lasting->members == nullptr)) {
        free_handle(lasting);
        return nullptr;
    }
    memcpy(lasting->machines, options->machines,
           options->machines_count * sizeof(*options->machines));
    lasting->options.machines = lasting->machines;
    lasting->options.lease_table = lasting->lease_table;
    lasting->options.members = lasting->members;
    (void)sem_init(&lasting->wake, 0, 0); /* this does not fail on Linux */
    return lasting;
}

struct tn_group *tn__handle_find(const struct tn__groups *groups, uint32_t id)
{
    struct tn__lasting_handle *lasting = groups->handles;
    while (lasting != nullptr && lasting->handle.id != id) {
        lasting = lasting->next;
    }
    return lasting != nullptr ? &lasting->handle : nullptr;
}

int tn__handle_open(struct tn_node *node, const struct tn_group_options *options,
                    struct tn_group **handle, char *why, size_t why_size)
{
    struct tn__lasting_handle *lasting = make_handle(node, options);
    bool has_left = false;
    if (lasting == nullptr) {
        return TN_ERROR_NO_MEMORY;
    }
    pthread_mutex_lock(&node->groups_mutex);
    int error = tn__group_check_id(node, options->id, nullptr, why, why_size);
    if (error == TN_OK) {
        lasting->next = node->groups->handles;
        node->groups->handles = lasting;
    }
    pthread_mutex_unlock(&node->groups_mutex);
    if (error != TN_OK) {
        free_handle(lasting);
        return error;
    }
    *handle = &lasting->handle; /* before the first callback can run */
    error = try_to_open(lasting, &has_left, why, why_size);
    pthread_mutex_lock(&lasting->mutex);
    lasting->was_opened = error == TN_OK;
    pthread_mutex_unlock(&lasting->mutex);
    if (error != TN_OK) {
        *handle = nullptr;
        tn__handle_close(&lasting->handle);
    }
    return error;
}

void tn__handle_close(struct tn_group *handle)
{
    struct tn__lasting_handle *lasting = handle->lasting;
    struct tn_node *node = handle->node;
    stop_reopening(lasting);
    close_opening(lasting);
    pthread_mutex_lock(&node->groups_mutex);
    struct tn__lasting_handle **link = &node->groups->handles;
    while (*link != lasting) {
        link = &(*link)->next;
    }
    *link = lasting->next;
    pthread_mutex_unlock(&node->groups_mutex);
    free_handle(lasting);
}

void tn__handles_stop(struct tn_node *node)
{
    struct tn__lasting_handle *lasting = node->groups != nullptr ? node->groups->handles : nullptr;
    for (; lasting != nullptr; lasting = lasting->next) {
        stop_reopening(lasting);
    }
}

void tn__handles_free(struct tn__groups *groups)
{
    while (groups->handles != nullptr) {
        struct tn__lasting_handle *lasting = groups->handles;
        groups->handles = lasting->next;
        free_handle(lasting);
    }
}
