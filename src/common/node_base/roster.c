/* The members of a cluster, compared, shown and encoded. */
#include "common/node_base/roster.h"

#include <string.h>

#include <tenure/error.h>

#include "common/base/assert.h"
#include "common/base/bytes.h"
#include "common/node_base/feature_level.h"

bool tn__name_valid(const char *name, size_t bytes_max)
{
    size_t length = 0;
    while (length <= bytes_max && name[length] >= '!' && name[length] <= '~') {
        length++;
    }
    return length >= 1 && length <= bytes_max && name[length] == '\0';
}

/* ---- Looking --------------------------------------------------------------------------------- */

int32_t tn__roster_find(const struct tn__roster *roster, tn_node_id id)
{
    for (uint32_t i = 0; i < roster->count && id != 0; i++) {
        if (roster->ids[i] == id) {
            return (int32_t)i;
        }
    }
    return -1;
}

int32_t tn__roster_find_name(const struct tn__roster *roster, const char *name)
{
    int32_t leaving = -1;
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->ids[i] == 0 || strcmp(roster->names[i], name) != 0) {
            continue;
        }
        if ((roster->leaving >> i & 1U) == 0) {
            return (int32_t)i;
        }
        leaving = leaving < 0 || roster->ids[i] > roster->ids[leaving] ? (int32_t)i : leaving;
    }
    return leaving;
}

int tn__roster_find_names(const struct tn__roster *roster, const char *names, tn_member_set *places)
{
    int error = TN_OK;
    *places = 0;
    for (bool has_more = names != NULL && names[0] != '\0'; has_more;) {
        char name[TN_MEMBER_NAME_BYTES_MAX + 1] = "";
        size_t length = strcspn(names, ",");
        if (length == 0 || length > TN_MEMBER_NAME_BYTES_MAX) {
            return TN_ERROR_INVALID;
        }
        memcpy(name, names, length);
        int32_t place = tn__roster_find_name(roster, name);
        error = place >= 0 ? error : TN_ERROR_NOT_FOUND;
        *places |= place >= 0 ? 1U << place : 0;
        has_more = names[length] == ',';
        names += length + 1;
    }
    return error;
}

enum tn__member_part tn__roster_part(const struct tn__roster *roster, uint32_t place)
{
    tn_member_set own = 1U << place;
    if (place >= roster->count || roster->ids[place] == 0) {
        return TN_PART_NONE;
    }
    if (roster->version == 0 || (roster->voters & own) != 0) {
        return (roster->wanted & own) != 0 ? TN_PART_PROMOTED : TN_PART_VOTER;
    }
    return (roster->followers & own) != 0 ? TN_PART_FOLLOWER
           : (roster->ready & own) != 0   ? TN_PART_READY
                                          : TN_PART_LEARNER;
}

bool tn__addresses_overlap(const char *a, const char *b)
{
    for (size_t of_a; *a != '\0'; a += of_a + (a[of_a] == ',')) {
        of_a = strcspn(a, ",");
        size_t of_b;
        for (const char *at = b; *at != '\0'; at += of_b + (at[of_b] == ',')) {
            of_b = strcspn(at, ",");
            if (of_a == of_b && memcmp(a, at, of_a) == 0) {
                return true;
            }
        }
    }
    return false;
}

tn_member_set tn__roster_namesakes(const struct tn__roster *roster, uint32_t place)
{
    tn_member_set namesakes = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        bool is_same = roster->ids[i] != 0 && strcmp(roster->names[i], roster->names[place]) == 0;
        namesakes |= is_same && i != place ? 1U << i : 0;
    }
    return namesakes;
}

bool tn__roster_is_replaced(const struct tn__roster *roster, uint32_t place)
{
    int32_t successor = tn__roster_find_name(roster, roster->names[place]);
    return (roster->leaving >> place & 1U) != 0 && successor >= 0 && (uint32_t)successor != place &&
           tn__addresses_overlap(roster->addresses[place], roster->addresses[successor]);
}

tn_member_set tn__roster_members(const struct tn__roster *roster)
{
    tn_member_set members = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        members |= roster->ids[i] != 0 ? 1U << i : 0;
    }
    return members;
}

tn_member_set tn__roster_voters(const struct tn__roster *roster)
{
    return roster->version == 0 ? tn__roster_members(roster) : roster->voters;
}

static size_t urls_bytes(const struct tn__roster *roster)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        bytes += strlen(roster->client_urls[i]);
    }
    return bytes;
}

static bool has_second_part(const struct tn__roster *roster)
{
    return (roster->held | roster->wanted | roster->pinned) != 0 || urls_bytes(roster) > 0;
}

