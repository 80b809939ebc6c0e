/* Base64 in both alphabets, and which spellings the decoders accept (proto/base/base64.h). */
#include "proto/base/base64.h"
#include "proto/base/check.h"
#include "tests/test.h"

static void assert_takes(struct buf *buf, const char *text)
{
    assert_true(bytes_equal(buf_bytes(buf), bytes_of_text(text)));
    buf_release(buf);
}

static void both_alphabets_round_trip(void **state)
{
    static const char *const rows[][3] = {
        {"", "", ""},
        {"f", "Zg==", "Zg"},
        {"fo", "Zm8=", "Zm8"},
        {"foo", "Zm9v", "Zm9v"},
        {"\xfb\xff", "+/8=", "-_8"},
    };
    struct buf buf = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        base64_encode(bytes_of_text(rows[i][0]), &buf);
        assert_takes(&buf, rows[i][1]);
        base64_encode_url(bytes_of_text(rows[i][0]), &buf);
        assert_takes(&buf, rows[i][2]);
        assert_true(base64_decode(bytes_of_text(rows[i][1]), &buf));
        assert_takes(&buf, rows[i][0]);
        assert_true(base64_decode(bytes_of_text(rows[i][2]), &buf));
        assert_takes(&buf, rows[i][0]);
        assert_true(base64_decode_url(bytes_of_text(rows[i][2]), &buf));
        assert_takes(&buf, rows[i][0]);
    }
}

static void line_breaks_are_skipped(void **state)
{
    static const char *const wrapped[] = {"Zm9v\nZg==\n", "Zm9v\r\nZg==\r\n",
                                          "\nZ\nm9vZg\n=\n=", "Zm9vZg\n"};
    struct buf buf = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(wrapped); i++) {
        assert_true(base64_decode(bytes_of_text(wrapped[i]), &buf));
        assert_takes(&buf, "foof");
    }
    assert_false(base64_decode(bytes_of_text("Zg==\nZg=="), &buf));
    assert_false(base64_decode(bytes_of_text("Zm9v Zg=="), &buf));
    assert_false(base64_decode(bytes_of_text("Z\n"), &buf));
    buf_release(&buf);
}

static void a_token_has_one_spelling(void **state)
{
    static const char *const others[] = {"Zg==", "Z", "Zh", "+/8", "Z g", "Zg\n"};
    struct buf buf = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(others); i++)
        assert_false(base64_decode_url(bytes_of_text(others[i]), &buf));
    assert_false(base64_decode(bytes_of_text("Z"), &buf));
    assert_false(base64_decode(bytes_of_text("Z=g"), &buf));
    buf_release(&buf);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_alphabets_round_trip),
        cmocka_unit_test(line_breaks_are_skipped),
        cmocka_unit_test(a_token_has_one_spelling),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
