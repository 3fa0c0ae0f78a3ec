/* Tests the guarantees of node.h for leases and membership, at a member after a restart, a crash or
 * a join (situations.h). */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "support/situations.h"

/* What the before() functions recorded, for the checks after the restart, crash or join. */
static struct {
    uint64_t token;
    uint64_t restart_word; /* identifies the run of member c */
    struct tn_members members;
} earlier;

static struct tn_node_status status;

static struct tn_node *node_of(uint32_t member)
{
    return stage.cluster.nodes[member].node;
}

static const char *name_of(uint32_t member)
{
    return stage.cluster.nodes[member].name;
}

/* ---- Leases ---------------------------------------------------------------------------------- */

static struct tn_node_lease *open_lease(uint32_t member, const char *name)
{
    struct tn_node_lease *lease;
    assert_int_equal(tn_node_lease_open(node_of(member), "fast", name, NULL, &lease), TN_OK);
    return lease;
}

static uint64_t await_token(const struct tn_node_lease *lease)
{
    uint64_t token;
    AWAIT(tn_node_lease_owned(lease, &token, NULL));
    return token;
}

static uint64_t renew_token(struct tn_node_lease *lease)
{
    uint64_t token = await_token(lease);
    int error = tn_node_lease_reopen(lease);
    assert_true(error == TN_OK || error == TN_ERROR_NOT_OWNER); /* the lease may have expired */
    AWAIT(await_token(lease) != token);
    return await_token(lease);
}

static void raise_the_token(void)
{
    struct tn_node_lease *lease = open_lease(MEMBER_C, "job");
    for (uint32_t i = 0; i < 5; i++) {
        earlier.token = renew_token(lease);
    }
    tn_node_lease_close(lease);
}

static void a_voter_gets_higher_tokens(void)
{
    struct tn_node_lease *lease = open_lease(stage.subject, "job");
    if (stage_has(SITUATION_FOLLOWS)) {
        assert_int_equal(tn_node_lease_wait(lease, CLUSTER_PROPOSER_NS), TN_ERROR_TIMEOUT);
    } else {
        uint64_t token = await_token(lease);
        assert_true(token > earlier.token);
        assert_true(renew_token(lease) > token);
    }
    tn_node_lease_close(lease);
}

static bool is_shown_as_owner(uint32_t member, const char *name, uint32_t owner)
{
    struct tn_lease_view view;
    cluster_status(&stage.cluster, owner, &status);
    return tn_node_who(node_of(member), "fast", name, &view) == TN_OK && view.node == status.id;
}

static void a_name_is_handed_over_and_back(void)
{
    const uint32_t members[2] = {MEMBER_A, stage.subject};
    struct tn_node_lease *leases[2] = {open_lease(members[0], "turn")};
    uint64_t token = await_token(leases[0]);
    leases[1] = open_lease(members[1], "turn");
    for (uint32_t from = 0, to = 1; from < 2; from++, to--) {
        int error = tn_node_lease_hand_over(leases[from], name_of(members[to]));
        if (error == TN_ERROR_NOT_OWNER) { /* on a slow machine the lease may have expired */
            error = tn_node_lease_release(leases[from]);
        }
        assert_int_equal(error, TN_OK);
        assert_false(tn_node_lease_owned(leases[from], NULL, NULL));
        uint64_t next = await_token(leases[to]);
        assert_true(next > token);
        token = next;
        AWAIT(is_shown_as_owner(members[from], "turn", members[to]));
        assert_int_equal(tn_node_lease_acquire(leases[from]), TN_OK);
    }
    tn_node_lease_close(leases[0]);
    tn_node_lease_close(leases[1]);
}

/* ---- Members --------------------------------------------------------------------------------- */

static struct tn_members members_at(uint32_t member)
{
    struct tn_members members;
    assert_int_equal(tn_node_members(node_of(member), &members), TN_OK);
    return members;
}

static struct tn_member find(struct tn_members members, uint32_t member)
{
    for (uint32_t i = 0; i < members.count; i++) {
        if (strcmp(members.list[i].name, name_of(member)) == 0) {
            return members.list[i];
        }
    }
    return (struct tn_member){0};
}

/* The member's restart word, which differs after each start, as member a reports it once all are
 * connected. */
static uint64_t restart_word_of(uint32_t member)
{
    cluster_await_connected(&stage.cluster, members_at(MEMBER_A).count);
    cluster_status(&stage.cluster, MEMBER_A, &status);
    uint32_t place = 0;
    while (place < status.members_count &&
           strcmp(status.members[place].name, name_of(member)) != 0) {
        place++;
    }
    assert_true(place < status.members_count);
    assert_true(place == 0 || status.members[place - 1].id < status.members[place].id);
    return status.members[place].restart_word;
}