static bool has_third_part(const struct tn__roster *roster)
{
    return roster->witnesses != 0 || roster->placed != 0 || roster->has_accepted_loss != 0;
}

uint32_t tn__roster_level(const struct tn__roster *roster)
{
    if (has_third_part(roster)) {
        return roster->has_accepted_loss != 0 ? TN_FEATURE_TAGGED_IDS : TN_FEATURE_HOLDINGS;
    }
    for (uint32_t i = 0; i < roster->count; i++) {
        if (strchr(roster->addresses[i], ',') != NULL) {
            return TN_FEATURE_ADDRESS_LISTS;
        }
    }
    return has_second_part(roster) ? TN_FEATURE_MEMBER_ORDERS : TN_FEATURE_LEVEL_FIRST;
}

void tn__roster_set_url(struct tn__roster *roster, uint32_t place, const char *url)
{
    tn_assert(place < roster->count && url != roster->client_urls[place]);
    memset(roster->client_urls[place], 0, sizeof(roster->client_urls[place]));
    if (tn__name_valid(url, TN_CLIENT_URL_BYTES_MAX) &&
        urls_bytes(roster) + strlen(url) <= TN_ROSTER_URLS_BYTES_MAX) {
        memcpy(roster->client_urls[place], url, strlen(url));
    }
}

bool tn__roster_equal(const struct tn__roster *a, const struct tn__roster *b)
{
    bool equal = a->count == b->count;
    for (uint32_t i = 0; i < a->count && equal; i++) {
        equal = a->ids[i] == b->ids[i] && strcmp(a->names[i], b->names[i]) == 0;
    }
    return equal;
}

void tn__roster_add(struct tn__text *text, const struct tn__roster *roster, size_t bytes_most)
{
    bool numbered = true;
    uint32_t left = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        numbered = numbered && roster->ids[i] == i + 1;
        left += roster->ids[i] != 0 ? 1 : 0;
    }
    size_t bytes = 0;
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->ids[i] == 0) {
            continue;
        }
        bool first = bytes == 0;
        bytes += strlen(roster->names[i]) + 2;
        if (!first && bytes > bytes_most) {
            tn__text_add(text, " and %u more", (unsigned)left);
            return;
        }
        tn__text_add(text, "%s%s", first ? "" : ", ", roster->names[i]);
        if (!numbered) {
            tn__text_add(text, " (id %u)", (unsigned)roster->ids[i]);
            bytes += sizeof(" (id 65535)") - 1;
        }
        left--;
    }
}

/* ---- What is valid --------------------------------------------------------------------------- */

/* An address may be missing: a node that does not listen for members has none. */
static bool address_valid(const char *address)
{
    return address[0] == '\0' || tn__name_valid(address, TN_ADDRESS_BYTES_MAX);
}

static bool names_distinct(const struct tn__roster *roster, uint32_t place)
{
    for (uint32_t i = 0; i < place; i++) {
        bool stays = ((roster->leaving >> i | roster->leaving >> place) & 1U) == 0;
        if (roster->ids[i] == 0 || roster->ids[place] == 0) {
            continue;
        }
        if (roster->ids[i] == roster->ids[place] ||
            (stays && strcmp(roster->names[i], roster->names[place]) == 0)) {
            return false;
        }
    }
    return true;
}

static bool fixed_valid(const struct tn__roster *roster)
{
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->ids[i] == 0 || (i > 0 && roster->ids[i - 1] >= roster->ids[i])) {
            return false;
        }
    }
    return true;
}

static bool changeable_valid(const struct tn__roster *roster)
{
    tn_member_set members = tn__roster_members(roster);
    tn_member_set places = (1U << roster->count) - 1;
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->ids[i] > roster->last_id || roster->since[i] > roster->version ||
            (roster->ids[i] != 0) != (roster->since[i] != 0) ||
            !address_valid(roster->addresses[i])) {
            return false;
        }
    }
    return roster->voter_version >= 1 && roster->voter_version <= roster->version &&
           roster->voters != 0 && roster->founders != 0 && roster->founded >= 1 &&
           roster->founded <= roster->version && (roster->founders >> TN_MEMBERS_MAX) == 0 &&
           (members >> (roster->count - 1)) == 1 &&
           ((roster->voters | roster->followers | roster->ready | roster->leaving) & ~members) ==
               0 &&
           (roster->voters & (roster->followers | roster->ready)) == 0 && (members & ~places) == 0;
}

