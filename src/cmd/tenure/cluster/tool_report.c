/* `tenure du`, and the tables of `tenure top`: see tool_report.h. */
#define _GNU_SOURCE
#include "cmd/tenure/cluster/tool_report.h"

#include <stdlib.h>
#include <string.h>

#include "cmd/common/cmd_progress.h"
#include "cmd/common/cmd_table.h"
#include "cmd/tenure/calls/tool_store.h"
#include "server/etcd/types.h"

#define ONCE_ROWS 10U
#define TOP_ENTRIES 50
#define TOP_LIMITS 3U /* rows in a table of limits */

static const char *const measures[] = {"requests", "received_bytes", "sent_bytes", "events"};
#define MEASURES_COUNT (sizeof(measures) / sizeof(measures[0]))

/* ---- JSON ------------------------------------------------------------------------------------ */

static json_t *visible_text(const json_t *object, const char *name)
{
    struct tn__json_bytes bytes = tn__json_decode(object, name);
    char *text = NULL;
    size_t length = 0;
    FILE *out = open_memstream(&text, &length);
    if (out != NULL) {
        tn__cmd_write_visible(out, (const uint8_t *)bytes.at, bytes.count);
    }
    json_t *shown = out != NULL && fclose(out) == 0 ? json_stringn(text, length) : NULL;
    free(text);
    free(bytes.at);
    return shown;
}

static json_t *plain_message(const struct tn__etcd_type *type, const json_t *message);

static json_t *plain_list(const struct tn__etcd_field *field, const json_t *list)
{
    json_t *plain = json_array();
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *item = json_array_get(list, i);
        json_array_append_new(plain, field->kind == TN_ETCD_MESSAGE
                                         ? plain_message(field->type, item)
                                         : json_incref(item));
    }
    return plain;
}

static json_t *plain_message(const struct tn__etcd_type *type, const json_t *message)
{
    json_t *plain = json_object();
    for (uint32_t i = 0; i < type->fields_count; i++) {
        const struct tn__etcd_field *field = &type->fields[i];
        const json_t *value = json_object_get(message, field->name);
        const char *text = json_is_string(value) ? json_string_value(value) : "";
        char name[64];
        if (field->repeated) {
            json_object_set_new(plain, field->name, plain_list(field, value));
        } else if (field->kind == TN_ETCD_BYTES) {
            snprintf(name, sizeof(name), "%s_base64", field->name);
            json_object_set_new(plain, field->name, visible_text(message, field->name));
            json_object_set_new(plain, name, json_string(text));
        } else if (field->kind != TN_ETCD_MESSAGE) {
            json_object_set_new(plain, field->name,
                                field->kind == TN_ETCD_TEXT   ? json_string(text)
                                : field->kind == TN_ETCD_BOOL ? json_boolean(json_is_true(value))
                                : json_is_integer(value) ? json_deep_copy(value)
                                                         : json_integer(strtoll(text, NULL, 10)));
        } else if (value != NULL && field->type != &tn__etcd_header_type) {
            json_object_set_new(plain, field->name, plain_message(field->type, value));
        }
    }
    return plain;
}

json_t *tn__tool_report_plain(const struct tn__etcd_type *type, json_t *answer)
{
    json_t *plain = plain_message(type, answer);
    json_decref(answer);
    return plain;
}

json_t *tn__tool_report_sizes(json_t *answer)
{
    json_t *plain = tn__tool_report_plain(&tn__etcd_sizes_response_type, answer);
    json_object_del(plain, "next");
    json_object_del(plain, "next_base64");
    return plain;
}

json_t *tn__tool_report_activity(json_t *answer)
{
    return tn__tool_report_plain(&tn__etcd_activity_response_type, answer);
}

/* ---- Cells ----------------------------------------------------------------------------------- */

static long long number_of(const json_t *object, const char *name)
{
    return tn__json_number(object, name, 0);
}

const char *tn__tool_report_bytes(long long bytes, char text[TN_REPORT_BYTES_TEXT])
{
    if (bytes < 1024) {
        snprintf(text, TN_REPORT_BYTES_TEXT, "%lld B", bytes);
    } else {
        tn__progress_bytes(text, TN_REPORT_BYTES_TEXT, (uint64_t)bytes);
    }
    return text;
}

static void add_bytes(struct tn__table *table, long long bytes)
{
    char text[32];
    tn__table_add(table, "%s", tn__tool_report_bytes(bytes, text));
}

