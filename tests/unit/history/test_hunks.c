/* The hunks of unified diffs: their form, and that they are correct and shortest. */
#include <stdlib.h>

#include "cluster/command/history/hunks.h"
#include "proto/base/check.h"
#include "proto/base/rand.h"
#include "tests/test.h"

#define LINES_MAX 40
#define NO_NEWLINE "\\ No newline at end of file\n"

static void expect(const char *before, const char *after, const char *hunks)
{
    struct buf found = {0};
    hunks_append(bytes_of_text(before), bytes_of_text(after), &found);
    buf_append_u8(&found, 0);
    assert_string_equal((const char *)found.data, hunks);
    buf_release(&found);
}

static void hunks_have_the_form_of_diff(void **state)
{
    (void)state;
    expect("", "", "");
    expect("a\n", "a\n", "");
    expect("", "a\n", "@@ -0,0 +1 @@\n+a\n");
    expect("a\nb", "", "@@ -1,2 +0,0 @@\n-a\n-b\n" NO_NEWLINE);
    expect("a", "a\n", "@@ -1 +1 @@\n-a\n" NO_NEWLINE "+a\n");
    expect("a\nz", "b\nz", "@@ -1,2 +1,2 @@\n-a\n+b\n z\n" NO_NEWLINE);
    expect("a\r\n", "a\n", "@@ -1 +1 @@\n-a\r\n+a\n");
}

static void changes_share_a_hunk_if_their_contexts_touch(void **state)
{
    (void)state;
    expect("a\n1\n2\n3\n4\n5\n6\nb\n", "1\n2\n3\n4\n5\n6\n",
           "@@ -1,8 +1,6 @@\n-a\n 1\n 2\n 3\n 4\n 5\n 6\n-b\n");
    expect("a\n1\n2\n3\n4\n5\n6\n7\nb\n", "1\n2\n3\n4\n5\n6\n7\n",
           "@@ -1,4 +1,3 @@\n-a\n 1\n 2\n 3\n@@ -6,4 +5,3 @@\n 5\n 6\n 7\n-b\n");
}

static void blocks_stay_together(void **state)
{
    (void)state;
    /* The new section could also begin with the brace of the old one. */
    expect("a {\n}\nx\n", "a {\n}\nb {\n}\ny\n", "@@ -1,3 +1,5 @@\n a {\n }\n-x\n+b {\n+}\n+y\n");
    /* Either of the empty lines could be the removed one. */
    expect("\n\nend\n", "new\n\nend\n", "@@ -1,3 +1,3 @@\n-\n+new\n \n end\n");
}

/* Each line of the following texts has two letters, which encode a number, and a newline. */
#define LINE_SIZE ((size_t)3)

static void append_line(uint64_t number, struct buf *ret)
{
    buf_append(ret, bytes_of((uint8_t[]){'0' + number % 128, '0' + number / 128, '\n'}, LINE_SIZE));
}

/* Checks that the hunks turn before into after. Returns how many lines they remove and add. */
static size_t count_edits(struct bytes before, struct bytes after)
{
    struct buf hunks = {0}, made = {0};
    size_t used = 0, count = 0;
    hunks_append(before, after, &hunks);
    buf_append_u8(&hunks, 0);
    for (const char *line = (const char *)hunks.data; *line; line = strchr(line, '\n') + 1) {
        if (*line == '@') {
            size_t first = strtoul(line + strlen("@@ -"), NULL, 10);
            for (; used + LINE_SIZE < first * LINE_SIZE; used += LINE_SIZE)
                buf_append(&made, bytes_of(before.data + used, LINE_SIZE));
            continue;
        }
        if (*line != '+') {
            assert_true(bytes_starts_with(bytes_skip(before, used), bytes_of(line + 1, LINE_SIZE)));
            used += LINE_SIZE;
        }
        if (*line != '-')
            buf_append(&made, bytes_of(line + 1, LINE_SIZE));
        count += *line != ' ';
    }
    buf_append(&made, bytes_skip(before, used));
    assert_true(bytes_equal(buf_bytes(&made), after));
    buf_release(&hunks);
    buf_release(&made);
    return count;
}

static size_t fewest_edits(struct bytes before, struct bytes after)
{
    size_t edits[LINES_MAX + 1][LINES_MAX + 1];
    size_t width = before.size / LINE_SIZE, height = after.size / LINE_SIZE;
    for (size_t x = 0; x <= width; x++) {
        for (size_t y = 0; y <= height; y++) {
            if (!x || !y)
                edits[x][y] = x + y;
            else if (before.data[(x - 1) * LINE_SIZE] == after.data[(y - 1) * LINE_SIZE])
                edits[x][y] = edits[x - 1][y - 1];
            else
                edits[x][y] =
                    1 + (edits[x - 1][y] < edits[x][y - 1] ? edits[x - 1][y] : edits[x][y - 1]);
        }
    }
    return edits[width][height];
}

static void draw_text(struct rand *rand, uint64_t count, uint64_t kinds, struct buf *ret)
{
    buf_clear(ret);
    while (count--)
        append_line(rand_below(rand, kinds), ret);
}

static void random_edits_are_the_shortest(void **state)
{
    struct buf before = {0}, after = {0};
    struct rand rand;
    (void)state;
    rand_init(&rand, 1);
    for (unsigned i = 0; i < test_repetitions(20000, 1000000); i++) {
        uint64_t kinds = 1 + rand_below(&rand, 12);
        draw_text(&rand, rand_below(&rand, LINES_MAX + 1), kinds, &before);
        draw_text(&rand, rand_below(&rand, LINES_MAX + 1), kinds, &after);
        assert_int_equal(count_edits(buf_bytes(&before), buf_bytes(&after)),
                         fewest_edits(buf_bytes(&before), buf_bytes(&after)));
    }
    buf_release(&before);
    buf_release(&after);
}

/* These need more edits than the search tries. */
static void unrelated_texts_get_correct_hunks(void **state)
{
    static const uint64_t counts[][2] = {{9000, 9000}, {20000, 500}, {500, 20000}};
    struct buf before = {0}, after = {0};
    struct rand rand;
    (void)state;
    rand_init(&rand, 2);
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++) {
        draw_text(&rand, counts[i][0], 200, &before);
        draw_text(&rand, counts[i][1], 200, &after);
        assert_in_range(count_edits(buf_bytes(&before), buf_bytes(&after)), 8193,
                        counts[i][0] + counts[i][1] - 100);
    }
    buf_release(&before);
    buf_release(&after);
}

static void a_moved_section_is_shown_alone(void **state)
{
    enum { COUNT = 12000, MOVED = 2000 };
    struct buf before = {0}, after = {0};
    (void)state;
    for (uint64_t i = 0; i < COUNT; i++) {
        append_line(i, &before);
        append_line((i + MOVED) % COUNT, &after);
    }
    assert_int_equal(count_edits(buf_bytes(&before), buf_bytes(&after)), 2 * MOVED);
    buf_release(&before);
    buf_release(&after);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hunks_have_the_form_of_diff),
        cmocka_unit_test(changes_share_a_hunk_if_their_contexts_touch),
        cmocka_unit_test(blocks_stay_together),
        cmocka_unit_test(random_edits_are_the_shortest),
        cmocka_unit_test(unrelated_texts_get_correct_hunks),
        cmocka_unit_test(a_moved_section_is_shown_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
