/* Suggestions for mistyped words: see flags_guess.h. */
#include "node/flags/flags_guess.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define WORD_BYTES_MAX 63U
#define DISSIMILAR (WORD_BYTES_MAX + 1)
#define FAR UINT32_MAX

struct nearest {
    const char *name; /* the most similar name so far; NULL: none yet */
    uint32_t distance;
};

static uint32_t least(uint32_t one, uint32_t other)
{
    return one < other ? one : other;
}

/* The edit distance: insertions, deletions, substitutions and swaps of adjacent characters. */
static uint32_t count_edits(const char *word, size_t word_bytes, const char *name,
                            size_t name_bytes)
{
    /*
     * edits[i][j] is the edit distance between the first i bytes of `word` and j bytes of `name`.
     */
    uint8_t edits[WORD_BYTES_MAX + 1][WORD_BYTES_MAX + 1];
    for (size_t i = 0; i <= word_bytes; i++) {
        for (size_t j = 0; j <= name_bytes; j++) {
            uint32_t count = (uint32_t)(i + j);
            if (i > 0 && j > 0) {
                count = least(edits[i - 1][j], edits[i][j - 1]) + 1;
                count = least(count, edits[i - 1][j - 1] + (word[i - 1] != name[j - 1] ? 1U : 0U));
            }
            if (i > 1 && j > 1 && word[i - 1] == name[j - 2] && word[i - 2] == name[j - 1]) {
                count = least(count, edits[i - 2][j - 2] + 1U);
            }
            edits[i][j] = (uint8_t)count;
        }
    }
    return edits[word_bytes][name_bytes];
}

/*
 * The edit distance, plus DISSIMILAR if the two are not similar. Similar means within one edit (two
 * for a word of over 4 bytes), or that one is a prefix of the other.
 */
static uint32_t rank_name(const char *word, const char *name)
{
    size_t word_bytes = strlen(word);
    size_t name_bytes = strlen(name);
    size_t shorter = word_bytes < name_bytes ? word_bytes : name_bytes;
    if (word_bytes > WORD_BYTES_MAX || name_bytes > WORD_BYTES_MAX) {
        return FAR;
    }
    uint32_t distance = count_edits(word, word_bytes, name, name_bytes);
    bool is_near = distance <= (word_bytes > 4 ? 2U : 1U) ||
                   (shorter >= 3 && memcmp(word, name, shorter) == 0);
    return is_near ? distance : distance + DISSIMILAR;
}

/* Store `name` in `nearest` if it is similar to `word`, and the most similar one so far. */
static void consider(struct nearest *nearest, const char *word, const char *name)
{
    uint32_t rank = rank_name(word, name);
    if (rank > 0 && rank < DISSIMILAR && rank < nearest->distance) {
        *nearest = (struct nearest){name, rank};
    }
}

static struct tn__flags_guess guess_of(const struct nearest *nearest, const char *dashes)
{
    struct tn__flags_guess guess = {""};
    if (nearest->name != NULL) {
        snprintf(guess.text, sizeof(guess.text), ". Did you mean %s%s?", dashes, nearest->name);
    }
    return guess;
}

struct tn__flags_guess tn__flags_guess_command(const struct tn__flags_program *program,
                                               const char *word)
{
    struct nearest nearest = {.distance = FAR};
    for (size_t i = 0; i < program->commands_count; i++) {
        consider(&nearest, word, program->commands[i].name);
    }
    return guess_of(&nearest, "");
}

struct tn__flags_guess tn__flags_guess_option(const struct tn__flags_program *program,
                                              const struct tn__flags_command *command,
                                              const char *word)
{
    struct nearest nearest = {.distance = FAR};
    for (size_t i = 0; i < program->options_count; i++) {
        const struct tn__flag *option = &program->options[i];
        bool is_known = command == NULL || option->commands == 0 ||
                        (option->commands >> (command - program->commands) & 1U) != 0;
        if (is_known && !option->refused && !option->hidden) {
            consider(&nearest, word, option->name);
        }
    }
    return guess_of(&nearest, "--");
}

const struct tn__flag *tn__flags_nearest_option(const struct tn__flags_program *program,
                                                const char *variable, bool must_be_similar)
{
    char word[WORD_BYTES_MAX + 1] = "";
    for (size_t i = 0; i < WORD_BYTES_MAX && variable[i] != '\0'; i++) {
        word[i] = (char)(variable[i] == '_' ? '-' : tolower((unsigned char)variable[i]));
    }
    const struct tn__flag *nearest = NULL;
    uint32_t best = must_be_similar ? DISSIMILAR : FAR;
    for (size_t i = 0; i < program->options_count; i++) {
        uint32_t rank = rank_name(word, program->options[i].name);
        /* A missing end is likelier than a surplus one: CLUSTER_KEY means CLUSTER_KEY_FILE. */
        if (rank < DISSIMILAR && strncmp(program->options[i].name, word, strlen(word)) == 0) {
            rank = (rank + 1) / 2;
        }
        if (rank < best && !program->options[i].refused) {
            nearest = &program->options[i];
            best = rank;
        }
    }
    return nearest;
}