static void add_client(struct tn__table *table, const json_t *client)
{
    const char *user = tn__json_text(client, "user", "");
    const char *certificate = tn__json_text(client, "certificate", "");
    tn__table_add(table, "%s%s%s", user, *user != '\0' ? "@" : "",
                  tn__json_text(client, "address", "-"));
    if (*certificate != '\0' && strcmp(certificate, user) != 0) {
        tn__table_append(table, " (%s)", certificate);
    }
}

/* Return the index of the highest rank, and set that rank to 0. -1: all ranks are 0. */
static int take_highest(double *ranks, size_t count)
{
    int best = -1;
    for (size_t i = 0; i < count; i++) {
        best = ranks[i] > 0 && (best < 0 || ranks[i] > ranks[best]) ? (int)i : best;
    }
    if (best >= 0) {
        ranks[best] = 0;
    }
    return best;
}

#define RANKS_MAX 256U

static size_t ranked_count(const json_t *list)
{
    return json_array_size(list) < RANKS_MAX ? json_array_size(list) : RANKS_MAX;
}

/* ---- Sizes ----------------------------------------------------------------------------------- */

static void add_size(struct tn__table *table, const json_t *size, const json_t *total)
{
    long long all = number_of(total, "total_bytes");
    add_bytes(table, number_of(size, "total_bytes"));
    tn__table_add(table, "%.0f%%",
                  all > 0 ? 100.0 * (double)number_of(size, "total_bytes") / (double)all : 0.0);
    tn__table_add(table, "%lld", number_of(size, "keys"));
    add_bytes(table, number_of(size, "bytes"));
    add_bytes(table, number_of(size, "history_bytes"));
}

#define SIZE_COLUMNS                                                                               \
    {"TOTAL", .is_number = true}, {"SHARE", .is_number = true}, {"KEYS", .is_number = true},       \
        {"CURRENT", .is_number = true, .is_optional = true},                                       \
    {                                                                                              \
        "HISTORY", .is_number = true                                                               \
    }

#define ONLY_EXAMPLES "No entry has 0.2% of the total. Larger ones than these may be left out."

/* The member finds each entry of that share (kv_browse.c). */
static bool has_only_examples(const json_t *sizes)
{
    const json_t *largest = json_array_get(json_object_get(sizes, "entries"), 0);
    return largest != NULL && 500 * number_of(largest, "total_bytes") <
                                  number_of(json_object_get(sizes, "total"), "total_bytes");
}

/* Add the entries of a folder, which begin at `at`, and then a row for the rest of it. Returns the
 * index after them. */
static size_t add_parts(struct tn__table *table, const json_t *sizes, const json_t *folder,
                        int depth, size_t at)
{
    static const char *const summed[] = {"keys", "bytes", "history_bytes", "total_bytes"};
    const json_t *total = json_object_get(sizes, "total");
    const json_t *entries = json_object_get(sizes, "entries");
    json_t *rest = json_deep_copy(folder);
    size_t first = at;
    while (at < json_array_size(entries) &&
           (number_of(json_array_get(entries, at), "depth") & 15) == depth) {
        const json_t *entry = json_array_get(entries, at);
        add_size(table, entry, total);
        tn__table_add(table, "%*s%s%s", 2 * depth + 2, "", tn__json_text(entry, "path", ""),
                      number_of(entry, "keys") == 0 ? " (deleted)" : "");
        for (size_t k = 0; k < sizeof(summed) / sizeof(summed[0]); k++) {
            json_object_set_new(
                rest, summed[k],
                json_integer(number_of(rest, summed[k]) - number_of(entry, summed[k])));
        }
        at = add_parts(table, sizes, entry, depth + 1, at + 1);
    }
    if (number_of(rest, "total_bytes") > 0 && (at > first || depth == 0)) {
        add_size(table, rest, total);
        tn__table_add(table, "%*s(other entries)", 2 * depth + 2, "");
    }
    json_decref(rest);
    return at;
}

static void print_tree(const json_t *sizes)
{
    static const struct tn__column columns[] = {SIZE_COLUMNS, {.title = "PATH"}, {0}};
    const json_t *total = json_object_get(sizes, "total");
    const char *prefix = tn__json_text(total, "path", "");
    struct tn__table table;
    tn__table_init(&table, columns);
    add_size(&table, total, total);
    tn__table_add(&table, "%s", *prefix != '\0' ? prefix : "(all keys)");
    (void)add_parts(&table, sizes, total, 0, 0);
    tn__table_print(&table);
    if (has_only_examples(sizes)) {
        puts(ONLY_EXAMPLES);
    }
    if (tn__json_flag(sizes, "is_partial")) {
        puts("Only keys that you may read are counted.");
    } else if (*prefix != '\0' && number_of(total, "total_bytes") == 0) {
        tn__cmd_print(stdout, "No key begins with %s\n", prefix);
    }
}