static bool second_part_valid(const struct tn__roster *roster)
{
    for (uint32_t i = 0; i < roster->count; i++) {
        const char *url = roster->client_urls[i];
        if (url[0] != '\0' &&
            (roster->ids[i] == 0 || !tn__name_valid(url, TN_CLIENT_URL_BYTES_MAX))) {
            return false;
        }
    }
    return (roster->held & (~roster->ready | roster->wanted)) == 0 &&
           (roster->wanted & ~(roster->ready | roster->voters)) == 0 &&
           (roster->pinned & ~tn__roster_members(roster)) == 0 &&
           urls_bytes(roster) <= TN_ROSTER_URLS_BYTES_MAX;
}

static bool third_part_valid(const struct tn__roster *roster)
{
    return (roster->witnesses & (~tn__roster_members(roster) | roster->followers)) == 0 &&
           tn__has_full_majorities(roster->voters, roster->witnesses) &&
           roster->placed <= roster->version &&
           roster->has_accepted_loss <= (roster->version != 0 ? 1U : 0U);
}

bool tn__roster_valid(const struct tn__roster *roster)
{
    if (roster->count < 1 || roster->count > TN_MEMBERS_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < roster->count; i++) {
        if ((roster->ids[i] != 0 && !tn__name_valid(roster->names[i], TN_MEMBER_NAME_BYTES_MAX)) ||
            !names_distinct(roster, i)) {
            return false;
        }
    }
    return second_part_valid(roster) && third_part_valid(roster) &&
           (roster->version == 0 ? fixed_valid(roster) : changeable_valid(roster));
}

/* ---- Bytes ----------------------------------------------------------------------------------- */

enum { ROSTER_FIXED_BYTES = 60, MEMBER_BYTES = 22, SECOND_FIXED_BYTES = 12 };

static uint8_t *text_write(uint8_t *at, const char *text)
{
    size_t length = strlen(text);
    tn__put_u16(at, (uint16_t)length);
    memcpy(at + 2, text, length);
    return at + 2 + length;
}

/* Into a zeroed text with room for `most` bytes and the terminator. NULL: it is no such text. */
static const uint8_t *text_read(const uint8_t *at, const uint8_t *end, char *text, size_t most)
{
    if (end - at < 2 || tn__get_u16(at) > most || end - at - 2 < tn__get_u16(at)) {
        return NULL;
    }
    size_t length = tn__get_u16(at);
    memcpy(text, at + 2, length);
    return strlen(text) == length ? at + 2 + length : NULL;
}

uint32_t tn__roster_write_first(uint8_t *bytes, const struct tn__roster *roster)
{
    tn_assert(tn__roster_valid(roster));
    tn__put_u16(bytes, roster->count);
    tn__put_u16(bytes + 2, roster->last_id);
    tn__put_u32(bytes + 4, roster->version);
    tn__put_u32(bytes + 8, roster->voter_version);
    tn__put_u32(bytes + 12, roster->founders);
    tn__put_u32(bytes + 16, roster->voters);
    tn__put_u32(bytes + 20, roster->followers);
    tn__put_u32(bytes + 24, roster->ready);
    tn__put_u32(bytes + 28, roster->leaving);
    tn__put_u64(bytes + 32, roster->ceiling);
    memcpy(bytes + 40, roster->cluster_id, sizeof(roster->cluster_id));
    tn__put_u32(bytes + 56, roster->founded);
    uint8_t *at = bytes + ROSTER_FIXED_BYTES;
    for (uint32_t i = 0; i < roster->count; i++) {
        tn__put_u16(at, roster->ids[i]);
        if (roster->ids[i] == 0) {
            at += 2;
            continue;
        }
        tn__put_u32(at + 2, roster->since[i]);
        memcpy(at + 6, roster->disk_ids[i], sizeof(roster->disk_ids[i]));
        at = text_write(at + MEMBER_BYTES, roster->names[i]);
        at = text_write(at, roster->addresses[i]);
    }
    return (uint32_t)(at - bytes);
}

uint32_t tn__roster_write_second(uint8_t *bytes, const struct tn__roster *roster)
{
    tn__put_u32(bytes, roster->held);
    tn__put_u32(bytes + 4, roster->wanted);
    tn__put_u32(bytes + 8, roster->pinned);
    uint8_t *at = bytes + SECOND_FIXED_BYTES;
    for (uint32_t i = 0; i < roster->count; i++) {
        at = text_write(at, roster->client_urls[i]);
    }
    return (uint32_t)(at - bytes);
}

uint32_t tn__roster_write_third(uint8_t *bytes, const struct tn__roster *roster)
{
    _Static_assert(TN_MEMBERS_MAX <= 16, "the witnesses fit 2 bytes");
    tn__put_u16(bytes, (uint16_t)roster->witnesses);
    tn__put_u16(bytes + 2, (uint16_t)roster->has_accepted_loss);
    tn__put_u32(bytes + 4, roster->placed);
    return TN_ROSTER_THIRD_BYTES;
}

