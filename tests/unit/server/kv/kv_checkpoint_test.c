/* Checkpoints: what is saved is one revision. A load gives all of it back, or changes nothing. */
#include "kv_stage.h"

#include <stdio.h>

#include "server/kv/kv_internal.h"
#include "server/kv/kv_journal.h"
#include "server/kv/kv_range.h"
#include "server/kv/kv_store.h"

/* Save a checkpoint; `between` runs while it is written. */
static int save(struct stage *stage, struct tn_checkpoint *to)
{
    void *pinned = stage->machine.pin(stage->machine.data, 1);
    assert_non_null(pinned);
    int error = stage->machine.save(stage->machine.data, pinned, to);
    stage->machine.unpin(stage->machine.data, pinned);
    return error;
}

static int load(struct stage *stage, struct tn_checkpoint *from)
{
    from->at = 0;
    return stage->machine.load(stage->machine.data, 1, from);
}

static uint32_t hash_at(const struct stage *stage, int64_t revision)
{
    uint32_t hash;
    assert_int_equal(tn__kv_hash(stage->kv, revision, &hash), NONE);
    return hash;
}

static char *key_of(uint32_t number, char key[8])
{
    for (int i = 6; i >= 0; i--, number /= 10) {
        key[i] = (char)('0' + number % 10);
    }
    key[7] = 0;
    return key;
}

/* Old keys, a compaction, and changes after it; a lease with keys. */
static void fill(struct stage *stage)
{
    char key[8];
    grant(stage, 7, 10);
    for (uint32_t i = 0; i < 3000; i++) {
        put_leased(stage, key_of(i, key), "old", i % 3 == 0 ? 7 : 0);
    }
    delete_range(stage, key_of(10, key), "");
    put(stage, key_of(20, key), "at the compacted revision");
    assert_int_equal(compact(stage, revision_of(stage)), NONE);
    put(stage, key_of(20, key), "after it");
    delete_range(stage, key_of(30, key), "");
}

static void assert_equal_stores(const struct stage *one, const struct stage *other)
{
    struct tn__kv_status a;
    struct tn__kv_status b;
    tn__kv_status(one->kv, &a);
    tn__kv_status(other->kv, &b);
    assert_int_equal(a.revision, b.revision);
    assert_int_equal(a.compacted, b.compacted);
    assert_int_equal(a.keys_count, b.keys_count);
    assert_int_equal(a.leases_count, b.leases_count);
    assert_int_equal(a.bytes_alive, b.bytes_alive);
    for (int64_t revision = a.compacted; revision <= a.revision; revision++) {
        assert_int_equal(hash_at(one, revision), hash_at(other, revision));
    }
}

static void disturb(void *context)
{
    struct stage *stage = context;
    char key[8];
    uint32_t number = (uint32_t)revision_of(stage) * 7919 % 3500;
    put(stage, key_of(number, key), "meanwhile");
    delete_range(stage, key_of(number + 1, key), "");
    compact(stage, revision_of(stage));
    sweep(stage);
}

static void test_a_checkpoint_has_one_revision_while_commands_go_on(void **state)
{
    (void)state;
    struct stage saver;
    struct stage twin; /* the same commands, but none after the pin */
    struct stage loader;
    stage_open(&saver);
    stage_open(&twin);
    stage_open(&loader);
    fill(&saver);
    fill(&twin);
    sweep(&twin);
    put(&loader, "replaced", "");
    struct tn_checkpoint file = {.room = SIZE_MAX, .between = disturb, .context = &saver};
    assert_int_equal(save(&saver, &file), TN_OK);
    assert_true(revision_of(&saver) > revision_of(&twin) + 3); /* several parts */
    uint32_t changes = loader.changes;
    assert_int_equal(load(&loader, &file), TN_OK);
    assert_int_equal(loader.changes, changes + 1);
    assert_equal_stores(&twin, &loader);
    /* Both go on alike. */
    struct tn__etcd_lease_revoke_request request = {7};
    struct tn__etcd_lease_revoke_response response;
    assert_int_equal(stage_run(&twin, TN_KV_LEASE_REVOKE, &request, &response), NONE);
    assert_int_equal(stage_run(&loader, TN_KV_LEASE_REVOKE, &request, &response), NONE);
    assert_equal_stores(&twin, &loader);
    /* The pin is gone: all that is compacted can be freed. */
    sweep(&saver);
    struct tn__kv_status status;
    tn__kv_status(saver.kv, &status);
    assert_int_equal(status.bytes, status.bytes_alive);
    stage_close(&saver);
    stage_close(&twin);
    stage_close(&loader);
    buffer_free(&file.bytes);
}

