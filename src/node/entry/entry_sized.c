/* The functions of tenure/node.h and tenure/group.h that take structs to which later versions may
 * add fields. common/node_base/sizes.h converts these structs between the calling program's layout
 * and the library's. Structs passed to callbacks are not converted, so a program is refused if its
 * callbacks expect longer structs than the library has. */
#define _GNU_SOURCE
#include <stdlib.h>

#include "common/node_base/sizes.h"
#include "common/base/text.h"
#include "node/flags/node_flags.h"
#include "node/runtime/node_front.h"
#include "node/runtime/node_health.h"

#define IS_LONGER(sizes, name) (tn__sizes_bytes(sizes, TN__STRUCT_##name) > sizeof(struct name))

/* ---- The options of a node ------------------------------------------------------------------- */

struct node_options {
    /* A copy of the caller's options, converted from the caller's version of the struct to the
     * library's. Its `members` and `tables` point to arrays in the library's version too. */
    struct tn_node_options own;
    struct tn__sized whole, members, tables;
    struct tn_node_member members_buffer[TN_MEMBERS_MAX];
    struct tn_node_table tables_buffer[TN_TABLES_MAX];
};

/* Limit the number of array items to copy, so that they fit into the buffer. The count in the
 * caller's options stays unchanged, so a count that is too high is still rejected later. */
static uint32_t at_most(uint32_t count, uint32_t max)
{
    return count < max ? count : max;
}

static int take_node_options(struct node_options *taken, const struct tn_size *sizes,
                             const struct tn_node_options *options, char *why, size_t why_size)
{
    struct tn_node_options *own = &taken->own;
    taken->whole = tn__sized_take(sizes, TN__STRUCT_tn_node_options, options, 1, own);
    *own = *(const struct tn_node_options *)taken->whole.own;
    taken->whole.own = own;
    taken->members =
        tn__sized_take(sizes, TN__STRUCT_tn_node_member, own->members,
                       at_most(own->members_count, TN_MEMBERS_MAX), taken->members_buffer);
    taken->tables = tn__sized_take(sizes, TN__STRUCT_tn_node_table, own->tables,
                                   at_most(own->tables_count, TN_TABLES_MAX), taken->tables_buffer);
    own->members = taken->members.own;
    own->tables = taken->tables.own;
    enum tn__struct unknown = !taken->whole.is_whole     ? taken->whole.id
                              : !taken->members.is_whole ? taken->members.id
                              : !taken->tables.is_whole  ? taken->tables.id
                              : own->on_members != NULL && IS_LONGER(sizes, tn_members)
                                  ? TN__STRUCT_tn_members
                                  : 0;
    return unknown != 0 ? tn__sizes_refuse(unknown, why, why_size) : TN_OK;
}

int tn_node_open_sized(const struct tn_size *sizes, struct tn_node **node,
                       const struct tn_node_options *options, char *why, size_t why_size)
{
    *node = NULL;
    struct node_options taken;
    int error = take_node_options(&taken, sizes, options, why, why_size);
    return error != TN_OK ? error : tn__own_node_open(node, &taken.own, why, why_size);
}

/* After flag parsing, set `array->given` to the array (of members or of lease tables) to return to
 * the calling program. If no flag has replaced the array, `given` stays the array that the program
 * passed in. Otherwise it becomes a copy of `parsed` in the program's struct layout. `*kept` owns
 * that copy until a later call replaces it. */
static int give_array(struct tn__sized *array, const void *parsed, uint32_t count, void **kept)
{
    if (parsed == array->own) {
        return TN_OK;
    }
    free(*kept);
    *kept = calloc(count, tn__sizes_bytes(array->sizes, array->id));
    array->given = *kept;
    array->own = (void *)parsed;
    array->count = count;
    return *kept == NULL ? TN_ERROR_NO_MEMORY : tn__sized_give(array) ? TN_OK : TN_ERROR_INVALID;
}

static int give_node_options(struct node_options *taken)
{
    void **kept = tn__node_flags_arrays();
    struct tn_node_options *own = &taken->own;
    int error = give_array(&taken->members, own->members, own->members_count, &kept[0]);
    if (error == TN_OK) {
        error = give_array(&taken->tables, own->tables, own->tables_count, &kept[1]);
    }
    own->members = taken->members.given;
    own->tables = taken->tables.given;
    return error != TN_OK ? error : tn__sized_give(&taken->whole) ? TN_OK : TN_ERROR_INVALID;
}

/* Parse the command line into a copy of `options`, then copy the result back to the caller. A
 * caller compiled with older headers has a shorter struct, and this function fails if a field that
 * does not fit is nonzero. So tn__own_node_options_parse() must leave each newer field at zero,
 * unless a command-line flag sets that field. */
int tn_node_options_parse_sized(const struct tn_size *sizes, struct tn_node_options *options,
                                int *argc, char **argv, char *why, size_t why_size)
{
    struct node_options taken;
    int error = take_node_options(&taken, sizes, options, why, why_size);
    if (error == TN_OK) {
        error = tn__own_node_options_parse(&taken.own, argc, argv, why, why_size);
    }
    if (error != TN_OK) {
        return error;
    }
    error = give_node_options(&taken);
    if (error != TN_OK) {
        struct tn__text text;
        tn__text_init(&text, why, why_size);
        tn__text_add(&text, "%s",
                     error == TN_ERROR_NO_MEMORY
                         ? tn_strerror(error)
                         : "a flag sets an option that is later than this program: leave the "
                           "flag out, or compile the program again");
    }
    return error;
}

/* ---- The node -------------------------------------------------------------------------------- */