uint32_t tn__roster_write(uint8_t *bytes, const struct tn__roster *roster)
{
    uint32_t length = tn__roster_write_first(bytes, roster);
    if (has_second_part(roster) || has_third_part(roster)) {
        length += tn__roster_write_second(bytes + length, roster);
    }
    if (has_third_part(roster)) {
        length += tn__roster_write_third(bytes + length, roster);
    }
    tn_assert(length <= TN_ROSTER_BYTES_MAX);
    return length;
}

/* One member, or a free place. Returns the end; NULL: not well formed. */
static const uint8_t *member_read(const uint8_t *at, const uint8_t *end, struct tn__roster *roster,
                                  uint32_t place)
{
    if (end - at < 2) {
        return NULL;
    }
    roster->ids[place] = tn__get_u16(at);
    if (roster->ids[place] == 0) {
        return at + 2;
    }
    if (end - at < MEMBER_BYTES) {
        return NULL;
    }
    roster->since[place] = tn__get_u32(at + 2);
    memcpy(roster->disk_ids[place], at + 6, sizeof(roster->disk_ids[place]));
    at = text_read(at + MEMBER_BYTES, end, roster->names[place], TN_MEMBER_NAME_BYTES_MAX);
    return at == NULL ? NULL : text_read(at, end, roster->addresses[place], TN_ADDRESS_BYTES_MAX);
}

uint32_t tn__roster_read_first(const uint8_t *bytes, size_t count, struct tn__roster *roster)
{
    memset(roster, 0, sizeof(*roster));
    if (count < ROSTER_FIXED_BYTES || tn__get_u16(bytes) > TN_MEMBERS_MAX) {
        return 0;
    }
    roster->count = tn__get_u16(bytes);
    roster->last_id = tn__get_u16(bytes + 2);
    roster->version = tn__get_u32(bytes + 4);
    roster->voter_version = tn__get_u32(bytes + 8);
    roster->founders = tn__get_u32(bytes + 12);
    roster->voters = tn__get_u32(bytes + 16);
    roster->followers = tn__get_u32(bytes + 20);
    roster->ready = tn__get_u32(bytes + 24);
    roster->leaving = tn__get_u32(bytes + 28);
    roster->ceiling = tn__get_u64(bytes + 32);
    memcpy(roster->cluster_id, bytes + 40, sizeof(roster->cluster_id));
    roster->founded = tn__get_u32(bytes + 56);
    const uint8_t *at = bytes + ROSTER_FIXED_BYTES;
    for (uint32_t i = 0; i < roster->count && at != NULL; i++) {
        at = member_read(at, bytes + count, roster, i);
    }
    return at != NULL && tn__roster_valid(roster) ? (uint32_t)(at - bytes) : 0;
}

uint32_t tn__roster_read_second(const uint8_t *bytes, size_t count, struct tn__roster *roster)
{
    if (count < SECOND_FIXED_BYTES) {
        return 0;
    }
    roster->held = tn__get_u32(bytes);
    roster->wanted = tn__get_u32(bytes + 4);
    roster->pinned = tn__get_u32(bytes + 8);
    const uint8_t *at = bytes + SECOND_FIXED_BYTES;
    for (uint32_t i = 0; i < roster->count && at != NULL; i++) {
        at = text_read(at, bytes + count, roster->client_urls[i], TN_CLIENT_URL_BYTES_MAX);
    }
    return at != NULL && second_part_valid(roster) ? (uint32_t)(at - bytes) : 0;
}

uint32_t tn__roster_read_third(const uint8_t *bytes, size_t count, struct tn__roster *roster)
{
    if (count < TN_ROSTER_THIRD_BYTES) {
        return 0;
    }
    roster->witnesses = tn__get_u16(bytes);
    roster->has_accepted_loss = tn__get_u16(bytes + 2);
    roster->placed = tn__get_u32(bytes + 4);
    return third_part_valid(roster) ? TN_ROSTER_THIRD_BYTES : 0;
}

uint32_t tn__roster_read(const uint8_t *bytes, size_t count, struct tn__roster *roster)
{
    uint32_t first = tn__roster_read_first(bytes, count, roster);
    if (first == 0 || first == count) {
        return first;
    }
    uint32_t second = tn__roster_read_second(bytes + first, count - first, roster);
    uint32_t length = first + second;
    if (second == 0 || length == count) {
        return second != 0 && has_second_part(roster) ? length : 0;
    }
    uint32_t third = tn__roster_read_third(bytes + length, count - length, roster);
    return third != 0 && has_third_part(roster) ? length + third : 0;
}
