/* Runs a fuzz target without a fuzzer: each file of its corpus as it is, then changed at random.
 * The changes are the same in every run. A target that finds a fault ends the program.
 *
 *   NAME_fuzz COUNT FILE...      COUNT: changed inputs */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/random.h"

#define INPUT_BYTES_MAX 70000
#define FILES_MAX 64
#define CHANGES_MAX 8

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct input {
    uint8_t *bytes;
    size_t length;
};

static struct input inputs[FILES_MAX];

static struct input read_file(const char *path)
{
    struct input input = {.bytes = malloc(INPUT_BYTES_MAX)};
    FILE *file = fopen(path, "rb");
    tn_assert(input.bytes != NULL && file != NULL);
    input.length = fread(input.bytes, 1, INPUT_BYTES_MAX, file);
    fclose(file);
    return input;
}

/* Change one place: a bit, a byte, a number at the edge of its range, the end, or a piece that
 * comes from another input. */
static void change(struct input *input, const struct input *other, uint64_t *random)
{
    static const uint8_t edges[] = {0x00, 0x01, 0x7f, 0x80, 0xff};
    size_t at = (size_t)tn__random_below(random, input->length);
    size_t length = 1 + (size_t)tn__random_below(random, 16);
    switch (tn__random_below(random, 5)) {
    case 0:
        input->bytes[at] ^= (uint8_t)(1U << tn__random_below(random, 8));
        break;
    case 1:
        input->bytes[at] = (uint8_t)tn__random_next(random);
        break;
    case 2:
        length = length < input->length - at ? length : input->length - at;
        memset(input->bytes + at, edges[tn__random_below(random, sizeof(edges))], length);
        break;
    case 3:
        input->length = at + 1;
        break;
    default:
        length = (size_t)tn__random_below(random, other->length);
        length = length < INPUT_BYTES_MAX - at ? length : INPUT_BYTES_MAX - at;
        memcpy(input->bytes + at, other->bytes + other->length - length, length);
        input->length = input->length > at + length ? input->length : at + length;
        break;
    }
}

/* A copy of just these bytes, so that a sanitizer sees a read past them. */
static void run(const struct input *input)
{
    uint8_t *copy = malloc(input->length + 1);
    tn_assert(copy != NULL);
    memcpy(copy + 1, input->bytes, input->length);
    LLVMFuzzerTestOneInput(copy + 1, input->length);
    free(copy);
}

int main(int argc, char **argv)
{
    uint32_t files = (uint32_t)argc - 2;
    if (argc < 3 || files > FILES_MAX) {
        fprintf(stderr, "usage: %s COUNT FILE...\n", argv[0]);
        return 2;
    }
    for (uint32_t i = 0; i < files; i++) {
        inputs[i] = read_file(argv[i + 2]);
        run(&inputs[i]);
    }
    struct input changed = {.bytes = malloc(INPUT_BYTES_MAX)};
    tn_assert(changed.bytes != NULL);
    uint64_t random = 1;
    unsigned long count = strtoul(argv[1], NULL, 10);
    for (unsigned long i = 0; i < count; i++) {
        const struct input *from = &inputs[i % files];
        changed.length = from->length;
        memcpy(changed.bytes, from->bytes, from->length);
        uint64_t changes = 1 + tn__random_below(&random, CHANGES_MAX);
        for (uint64_t j = 0; j < changes && changed.length > 0; j++) {
            change(&changed, &inputs[tn__random_below(&random, files)], &random);
        }
        run(&changed);
    }
    free(changed.bytes);
    for (uint32_t i = 0; i < files; i++) {
        free(inputs[i].bytes);
    }
    return 0;
}