/* ---- Limits ---------------------------------------------------------------------------------- */

static void add_percent(struct tn__table *table, long long used, long long limit)
{
    tn__table_add(table, "%.0f%%", 100.0 * (double)used / (double)limit);
}

static void add_prefix_usage(struct tn__table *table, const json_t *usage)
{
    tn__table_add(table, "%s", tn__json_text(usage, "prefix", ""));
    add_bytes(table, number_of(usage, "bytes"));
    add_bytes(table, number_of(usage, "limit"));
    add_percent(table, number_of(usage, "bytes"), number_of(usage, "limit"));
}

static void add_lease_usage(struct tn__table *table, const json_t *usage)
{
    const char *user = tn__json_text(usage, "user", "");
    long long limit = number_of(usage, "limit");
    tn__table_add(table, "%s", *user != '\0' ? user : "(no user)");
    tn__table_add(table, "%lld", number_of(usage, "leases"));
    add_bytes(table, number_of(usage, "bytes"));
    if (limit > 0) {
        tn__table_add(table, "%lld%s", limit,
                      tn__json_flag(usage, "is_default") ? " (default)" : "");
        add_percent(table, number_of(usage, "leases"), limit);
    } else {
        tn__table_add(table, "-");
        tn__table_add(table, "-");
    }
}

static const struct limits_table {
    const char *list; /* its field in an answer */
    void (*add_row)(struct tn__table *table, const json_t *usage);
    struct tn__column columns[6];
} limits_tables[] = {
    {"quotas",
     add_prefix_usage,
     {{.title = "QUOTA BELOW"},
      {"TOTAL", .is_number = true},
      {"LIMIT", .is_number = true},
      {"USED", .is_number = true}}},
    {"leases",
     add_lease_usage,
     {{.title = "LEASES OF"},
      {"COUNT", .is_number = true},
      {"SIZE", .is_number = true, .is_optional = true},
      {"LIMIT", .is_number = true},
      {"USED", .is_number = true}}},
};

/* Write the tables that have rows, each after an empty line if it follows other text. For `top`,
 * they have only the first few rows with a limit. `out` NULL: write nothing. Returns the lines. */
static uint32_t write_limits(const json_t *answer, bool is_top, bool follows, uint32_t width,
                             FILE *out)
{
    uint32_t lines = 0;
    for (size_t t = 0; t < sizeof(limits_tables) / sizeof(limits_tables[0]); t++) {
        const json_t *list = json_object_get(answer, limits_tables[t].list);
        json_t *rows = json_array();
        for (size_t i = 0; i < json_array_size(list); i++) {
            json_t *usage = json_array_get(list, i);
            if (!is_top || (number_of(usage, "limit") > 0 && json_array_size(rows) < TOP_LIMITS)) {
                json_array_append(rows, usage);
            }
        }
        if (json_array_size(rows) > 0 && out != NULL) {
            struct tn__table table;
            tn__table_init(&table, limits_tables[t].columns);
            for (size_t i = 0; i < json_array_size(rows); i++) {
                limits_tables[t].add_row(&table, json_array_get(rows, i));
            }
            fputs(follows || lines > 0 ? "\n" : "", out);
            tn__table_write(&table, out, width);
        }
        lines += json_array_size(rows) > 0 ? 2 + (uint32_t)json_array_size(rows) : 0;
        json_decref(rows);
    }
    return lines;
}

uint32_t tn__tool_report_limit_lines(const json_t *sizes)
{
    return write_limits(sizes, true, true, 0, NULL);
}

bool tn__tool_report_print_limits(const json_t *answer, bool follows)
{
    uint32_t width;
    uint32_t height;
    (void)tn__terminal_size(&width, &height);
    return write_limits(answer, false, follows, width, stdout) > 0;
}

/* ---- du, and the sizes of top ---------------------------------------------------------------- */