static void assert_equal_versions(const struct tn__kv_version *one,
                                  const struct tn__kv_version *other)
{
    assert_int_equal(one == NULL, other == NULL);
    assert_true(one == NULL ||
                (one->mod_revision == other->mod_revision && one->version == other->version));
}

/* Enough changes for several batches. Keys have long equal parts, and change several times. */
static void test_a_long_history_is_loaded_in_the_order_of_each_key(void **state)
{
    (void)state;
    struct stage saver;
    struct stage loader;
    stage_open(&saver);
    stage_open(&loader);
    fill(&saver);
    sweep(&saver);
    uint64_t random = 1;
    for (uint32_t i = 0; i < 20000; i++) {
        char key[256];
        uint32_t number = (uint32_t)tn__random_below(&random, 4000);
        (void)snprintf(key, sizeof(key), "%0*u/%0*u", (int)(number % 23 * 9), number % 5,
                       (int)(number % 11), number);
        if (i % 5 == 0) {
            delete_range(&saver, number % 7 == 0 ? key_of(number, key) : key, "");
        } else {
            put_leased(&saver, number % 7 == 0 ? key_of(number, key) : key, "new",
                       i % 3 == 0 ? 7 : 0);
        }
    }
    struct tn_checkpoint file = {.room = SIZE_MAX};
    assert_int_equal(save(&saver, &file), TN_OK);
    assert_int_equal(load(&loader, &file), TN_OK);
    assert_equal_stores(&saver, &loader);
    const struct tn__kv_store *one = saver.kv->store;
    const struct tn__kv_store *other = loader.kv->store;
    assert_int_equal(one->bytes, other->bytes);
    assert_int_equal(one->keys.count, other->keys.count);
    assert_int_equal(one->attached.count, other->attached.count);
    for (uint64_t back = 1; back < other->journal.end; back++) {
        const struct tn__kv_version *saved =
            tn__kv_journal_at(&one->journal, one->journal.end - back);
        const struct tn__kv_version *loaded =
            tn__kv_journal_at(&other->journal, other->journal.end - back);
        assert_equal_versions(saved->before, loaded->before);
        assert_equal_versions(saved->key->last, loaded->key->last);
        assert_int_equal(tn__kv_journal_history(&one->journal, one->journal.end - back),
                         tn__kv_journal_history(&other->journal, other->journal.end - back));
    }
    stage_close(&saver);
    stage_close(&loader);
    buffer_free(&file.bytes);
}

static void test_a_damaged_checkpoint_changes_nothing(void **state)
{
    (void)state;
    struct stage saver;
    struct stage loader;
    stage_open(&saver);
    stage_open(&loader);
    grant(&saver, 7, 10);
    put(&saver, "a", "1");
    put_leased(&saver, "b", "2", 7);
    put(&saver, "a", "3");
    compact(&saver, 3);
    put(&loader, "kept", "");
    struct tn_checkpoint file = {.room = SIZE_MAX};
    assert_int_equal(save(&saver, &file), TN_OK);
    size_t length = file.bytes.length;
    for (file.bytes.length = 0; file.bytes.length < length; file.bytes.length++) {
        assert_int_equal(load(&loader, &file), TN_ERROR_DAMAGED);
    }
    assert_true(tn__buffer_make_room(&file.bytes, &memory, 1));
    file.bytes.bytes[file.bytes.length++] = 0;
    assert_int_equal(load(&loader, &file), TN_ERROR_DAMAGED); /* a byte too many */
    file.bytes.length = length;
    /* A change in the journal, behind its old keys. */
    file.bytes.bytes[length - 1] ^= 1;
    assert_int_equal(load(&loader, &file), TN_ERROR_DAMAGED);
    file.bytes.bytes[length - 1] ^= 1;
    file.bytes.bytes[0] += 90; /* a later format */
    assert_int_equal(load(&loader, &file), TN_ERROR_VERSION);
    file.bytes.bytes[0] -= 90;
    assert_int_equal(loader.changes, 1);
    assert_int_equal(revision_of(&loader), 2);
    assert_int_equal(load(&loader, &file), TN_OK);
    assert_int_equal(revision_of(&loader), 4);
    file.room = length; /* the disk is full */
    assert_int_equal(save(&saver, &file), TN_ERROR_DISK_FULL);
    stage_close(&saver);
    stage_close(&loader);
    buffer_free(&file.bytes);
}

