/* proto/json_text_jansson.c. Scripts may compare the bytes, so the spelling of escapes is fixed. */
#include "proto/json_text.h"

#include "tests/test.h"

static void expect(struct bytes text, const char *json, bool is_utf8)
{
    struct buf found = {0};
    assert_int_equal(json_text_append(text, &found), is_utf8);
    assert_bytes_equal(buf_bytes(&found), bytes_of_text(json));
    buf_release(&found);
}

static void test_each_byte(void **state)
{
    (void)state;
    for (int code = 0; code <= UINT8_MAX; code++) {
        uint8_t text[] = {'A', (uint8_t)code, 'F'};
        char json[16] = "\"A\\ufffdF\"";
        if (code < ' ')
            snprintf(json, sizeof(json), "\"A\\u%04xF\"", code);
        else if (code < 0x80)
            snprintf(json, sizeof(json), "\"A%s%cF\"", strchr("\"\\", code) ? "\\" : "", code);
        expect(bytes_of(text, sizeof(text)), json, code < 0x80);
    }
}

static void test_valid_text(void **state)
{
    (void)state;
    expect(BYTES_EMPTY, "\"\"", true);
    expect(BYTES_LITERAL("\\u001F\\n"), "\"\\\\u001F\\\\n\"", true);
    expect(BYTES_LITERAL("\xc2\x9b\u2028\uFFFD\U0010FFFF"), "\"\xc2\x9b\u2028\uFFFD\U0010FFFF\"",
           true);
}

static void test_invalid_text(void **state)
{
    (void)state;
    expect(BYTES_LITERAL("\xc0\xa2"), "\"\\ufffd\\ufffd\"", false);            /* overlong */
    expect(BYTES_LITERAL("\xed\xa0\x80"), "\"\\ufffd\\ufffd\\ufffd\"", false); /* surrogate */
    expect(BYTES_LITERAL("\xf4\x90\x80\x80"), "\"\\ufffd\\ufffd\\ufffd\\ufffd\"",
           false);                                                        /* too high */
    expect(BYTES_LITERAL("\xe2\x80\""), "\"\\ufffd\\ufffd\\\"\"", false); /* truncated */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_byte),
        cmocka_unit_test(test_valid_text),
        cmocka_unit_test(test_invalid_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