int tn__tool_du(struct tn__tool *tool)
{
    const char *prefix = tool->options.arguments_count > 0 ? tool->options.arguments[0] : "";
    const char *delimiter = tn__flag_text(&tool->options, "delimiter");
    struct tn__call_answer answer;
    if (strlen(delimiter) != 1) {
        return tn__tool_fail(tool, TN_CMD_USAGE, "usage",
                             "--delimiter: give a single byte, such as / or :");
    }
    json_t *request =
        json_pack("{s:o, s:o, s:I, s:b}", "prefix", tn__json_encode(prefix, strlen(prefix)),
                  "delimiter", tn__json_encode(delimiter, 1), "limit",
                  (json_int_t)tn__flag_number(&tool->options, "limit"), "by_size", 1);
    int status = tn__tool_ask(tool, TN_REPORT_SIZES_PATH, request, &answer);
    if (status != TN_CMD_DONE) {
        return status;
    }
    json_t *sizes = tn__tool_report_sizes(answer.json);
    if (tool->json) {
        tn__tool_print(sizes);
    } else {
        print_tree(sizes);
        (void)tn__tool_report_print_limits(sizes, true);
        json_decref(sizes);
    }
    return TN_CMD_DONE;
}

/* A key below the top level, or the rest of a folder, is large from this part of the store on. */
#define LARGE_PART 20

/* The entry at `at` is followed by its parts. Do they tell all that is worth knowing? One must have
 * two thirds of it, and what the shown ones leave must not be large. */
static bool is_told_by_parts(const json_t *entries, const double ranks[RANKS_MAX], size_t at,
                             double large)
{
    json_int_t depth = number_of(json_array_get(entries, at), "depth");
    double rest = ranks[at];
    bool has_main_part = false;
    for (size_t i = at + 1; i < ranked_count(entries); i++) {
        json_int_t below = number_of(json_array_get(entries, i), "depth") - depth;
        if (below <= 0) {
            break;
        }
        rest -= below == 1 ? ranks[i] : 0;
        has_main_part = has_main_part || 3 * ranks[i] >= 2 * ranks[at];
    }
    return has_main_part && rest < large;
}