static enum tn__etcd_error reserve(struct stage *stage, enum tn__kv_command command,
                                   const char *address, bool is_learner)
{
    struct tn__kv_reservation request = {text(address), is_learner, .last_id = 3};
    struct tn__etcd_header_response response;
    return stage_run(stage, command, &request, &response);
}

static enum tn__etcd_error take(struct stage *stage, enum tn__kv_command command,
                                const char *address, uint64_t member)
{
    struct tn__kv_reservation request = {text(address), .member = member};
    struct tn__etcd_header_response response;
    return stage_run(stage, command, &request, &response);
}

static void test_places_for_new_members_are_kept(void **state)
{
    (void)state;
    struct stage saver;
    struct stage loader;
    struct tn__kv_reservation reserved[TN_MEMBERS_MAX];
    struct tn_checkpoint file = {.room = SIZE_MAX};
    stage_open(&saver);
    stage_open(&loader);
    assert_int_equal(reserve(&saver, TN_KV_RESERVE, "a:1", false), NONE);
    assert_int_equal(reserve(&saver, TN_KV_RESERVE, "b:1", false), NONE);
    assert_int_equal(reserve(&saver, TN_KV_RESERVE, "c:1", true), NONE);
    assert_int_equal(reserve(&saver, TN_KV_RESERVE, "b:1", true), TN_ETCD_ERROR_URLS_EXIST);
    assert_int_equal(reserve(&saver, TN_KV_RESERVE, "", false), TN_ETCD_ERROR_INVALID_URLS);
    assert_int_equal(reserve(&saver, TN_KV_UNRESERVE, "a:1", false), NONE);
    assert_int_equal(reserve(&saver, TN_KV_UNRESERVE, "a:1", false), NONE);
    assert_int_equal(take(&saver, TN_KV_TAKE, "b:1", 4), NONE);
    assert_int_equal(take(&saver, TN_KV_TAKE, "b:1", 5), NONE); /* it is not free any more */
    assert_int_equal(save(&saver, &file), TN_OK);
    assert_int_equal(load(&loader, &file), TN_OK);
    assert_int_equal(tn__kv_reserved(loader.kv, reserved), 2);
    assert_int_equal(tn__span_compare(reserved[0].address, text("b:1")), 0);
    assert_false(reserved[0].is_learner);
    assert_int_equal(reserved[0].last_id, 3);
    assert_int_equal(reserved[0].member, 4);
    assert_int_equal(tn__span_compare(reserved[1].address, text("c:1")), 0);
    assert_true(reserved[1].is_learner);
    assert_int_equal(reserved[1].member, 0);
    for (uint32_t i = 2; i < TN_MEMBERS_MAX; i++) {
        char address[8];
        snprintf(address, sizeof(address), "d:%u", i);
        assert_int_equal(reserve(&loader, TN_KV_RESERVE, address, false), NONE);
    }
    assert_int_equal(reserve(&loader, TN_KV_RESERVE, "e:1", false),
                     TN_ETCD_ERROR_TOO_MANY_REQUESTS);
    /* The member with the place b:1 has another address now, and leaves then. */
    assert_int_equal(reserve(&saver, TN_KV_RESERVE, "b:1", false), NONE);
    assert_int_equal(take(&saver, TN_KV_UNRESERVE, "b:1", 4), NONE);
    assert_int_equal(tn__kv_reserved(saver.kv, reserved), 2);
    assert_int_equal(reserved[1].member, 0);
    tn__kv_forget_members(saver.kv);
    assert_int_equal(tn__kv_reserved(saver.kv, reserved), 0);
    stage_close(&saver);
    stage_close(&loader);
    buffer_free(&file.bytes);
}

static void test_a_scan_goes_on_with_the_state_that_it_has_begun_with(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    struct tn_checkpoint file = {.room = SIZE_MAX};
    assert_int_equal(save(&stage, &file), TN_OK);
    put(&stage, "a", "1");
    put(&stage, "b", "2");
    struct tn__etcd_range_request request = {.key = text("a"), .range_end = text("z")};
    struct tn__kv_scan *scan;
    struct tn__etcd_range_response part;
    assert_int_equal(tn__kv_scan_begin(stage.kv, &request, &scan), NONE);
    assert_int_equal(load(&stage, &file), TN_OK);
    assert_int_equal(revision_of(&stage), 1);
    assert_false(tn__kv_scan_next(scan, 9, SIZE_MAX, &stage.arena, &part));
    assert_int_equal(part.kvs.count, 2);
    assert_true(is_text(part.kvs.at[1].value, "2"));
    tn__kv_scan_free(scan);
    stage_close(&stage);
    buffer_free(&file.bytes);
}

