/* Rosters: what is one, which are equal, and how they are shown. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/node_base/roster.h"

static const struct tn__roster three = {
    .count = 3, .ids = {1, 2, 3}, .names = {"alpha", "beta", "gamma"}};

static void a_roster_has_distinct_names_and_rising_ids(void **state)
{
    (void)state;
    struct tn__roster rosters[7];
    for (size_t i = 0; i < 7; i++) {
        rosters[i] = three;
        assert_true(tn__roster_valid(&rosters[i]));
    }
    rosters[0].count = 0;
    rosters[1].count = TN_MEMBERS_MAX + 1;
    rosters[2].ids[0] = 0;
    rosters[3].ids[1] = 1;
    rosters[4].names[1][0] = ' ';
    rosters[5].names[1][0] = '\0';
    memcpy(rosters[6].names[2], "alpha", 6);
    for (size_t i = 0; i < 7; i++) {
        if (tn__roster_valid(&rosters[i])) {
            fail_msg("row %zu is taken for valid", i);
        }
    }
    char longest[TN_NAME_BYTES_MAX + 1];
    memset(longest, 'x', sizeof(longest));
    assert_false(tn__name_valid(longest, TN_NAME_BYTES_MAX)); /* not terminated */
    longest[TN_NAME_BYTES_MAX] = '\0';
    assert_true(tn__name_valid(longest, TN_NAME_BYTES_MAX));
    assert_false(tn__name_valid(longest, TN_NAME_BYTES_MAX - 1));
}

static void members_are_equal_by_name_and_id(void **state)
{
    (void)state;
    struct tn__roster other = three;
    assert_true(tn__roster_equal(&three, &other));
    memcpy(other.names[1], "delta", 6);
    assert_false(tn__roster_equal(&three, &other));
    other = three;
    other.ids[2] = 4;
    assert_false(tn__roster_equal(&three, &other));
    other = three;
    other.count = 2;
    assert_false(tn__roster_equal(&three, &other));
    assert_int_equal(tn__roster_find(&three, 3), 2);
    assert_int_equal(tn__roster_find(&three, 4), -1);
}

static void a_list_is_shown_up_to_its_limit(void **state)
{
    (void)state;
    char bytes[200];
    struct tn__text text;
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__roster_add(&text, &three, 100);
    assert_string_equal(bytes, "alpha, beta, gamma");
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__roster_add(&text, &three, 14);
    assert_string_equal(bytes, "alpha, beta and 1 more");
    struct tn__roster other = three;
    other.ids[2] = 9;
    tn__text_init(&text, bytes, sizeof(bytes));
    tn__roster_add(&text, &other, 100);
    assert_string_equal(bytes, "alpha (id 1), beta (id 2), gamma (id 9)");
}

/* A roster with a free place, and every field set. */
static struct tn__roster changed(void)
{
    struct tn__roster roster = {.count = 4,
                                .ids = {7, 0, 9, 8},
                                .names = {"alpha", "", "gamma", "alpha"},
                                .last_id = 9,
                                .version = 12,
                                .voter_version = 5,
                                .founded = 1,
                                .founders = 7,
                                .voters = 1,
                                .followers = 4,
                                .leaving = 8,
                                .ceiling = 1ULL << 60,
                                .cluster_id = "a random number",
                                .since = {3, 0, 12, 11},
                                .disk_ids = {"disk a", "", "disk c", "disk d"},
                                .addresses = {"one:1", "", "", "[::1]:65535"}};
    return roster;
}

/* The second and the third part follow the bytes of the first level, and its URLs are bounded
 * together. */
