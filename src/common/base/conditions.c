/* See conditions.h. */
#include "common/base/conditions.h"

#include <tenure/node.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"

/* A longer reason is cut, so that one condition leaves room for the others. */
#define REASON_BYTES_MAX 2048U

static const struct tn__condition_row condition_rows[TN_CONDITIONS_END] = {
#define REPORTED_ROW(id, bit, ...) {.trouble = TN_TROUBLE_##id, __VA_ARGS__},
#define LOCAL_ROW(id, ...) {__VA_ARGS__},
    TN_CONDITION_TABLE(REPORTED_ROW, LOCAL_ROW)
#undef REPORTED_ROW
#undef LOCAL_ROW
};

const struct tn__condition_row *tn__condition_row(enum tn__condition condition)
{
    tn_assert(condition < TN_CONDITIONS_END);
    return &condition_rows[condition];
}

/* ---- Words ----------------------------------------------------------------------------------- */

/* Append `pattern` with its braces filled. `*used` counts the braces so far. */
static void fill_braces(const char *pattern, const struct tn__figures *figures, uint32_t *used,
                        struct tn__text *text)
{
    while (*pattern != '\0') {
        bool is_place = *pattern == '{';
        const char *figure = NULL;
        int length = 0;
        if (is_place) {
            tn_assert(*used < TN_FIGURES_MAX);
            figure = figures != NULL ? figures->of[*used] : NULL;
            *used += 1;
            pattern++;
        }
        while (pattern[length] != '\0' && pattern[length] != (is_place ? '}' : '{')) {
            length++;
        }
        if (figure != NULL) {
            tn__text_add(text, "%s", figure);
        } else {
            tn__text_add(text, "%.*s", length, pattern);
        }
        tn_assert(!is_place || pattern[length] == '}');
        pattern += length + (is_place ? 1 : 0);
    }
}

/* A remedy follows a colon. It is a sentence of its own if the message has a colon already. */
size_t tn__condition_describe(enum tn__condition condition, const struct tn__figures *figures,
                              struct tn__text *text)
{
    const struct tn__condition_row *row = tn__condition_row(condition);
    size_t start = text->length;
    uint32_t used = 0;
    tn_assert(row->message != NULL);
    fill_braces(row->message, figures, &used, text);
    if (row->remedy == NULL) {
        return text->length;
    }
    bool is_sentence = false;
    for (size_t i = start; i < text->length; i++) {
        is_sentence = is_sentence || text->bytes[i] == ':';
    }
    tn__text_add(text, "%s", is_sentence ? ". " : ": ");
    size_t remedy_at = text->length;
    fill_braces(row->remedy, figures, &used, text);
    char *first = &text->bytes[remedy_at];
    if (is_sentence && *first >= 'a' && *first <= 'z') {
        *first = (char)(*first - 'a' + 'A');
    }
    return remedy_at;
}

/* ---- Effects --------------------------------------------------------------------------------- */

const char *tn__verdict_name(enum tn__verdict verdict)
{
    return verdict == TN_VERDICT_OK ? "ok" : verdict == TN_VERDICT_WARNING ? "warning" : "failing";
}

enum tn__verdict tn__condition_verdict(enum tn__condition condition)
{
    if (tn__condition_fails(condition, TN_PROBE_READYZ | TN_PROBE_HEALTH, 0)) {
        return TN_VERDICT_FAILING;
    }
    return condition_rows[condition].is_normal ? TN_VERDICT_OK : TN_VERDICT_WARNING;
}

bool tn__condition_fails(enum tn__condition condition, uint32_t probes, uint32_t excluded)
{
    const struct tn__condition_row *row = tn__condition_row(condition);
    return (row->checks & excluded) == 0 && ((row->checks | row->fails) & probes & ~excluded) != 0;
}

const struct tn__condition_row *tn__troubles_worst(uint32_t conditions)
{
    tn_assert(conditions < TN_TROUBLES_END);
    for (uint32_t i = 0; i < TN_CONDITIONS_END && conditions != 0; i++) {
        if ((condition_rows[i].trouble & conditions) != 0) {
            return &condition_rows[i];
        }
    }
    return NULL;
}

uint32_t tn__troubles_effects(uint32_t conditions)
{
    uint32_t effects = 0;
    for (uint32_t i = 0; i < TN_CONDITIONS_END && conditions != 0; i++) {
        effects |= (condition_rows[i].trouble & conditions) != 0 ? condition_rows[i].effects : 0;
    }
    return effects;
}

uint32_t tn__conditions_with_effect(uint32_t effects)
{
    uint32_t conditions = 0;
    for (uint32_t i = 0; i < TN_CONDITIONS_END; i++) {
        conditions |= (condition_rows[i].effects & effects) != 0 ? condition_rows[i].trouble : 0;
    }
    return conditions;
}

/* ---- The conditions that hold ---------------------------------------------------------------- */

tn__condition_set tn__conditions_of_troubles(uint32_t troubles)
{
    tn__condition_set conditions = 0;
    for (enum tn__condition condition = 0; condition < TN_CONDITIONS_END; condition++) {
        const struct tn__condition_row *row = &condition_rows[condition];
        bool is_shown = (troubles & row->trouble) != 0 && row->message != NULL;
        conditions |= is_shown ? tn__condition_bit(condition) : 0;
    }
    return conditions;
}

enum tn__condition tn__conditions_first_failing(tn__condition_set conditions, uint32_t probes,
                                                uint32_t excluded)
{
    for (enum tn__condition condition = 0; condition < TN_CONDITIONS_END; condition++) {
        if ((conditions & tn__condition_bit(condition)) != 0 &&
            tn__condition_fails(condition, probes, excluded)) {
            return condition;
        }
    }
    return TN_CONDITIONS_END;
}

void tn__conditions_note(struct tn__health_status *conditions, enum tn__condition condition,
                         const struct tn__figures *figures)
{
    size_t room = sizeof(conditions->texts) - conditions->texts_length;
    struct tn__text text;
    conditions->reasons[condition] = tn__condition_row(condition)->name; /* if no room is left */
    conditions->remedies[condition] = NULL;
    if (room < 2) {
        return;
    }
    tn__text_init(&text, conditions->texts + conditions->texts_length,
                  (size_t)tn__smaller(room, REASON_BYTES_MAX));
    size_t remedy_at = tn__condition_describe(condition, figures, &text);
    conditions->reasons[condition] = text.bytes;
    conditions->remedies[condition] = remedy_at < text.length ? text.bytes + remedy_at : NULL;
    conditions->texts_length += text.length + 1;
}

tn__condition_set tn__conditions_noted(const struct tn__health_status *conditions)
{
    tn__condition_set noted = 0;
    for (enum tn__condition condition = 0; condition < TN_CONDITIONS_END; condition++) {
        noted |= conditions->reasons[condition] != NULL ? tn__condition_bit(condition) : 0;
    }
    return noted;
}

const char *tn__conditions_not_ready(const struct tn__health_status *conditions)
{
    enum tn__condition why = tn__why_not_ready(tn__conditions_noted(conditions));
    return why != TN_CONDITIONS_END ? conditions->reasons[why] : NULL;
}

enum tn__verdict tn__conditions_verdict(const struct tn__health_status *conditions)
{
    enum tn__verdict worst = TN_VERDICT_OK;
    for (enum tn__condition condition = 0; condition < TN_CONDITIONS_END; condition++) {
        if (conditions->reasons[condition] != NULL && tn__condition_verdict(condition) > worst) {
            worst = tn__condition_verdict(condition);
        }
    }
    return worst;
}