static void test_a_replaced_state_is_freed_in_steps_after_its_last_scan(void **state)
{
    (void)state;
    struct stage stage;
    stage_open(&stage);
    struct tn_checkpoint file = {.room = SIZE_MAX};
    assert_int_equal(save(&stage, &file), TN_OK);
    grant(&stage, 5, 60);
    for (uint32_t i = 0; i < 3000; i++) {
        const char key[] = {(char)('a' + i % 50), (char)('a' + i / 50 % 20), 0};
        put_leased(&stage, key, "v", 5);
    }
    struct tn__etcd_range_request request = {.key = text("a")};
    struct tn__kv_scan *scan;
    assert_int_equal(tn__kv_scan_begin(stage.kv, &request, &scan), NONE);
    assert_int_equal(load(&stage, &file), TN_OK);
    assert_false(tn__kv_sweep(stage.kv, 10));
    int64_t all = blocks;
    tn__kv_scan_free(scan);
    for (int64_t before = all; tn__kv_sweep(stage.kv, 10); before = blocks) {
        assert_in_range(before - blocks, 0, 100);
    }
    assert_true(all - blocks > 4000);
    stage_close(&stage);
    buffer_free(&file.bytes);
}

/* With `writes`, commands and the sweep run between the steps. */
static uint64_t digest_of(struct stage *stage, bool writes)
{
    char key[8];
    uint64_t digest = 0;
    void *pinned = stage->machine.pin(stage->kv, 1);
    for (uint32_t i = 0; stage->machine.digest(stage->kv, 1, pinned, &digest) != TN_OK; i++) {
        if (writes) {
            put(stage, key_of(2999 - i, key), "later");
            grant(stage, 100 + i, 10);
            assert_int_equal(compact(stage, revision_of(stage)), NONE);
            (void)tn__kv_sweep(stage->kv, 10000);
        }
    }
    stage->machine.unpin(stage->kv, pinned);
    return digest;
}

/* Members of different releases compare this number, so only a feature level may change it. */
static void test_C5_the_digest_depends_only_on_the_stored_bytes(void **state)
{
    (void)state;
    const uint64_t expected = 0x325649bd48e5f840ULL;
    struct stage stage;
    struct tn_checkpoint file = {.room = SIZE_MAX};
    char key[8];
    stage_open(&stage);
    fill(&stage);
    assert_int_equal(digest_of(&stage, false), expected);
    while (tn__kv_sweep(stage.kv, 1000)) {
        assert_int_equal(digest_of(&stage, false), expected);
    }
    assert_int_equal(save(&stage, &file), TN_OK);
    assert_int_equal(load(&stage, &file), TN_OK);
    for (uint32_t i = 19; i <= 20; i++) { /* an old key, and one in the history */
        uint8_t *value =
            (uint8_t *)tn__kv_find(stage.kv->store, tn__span_of(key_of(i, key)))->value;
        *value ^= 1;
        assert_int_not_equal(digest_of(&stage, false), expected);
        *value ^= 1;
    }
    stage.kv->host.step_looks_max = 100;
    assert_int_equal(digest_of(&stage, true), expected);
    stage_close(&stage);
    stage_open(&stage);
    stage.kv->host.lease_ttl_min = 15; /* a member with a longer election timeout */
    fill(&stage);
    assert_int_equal(digest_of(&stage, false), expected);
    stage_close(&stage);
    buffer_free(&file.bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_checkpoint_has_one_revision_while_commands_go_on),
        cmocka_unit_test(test_a_long_history_is_loaded_in_the_order_of_each_key),
        cmocka_unit_test(test_a_damaged_checkpoint_changes_nothing),
        cmocka_unit_test(test_C5_the_digest_depends_only_on_the_stored_bytes),
        cmocka_unit_test(test_places_for_new_members_are_kept),
        cmocka_unit_test(test_a_scan_goes_on_with_the_state_that_it_has_begun_with),
        cmocka_unit_test(test_a_replaced_state_is_freed_in_steps_after_its_last_scan),
    };
    return cmocka_run_group_tests(tests, NULL, no_block_is_lost);
}