static void check_second_part(struct tn__roster *longest)
{
    uint8_t first[TN_ROSTER_BYTES_MAX];
    uint8_t bytes[TN_ROSTER_BYTES_MAX];
    char url[TN_CLIENT_URL_BYTES_MAX + 1] = "";
    struct tn__roster read;
    uint32_t first_length = tn__roster_write(first, longest);
    uint32_t length = first_length + tn__roster_write_second(first + first_length, longest);
    assert_int_equal(tn__roster_level(longest), 1);
    assert_int_equal(tn__roster_read(first, length, &read), 0); /* each roster has one encoding */
    memset(url, 'u', TN_ROSTER_URLS_BYTES_MAX / TN_MEMBERS_MAX);
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        tn__roster_set_url(longest, i, url);
    }
    longest->pinned = 2;
    assert_int_equal(tn__roster_level(longest), 2);
    uint32_t second_length = tn__roster_write(bytes, longest);
    memset(bytes + second_length, 0, TN_ROSTER_THIRD_BYTES);
    assert_int_equal(tn__roster_read(bytes, sizeof(bytes), &read), 0);
    longest->placed = 1;
    assert_int_equal(tn__roster_level(longest), 3);
    longest->has_accepted_loss = 1;
    assert_int_equal(tn__roster_level(longest), 6);
    assert_int_equal(tn__roster_write(bytes, longest), TN_ROSTER_BYTES_MAX);
    assert_memory_equal(bytes, first, first_length);
    assert_int_equal(tn__roster_read(bytes, sizeof(bytes), &read), sizeof(bytes));
    assert_memory_equal(&read, longest, sizeof(read));
    for (uint32_t cut = first_length + 1; cut < sizeof(bytes); cut++) {
        assert_int_equal(tn__roster_read(bytes, cut, &read), cut == second_length ? cut : 0);
    }
    url[strlen(url)] = 'u';
    tn__roster_set_url(longest, 0, url);
    assert_string_equal(longest->client_urls[0], "");
}

static void a_roster_comes_back_from_its_bytes(void **state)
{
    (void)state;
    struct tn__roster rosters[] = {three, changed(), changed()};
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) { /* the longest */
        struct tn__roster *longest = &rosters[2];
        longest->count = TN_MEMBERS_MAX;
        longest->ids[i] = (tn_node_id)(1000 + i);
        longest->last_id = 2000;
        longest->since[i] = 1;
        memset(longest->names[i], 'a' + (int)i, TN_MEMBER_NAME_BYTES_MAX);
        memset(longest->addresses[i], 'x', TN_ADDRESS_BYTES_MAX);
    }
    for (size_t i = 0; i < 3; i++) {
        uint8_t bytes[TN_ROSTER_BYTES_MAX + 1];
        struct tn__roster read;
        assert_true(tn__roster_valid(&rosters[i]));
        uint32_t length = tn__roster_write(bytes, &rosters[i]);
        assert_true(length <= TN_ROSTER_BYTES_MAX);
        assert_int_equal(tn__roster_read(bytes, length, &read), length);
        assert_memory_equal(&read, &rosters[i], sizeof(read));
        for (uint32_t cut = 0; cut < length; cut++) {
            assert_int_equal(tn__roster_read(bytes, cut, &read), 0);
        }
        if (i == 2) {
            check_second_part(&rosters[i]);
        }
    }
}

static void a_changeable_roster_with_a_field_out_of_range_is_not_valid(void **state)
{
    (void)state;
    struct tn__roster rosters[12];
    for (size_t i = 0; i < 12; i++) {
        rosters[i] = changed();
        assert_true(tn__roster_valid(&rosters[i]));
    }
    rosters[0].last_id = 8; /* below an id */
    rosters[1].voters = 0;
    rosters[2].voters = 2; /* a free place */
    rosters[3].followers = 1;
    rosters[4].voter_version = 13;
    rosters[5].since[0] = 13;
    rosters[6].leaving = 0; /* two members that stay have one name */
    rosters[7].ids[2] = 7;
    rosters[8].count = 5; /* the last place is free */
    rosters[9].addresses[0][1] = ' ';
    rosters[10].founders = 0;
    rosters[11].ready = 1; /* it votes already */
    for (size_t i = 0; i < 12; i++) {
        if (tn__roster_valid(&rosters[i])) {
            fail_msg("row %zu is taken for valid", i);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_roster_has_distinct_names_and_rising_ids),
        cmocka_unit_test(members_are_equal_by_name_and_id),
        cmocka_unit_test(a_list_is_shown_up_to_its_limit),
        cmocka_unit_test(a_roster_comes_back_from_its_bytes),
        cmocka_unit_test(a_changeable_roster_with_a_field_out_of_range_is_not_valid),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