/* largestFolders() of the status page has the same rules. */
static void write_largest(const json_t *sizes, uint32_t rows_max, uint32_t width, FILE *out)
{
    const struct tn__column columns[] = {
        {.title = has_only_examples(sizes) ? "EXAMPLES, NONE IS LARGE" : "LARGEST FOLDERS"},
        SIZE_COLUMNS,
        {0}};
    const json_t *entries = json_object_get(sizes, "entries");
    const json_t *total = json_object_get(sizes, "total");
    double large = (double)number_of(total, "total_bytes") / LARGE_PART;
    double ranks[RANKS_MAX] = {0};
    for (size_t i = 0; i < ranked_count(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        double bytes = (double)number_of(entry, "total_bytes");
        bool is_inner_key = number_of(entry, "depth") > 0 && tn__json_flag(entry, "is_key");
        ranks[i] = !is_inner_key || bytes >= large ? bytes : 0;
    }
    for (size_t i = 0; i < ranked_count(entries); i++) {
        ranks[i] = is_told_by_parts(entries, ranks, i, large) ? 0 : ranks[i];
    }
    struct tn__table table;
    tn__table_init(&table, columns);
    tn__table_add(&table, "(all keys)");
    add_size(&table, total, total);
    for (int at; rows_max-- > 0 && (at = take_highest(ranks, ranked_count(entries))) >= 0;) {
        const json_t *entry = json_array_get(entries, (size_t)at);
        tn__table_add(&table, "%s", tn__json_text(entry, "path", ""));
        add_size(&table, entry, total);
    }
    tn__table_write(&table, out, width);
}

/* ---- Activity -------------------------------------------------------------------------------- */

/* A client or prefix ranks by its highest share of any measure. */
static void rank_talkers(const json_t *talkers, double ranks[RANKS_MAX])
{
    double sums[MEASURES_COUNT] = {0};
    for (size_t i = 0; i < ranked_count(talkers) * MEASURES_COUNT; i++) {
        const json_t *usage = json_object_get(json_array_get(talkers, i / MEASURES_COUNT), "usage");
        sums[i % MEASURES_COUNT] += (double)number_of(usage, measures[i % MEASURES_COUNT]);
    }
    for (size_t i = 0; i < ranked_count(talkers) * MEASURES_COUNT; i++) {
        const json_t *usage = json_object_get(json_array_get(talkers, i / MEASURES_COUNT), "usage");
        double own = (double)number_of(usage, measures[i % MEASURES_COUNT]);
        double share = own > 0 ? own / sums[i % MEASURES_COUNT] : 0;
        double *rank = &ranks[i / MEASURES_COUNT];
        *rank = share > *rank ? share : *rank;
    }
}

static void add_usage(struct tn__table *table, const json_t *talker)
{
    for (size_t i = 0; i < MEASURES_COUNT; i++) {
        long long count = number_of(json_object_get(talker, "usage"), measures[i]);
        long long error = number_of(json_object_get(talker, "error"), measures[i]);
        char more[32];
        bool is_bytes = strstr(measures[i], "bytes") != NULL;
        if (is_bytes) {
            add_bytes(table, count);
            (void)tn__tool_report_bytes(error, more);
        } else {
            tn__table_add(table, "%lld", count);
            snprintf(more, sizeof(more), "%lld", error);
        }
        if (error > 0) {
            tn__table_append(table, " (+%s)", more);
        }
    }
}

/* Were at least a third of the client's bytes for one prefix? */
static bool has_main_prefix(const json_t *talker)
{
    const json_t *usage = json_object_get(talker, "usage");
    return 3 * number_of(talker, "prefix_bytes") >
           number_of(usage, "received_bytes") + number_of(usage, "sent_bytes");
}

/* Returns true if a figure is approximate. */
static bool write_talkers(const json_t *talkers, const char *title, uint32_t rows_max,
                          uint32_t width, FILE *out)
{
    bool are_clients = json_object_get(json_array_get(talkers, 0), "client") != NULL;
    const struct tn__column columns[] = {{.title = title},
                                         {"REQUESTS", .is_number = true},
                                         {"RECEIVED", .is_number = true},
                                         {"SENT", .is_number = true},
                                         {"EVENTS", .is_number = true, .is_optional = true},
                                         {.title = are_clients ? "MAINLY AT" : NULL},
                                         {0}};
    double ranks[RANKS_MAX] = {0};
    bool is_approximate = false;
    struct tn__table table;
    rank_talkers(talkers, ranks);
    tn__table_init(&table, columns);
    for (int at; rows_max-- > 0 && (at = take_highest(ranks, ranked_count(talkers))) >= 0;) {
        const json_t *talker = json_array_get(talkers, (size_t)at);
        const char *prefix = tn__json_text(talker, "prefix", "");
        prefix = *prefix != '\0' ? prefix : "(all keys)";
        if (are_clients) {
            add_client(&table, json_object_get(talker, "client"));
            add_usage(&table, talker);
            tn__table_add(&table, "%s", has_main_prefix(talker) ? prefix : "-");
        } else {
            tn__table_add(&table, "%s", prefix);
            add_usage(&table, talker);
        }
        for (size_t i = 0; i < MEASURES_COUNT; i++) {
            is_approximate |= number_of(json_object_get(talker, "error"), measures[i]) > 0;
        }
    }
    fputc('\n', out);
    tn__table_write(&table, out, width);
    return is_approximate;
}

static void add_slow_request(struct tn__table *table, const json_t *slow)
{
    static const char *const phases[] = {"waiting", "disk", "network", "execution", "sending"};
    const char *key = tn__json_text(slow, "key", "");
    long long total = number_of(slow, "total_us");
    long long ago = number_of(slow, "ago_ms") / 1000;
    const char *longest = phases[0];
    long long longest_us = 0;
    for (size_t i = 0; i < sizeof(phases) / sizeof(phases[0]); i++) {
        char name[16];
        snprintf(name, sizeof(name), "%s_us", phases[i]);
        longest = number_of(slow, name) > longest_us ? phases[i] : longest;
        longest_us = number_of(slow, name) > longest_us ? number_of(slow, name) : longest_us;
    }
    tn__table_add(table, "%s%s%s%s", tn__json_text(slow, "method", "?"),
                  *tn__json_text(slow, "range_end", "") != '\0' ? " from "
                  : *key != '\0'                                ? " "
                                                                : "",
                  key, number_of(slow, "code") != 0 ? " (failed)" : "");
    add_client(table, json_object_get(slow, "client"));
    tn__table_add(table, "%lld ms", total / 1000);
    tn__table_add(table, "%s %lld%%", longest, total > 0 ? 100 * longest_us / total : 0);
    tn__table_add(table, "%lld %s", ago < 120 ? ago : ago / 60, ago < 120 ? "s" : "min");
    add_bytes(table, number_of(slow, "received_bytes") + number_of(slow, "sent_bytes"));
    if (number_of(slow, "count") > 0) {
        tn__table_add(table, "%lld", number_of(slow, "count"));
    } else {
        tn__table_add(table, "-");
    }
    tn__table_add(table, "%s", tn__json_text(slow, "member", "?"));
}

static void write_slow(const json_t *requests, uint32_t rows_max, uint32_t width, FILE *out)
{
    static const struct tn__column columns[] = {{.title = "SLOWEST, LAST HOUR"},
                                                {.title = "CLIENT"},
                                                {"TOOK", .is_number = true},
                                                {.title = "MOSTLY"},
                                                {"AGO", .is_number = true},
                                                {"SIZE", .is_number = true, .is_optional = true},
                                                {"TIMES", .is_number = true, .is_optional = true},
                                                {"MEMBER", .is_optional = true},
                                                {0}};
    if (json_array_size(requests) == 0) {
        fputs("\nNo request of the last hour took 100 ms or longer.\n", out);
        return;
    }
    struct tn__table table;
    tn__table_init(&table, columns);
    for (size_t i = 0; i < json_array_size(requests) && i < rows_max; i++) {
        add_slow_request(&table, json_array_get(requests, i));
    }
    fputc('\n', out);
    tn__table_write(&table, out, width);
}

void tn__tool_report_write(const json_t *sizes, const json_t *activity, uint32_t rows_max,
                           uint32_t width, FILE *out)
{
    const json_t *missing = json_object_get(activity, "missing");
    long long seconds = number_of(activity, "seconds");
    bool is_approximate = false;
    char span[32];
    char title[64];
    snprintf(span, sizeof(span), "%lld %s", seconds < 120 ? seconds : seconds / 60,
             seconds < 120 ? "S" : "MIN");
    write_largest(sizes, rows_max, width, out);
    (void)write_limits(sizes, true, true, width, out);
    if (!tn__json_flag(activity, "is_partial")) {
        snprintf(title, sizeof(title), "BUSIEST CLIENTS, LAST %s", span);
        is_approximate = write_talkers(json_object_get(activity, "clients"), title,
                                       rows_max < 3 ? 3 : rows_max, width, out);
    }
    snprintf(title, sizeof(title), "BUSIEST PREFIXES, LAST %s", span);
    is_approximate |=
        write_talkers(json_object_get(activity, "prefixes"), title, rows_max, width, out);
    write_slow(json_object_get(activity, "slow_requests"), rows_max, width, out);
    if (is_approximate) {
        fputs("(+N): the true figure may be up to N higher.\n", out);
    }
    if (tn__json_flag(activity, "is_partial")) {
        fputs("Only what concerns keys that you may read. Clients are shown to root.\n", out);
    }
    for (size_t i = 0; i < json_array_size(missing); i++) {
        const char *name = json_string_value(json_array_get(missing, i));
        tn__cmd_print(out, "The requests at member %s are missing: it has not reported.\n",
                      name != NULL ? name : "?");
    }
}

json_t *tn__tool_report_sizes_request(void)
{
    return json_pack("{s:i, s:b}", "limit", TOP_ENTRIES, "by_size", 1);
}

int tn__tool_report_once(struct tn__tool *tool)
{
    struct tn__call_answer answer;
    int status = tn__tool_login(tool, "user");
    if (status == TN_CMD_DONE) {
        status = tn__tool_ask(tool, TN_REPORT_SIZES_PATH, tn__tool_report_sizes_request(), &answer);
    }
    if (status != TN_CMD_DONE) {
        return status;
    }
    json_t *sizes = tn__tool_report_sizes(answer.json);
    status = tn__tool_ask(
        tool, TN_REPORT_ACTIVITY_PATH,
        json_pack("{s:I}", "minutes", (json_int_t)tn__flag_number(&tool->options, "minutes")),
        &answer);
    json_t *activity = status == TN_CMD_DONE ? tn__tool_report_activity(answer.json) : NULL;
    if (status == TN_CMD_DONE && tool->json) {
        tn__tool_print(json_pack("{s:O, s:O}", "sizes", sizes, "activity", activity));
    } else if (status == TN_CMD_DONE) {
        uint32_t width;
        uint32_t height;
        (void)tn__terminal_size(&width, &height);
        tn__tool_report_write(sizes, activity, ONCE_ROWS, width, stdout);
    }
    json_decref(sizes);
    json_decref(activity);
    return status;
}
