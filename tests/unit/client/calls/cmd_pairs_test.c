/* The reader of a range's JSON answer, and the lines that `tenure get --prefix` prints from it. */
#define _GNU_SOURCE
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "client/calls/pairs.h"
#include "cmd/common/cmd_print.h"

#define HEADER "{\"header\":{\"revision\":\"9\"}"

/* `lines`: "key=value;" for each pair. NULL: the answer is left to jansson. */
static void expect(const char *answer, const char *lines)
{
    char *printed = NULL;
    size_t length = 0;
    struct tn__pairs pairs = {0};
    struct tn__span key;
    struct tn__span value;
    char *body = strdup(answer);
    FILE *out = open_memstream(&printed, &length);
    assert_int_equal(tn__pairs_begin(&pairs, body, strlen(body)), lines != NULL);
    while (lines != NULL && tn__pairs_next(&pairs, &key, &value)) {
        tn__cmd_write_visible(out, key.at, key.count);
        fputc('=', out);
        tn__cmd_write_visible(out, value.at, value.count);
        fputc(';', out);
    }
    assert_int_equal(fclose(out), 0);
    assert_string_equal(printed, lines != NULL ? lines : "");
    free(printed);
    free(body);
}

static void pairs_are_decoded_in_their_order(void **state)
{
    (void)state;
    expect(HEADER "}\n", "");
    expect(HEADER ",\"kvs\":[{\"key\":\"YQ==\",\"version\":\"1\",\"value\":\"b25l\"},"
                  "{\"key\":\"Yg==\"}, {\"value\": \"dHdv\", \"key\": \"Yw==\"}],\"count\":\"3\"}",
           "a=one;b=;c=two;");
}

static void other_fields_are_no_pairs(void **state)
{
    (void)state;
    expect(HEADER ",\"other\":[{\"key\":\"eA==\"}],\"kvs\":[{\"key\":\"YQ==\",\"note\":\"value\","
                  "\"inner\":{\"value\":\"eA==\"},\"text\":\"}]\"}],\"last\":[{\"key\":\"eA==\"}]}",
           "a=;");
    expect(HEADER ",\"kvs\":[{\"a\":\"key\",\"eA==\":1,\"b\":\"value\",\"eA==\":1}]}", "=;");
    expect(HEADER ",\"kvz\":[{}],\"kvs\":[{\"kez\":\"eA==\",\"lease\":\"eA==\"}]}", "=;");
    expect(HEADER ",\"kvs\":[{\"keys\":\"eA==\",\"val\":\"eA==\",\"key\":\"eHh4!\"}]}", "=;");
}

static void answers_of_another_form_are_left_to_jansson(void **state)
{
    (void)state;
    expect("", NULL);
    expect("<html>}", NULL);
    expect("{\"header\":{}", "");
    expect("{\"kvs\":[{\"key\":\"YQ==\"}],\"header\":{}}", NULL);
    expect(HEADER ",\"kvs\":[{\"key\":\"Pz8\\/\"}]}", NULL);
    expect(HEADER ",\"kvs\":[{\"key\":\"YQ", NULL);
}

static void bytes_that_command_a_terminal_are_shown_by_number(void **state)
{
    (void)state;
    /* 40 letters, a zero, a line end, a u with dots, DEL, and the first byte of a character */
    expect(HEADER ",\"kvs\":[{\"key\":"
                  "\"eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eAAKw7x/ww==\"}]}",
           "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx<U+0000><U+000A>\xc3\xbc<U+007F><C3>=;");
    /* a line end within the first 32 bytes */
    expect(HEADER ",\"kvs\":[{\"key\":\"eHgKeHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4\"}]}",
           "xx<U+000A>xxxxxxxxxxxxxxxxxxxxxxxxxxxxxx=;");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pairs_are_decoded_in_their_order),
        cmocka_unit_test(other_fields_are_no_pairs),
        cmocka_unit_test(answers_of_another_form_are_left_to_jansson),
        cmocka_unit_test(bytes_that_command_a_terminal_are_shown_by_number),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