static void note_the_members(void)
{
    earlier.members = members_at(MEMBER_C);
    earlier.restart_word = restart_word_of(MEMBER_C);
}

static void all_have_the_same_members(void)
{
    bool is_new = stage_has(SITUATION_JOINS | SITUATION_REPLACES);
    AWAIT(members_at(stage.subject).version == members_at(MEMBER_A).version);
    struct tn_members own = members_at(stage.subject);
    assert_memory_equal(own.cluster_id, earlier.members.cluster_id, sizeof(own.cluster_id));
    assert_int_equal(own.version > earlier.members.version, is_new);
    assert_int_equal(own.closed_group, -1);
    for (uint32_t i = 0; i <= stage.subject; i++) {
        struct tn_member member = find(own, i);
        bool follows = i == MEMBER_D && stage_has(SITUATION_FOLLOWS);
        assert_int_equal(member.id, is_new && i == stage.subject ? 4 : i + 1);
        assert_int_equal(member.id, find(members_at(MEMBER_A), i).id);
        assert_int_equal(member.role, follows ? TN_ROLE_FOLLOWER : TN_ROLE_VOTER);
        assert_string_equal(member.address, stage.cluster.nodes[i].address);
        AWAIT(find(members_at(stage.subject), i).may_stop == 1);
    }
    for (uint32_t i = MEMBER_A; i <= MEMBER_B && is_new; i++) {
        AWAIT(stage.members_version[i] == own.version);
    }
}

static void the_status_is_true(void)
{
    uint64_t word = restart_word_of(stage.subject);
    assert_true(word != 0 && word != earlier.restart_word);
    cluster_status(&stage.cluster, stage.subject, &status);
    assert_string_equal(status.name, name_of(stage.subject));
    assert_int_equal(status.id, find(members_at(MEMBER_A), stage.subject).id);
    assert_int_equal(status.members_count, stage.subject + 1);
    assert_true(status.out_of_date == 0 && status.removed == 0 && status.leases_count == 0);
    assert_string_equal(status.tables[0].name, "fast");
}

static void a_closed_group_is_named(void)
{
    stage_read(stage.subject);
    stage_close(stage.subject);
    assert_int_equal(members_at(stage.subject).closed_group, STAGE_GROUP);
    cluster_stop(&stage.cluster, stage.subject);
    cluster_start(&stage.cluster, stage.subject);
    assert_int_equal(tn_group_delete(node_of(stage.subject), STAGE_GROUP + 1, NULL, 0),
                     TN_ERROR_NOT_FOUND); /* this call waits until the node has read its log */
    AWAIT(members_at(stage.subject).closed_group == STAGE_GROUP);
    assert_int_equal(stage_open(stage.subject), TN_OK);
}

static bool is_removed(void)
{
    cluster_status(&stage.cluster, stage.subject, &status);
    return status.removed == 1;
}

static void the_member_can_leave(void)
{
    struct tn_node *node = node_of(stage.subject);
    const char *name = name_of(stage.subject);
    int error;
    AWAIT((error = tn_node_member_remove(node, name, 0, CLUSTER_PATIENCE_NS)) !=
          TN_ERROR_NO_QUORUM);
    assert_int_equal(error, TN_OK);
    AWAIT(is_removed());
    AWAIT(stage.members_version[stage.subject] == members_at(stage.subject).version);
    assert_int_equal(find(members_at(stage.subject), stage.subject).id, 0);
    stage_stop(stage.subject);
    stage_await_members(stage.subject);
    (void)stage_write(MEMBER_A, WITNESS_PINNED, 0);
    assert_int_equal(tn_node_member_remove(node_of(MEMBER_A), name, 0, CLUSTER_PATIENCE_NS),
                     TN_ERROR_NOT_FOUND);
}

const struct promise promises_of_nodes[] = {
    {"a voter gets higher tokens", raise_the_token, a_voter_gets_higher_tokens, 0},
    {"a name is handed over and back", NULL, a_name_is_handed_over_and_back, SITUATION_FOLLOWS},
    {"all have the same members", note_the_members, all_have_the_same_members, 0},
    {"the status of the node is true", NULL, the_status_is_true, SITUATION_REOPENS},
    {"a closed group is named", NULL, a_closed_group_is_named, SITUATION_COPIES},
    {"the member can leave", NULL, the_member_can_leave,
     SITUATION_REOPENS | SITUATION_RESTARTS | SITUATION_COPIES},
    {NULL, NULL, NULL, 0},
};