int tn_node_lease_open_sized(const struct tn_size *sizes, struct tn_node *node, const char *table,
                             const char *name, const struct tn_node_lease_options *options,
                             struct tn_node_lease **lease)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_node_lease_options, options);
    if (!sized.is_whole) {
        *lease = NULL;
        return TN_ERROR_OLD_LIBRARY;
    }
    return tn__own_node_lease_open(node, table, name, sized.own, lease);
}

int tn_node_members_sized(const struct tn_size *sizes, struct tn_node *node,
                          struct tn_members *members)
{
    struct tn_members room;
    struct tn__sized sized = tn__sized_take(sizes, TN__STRUCT_tn_members, members, 1, &room);
    int error = tn__own_node_members(node, sized.own);
    (void)tn__sized_give(&sized);
    return error;
}

int tn_node_who_sized(const struct tn_size *sizes, struct tn_node *node, const char *table,
                      const char *name, struct tn_lease_view *view)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_lease_view, view);
    int error = tn__own_node_who(node, table, name, sized.own);
    (void)tn__sized_give(&sized);
    return error;
}

int tn_node_status_sized(const struct tn_size *sizes, struct tn_node *node,
                         struct tn_node_status *status)
{
    if (tn__sizes_bytes(sizes, TN__STRUCT_tn_node_status) == sizeof(*status)) {
        return tn__own_node_status(node, status);
    }
    struct tn_node_status *room = malloc(sizeof(*room)); /* too large for a small stack */
    if (room == NULL) {
        return TN_ERROR_NO_MEMORY;
    }
    struct tn__sized sized = tn__sized_take(sizes, TN__STRUCT_tn_node_status, status, 1, room);
    int error = tn__own_node_status(node, sized.own);
    (void)tn__sized_give(&sized);
    free(room);
    return error;
}

/* ---- Groups ---------------------------------------------------------------------------------- */

int tn_group_open_sized(const struct tn_size *sizes, struct tn_node *node,
                        const struct tn_group_options *options, struct tn_group **group, char *why,
                        size_t why_size)
{
    struct tn__sized whole = TN__SIZED(sizes, tn_group_options, options);
    struct tn_group_options own = *(const struct tn_group_options *)whole.own;
    struct tn_state_machine room[TN_MACHINES_MAX];
    struct tn__sized machines = tn__sized_take(sizes, TN__STRUCT_tn_state_machine, own.machines,
                                               at_most(own.machines_count, TN_MACHINES_MAX), room);
    own.machines = machines.own;
    enum tn__struct unknown = !whole.is_whole                        ? whole.id
                              : !machines.is_whole                   ? machines.id
                              : IS_LONGER(sizes, tn_execution)       ? TN__STRUCT_tn_execution
                              : IS_LONGER(sizes, tn_preparation)     ? TN__STRUCT_tn_preparation
                              : IS_LONGER(sizes, tn_proposal_result) ? TN__STRUCT_tn_proposal_result
                              : IS_LONGER(sizes, tn_read_result)     ? TN__STRUCT_tn_read_result
                              : own.on_leader != NULL && IS_LONGER(sizes, tn_leader_change)
                                  ? TN__STRUCT_tn_leader_change
                                  : 0;
    if (unknown != 0) {
        *group = NULL;
        return tn__sizes_refuse(unknown, why, why_size);
    }
    tn__node_note_opening(node, true);
    int error = tn__own_group_open(node, &own, group, why, why_size);
    tn__node_note_opening(node, false);
    return error;
}

int tn_group_propose_sized(const struct tn_size *sizes, struct tn_group *group, const void *bytes,
                           size_t count, const struct tn_propose_options *options,
                           tn_propose_callback done, void *data, struct tn_proposal **proposal)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_propose_options, options);
    if (!sized.is_whole) {
        return TN_ERROR_OLD_LIBRARY;
    }
    return tn__own_group_propose(group, bytes, count, sized.own, done, data, proposal);
}

int tn_group_propose_batch_sized(const struct tn_size *sizes, struct tn_group *group,
                                 const struct tn_propose_value *values, uint32_t values_count,
                                 const struct tn_propose_options *options, tn_propose_callback done,
                                 void *const *data)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_propose_options, options);
    if (!sized.is_whole) {
        return TN_ERROR_OLD_LIBRARY;
    }
    return tn__own_group_propose_batch(group, values, values_count, sized.own, done, data);
}

int tn_group_propose_wait_sized(const struct tn_size *sizes, struct tn_group *group,
                                const void *bytes, size_t count,
                                const struct tn_propose_options *options, void *reply,
                                size_t capacity, struct tn_proposal_result *result)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_propose_options, options);
    struct tn__sized outcome = TN__SIZED(sizes, tn_proposal_result, result);
    int error = TN_ERROR_OLD_LIBRARY;
    if (sized.is_whole) {
        error = tn__own_group_propose_wait(group, bytes, count, sized.own, reply, capacity,
                                           outcome.own);
    } else if (result != NULL) {
        *(struct tn_proposal_result *)outcome.own = (struct tn_proposal_result){.error = error};
    }
    (void)tn__sized_give(&outcome);
    return error;
}

int tn_group_read_wait_sized(const struct tn_size *sizes, struct tn_group *group,
                             enum tn_read_kind kind, tn_time timeout_ns,
                             struct tn_read_result *result)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_read_result, result);
    int error = tn__own_group_read_wait(group, kind, timeout_ns, sized.own);
    (void)tn__sized_give(&sized);
    return error;
}

int tn_group_status_sized(const struct tn_size *sizes, struct tn_group *group,
                          struct tn_group_status *status)
{
    struct tn__sized sized = TN__SIZED(sizes, tn_group_status, status);
    int error = tn__own_group_status(group, sized.own);
    (void)tn__sized_give(&sized);
    return error;
}
