/* Gaps are the revisions in which a file is missing or incomplete because a program is replacing
 * it. These tests feed changes to cluster/fleet/gaps.h, which has to find them.
 *
 * They check the limit: the newest revision that lies in no gap, or NONE if nothing is held
 * back. Revisions count from 1 through all calls of play in a test. So in "=b -a ?a =a", the gap
 * of a begins at revision 2, and the limit is 1. */
#include "proto/base/check.h"
#include "cluster/fleet/gaps.h"
#include "proto/meta.h"
#include "tests/test.h"

#define NONE GAPS_NO_LIMIT

static struct gaps *gaps;
static kv_rev revision;
static int64_t now_ms;

/* At first, a to d have content, d is unfinished, and e is empty. */
static struct gaps_name look(void *context, struct bytes key)
{
    (void)context;
    uint8_t name = key.data[0];
    enum gaps_file file = name < 'e' ? GAPS_NONEMPTY : name == 'e' ? GAPS_EMPTY : GAPS_ABSENT;
    return (struct gaps_name){file, name == 'd'};
}

static int setup(void **state)
{
    (void)state;
    gaps = gaps_new(look, NULL);
    revision = now_ms = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    gaps_free(gaps);
    return 0;
}

static void take(struct feed_item item)
{
    gaps_take(gaps, &item, now_ms);
}

static void take_change(char verb, struct bytes key)
{
    struct buf record_key = {0}, record = {0};
    enum feed_kind kind = strchr("->", verb) ? FEED_DELETE : FEED_PUT;
    meta_key(&record_key, key);
    meta_encode(&(struct meta){.is_unfinished = strchr("?~", verb) != NULL}, &record);
    if (verb == '>')
        take((struct feed_item){.kind = FEED_RENAME, .key = key});
    if (verb != '@')
        take((struct feed_item){
            .kind = kind, .key = key, .value = key, .version = strchr("+?", verb) ? 1 : 2});
    take((struct feed_item){
        .kind = kind, .key = buf_bytes(&record_key), .value = buf_bytes(&record)});
    buf_release(&record_key);
    buf_release(&record);
}

static kv_rev limit_after(int64_t delay_ms)
{
    now_ms += delay_ms;
    return gaps_get_bounds(gaps, now_ms).limit;
}

/* Plays a revision for each word, and returns the limit. A change is a verb and a name:
 *   + create   ? create unfinished   = write   ~ write unfinished   @ attributes
 *   - remove   > rename away         A word that begins with ! is a publish. */
static kv_rev play(const char *script)
{
    for (const char *at = script; *at; at += *at == ' ') {
        take((struct feed_item){
            .kind = FEED_BEGIN, .point.revision = ++revision, .is_complete = *at == '!'});
        for (at += *at == '!'; *at && *at != ' '; at += 2)
            take_change(*at, bytes_of(at + 1, 1));
        take((struct feed_item){.kind = FEED_END});
    }
    return limit_after(0);
}

static void a_replacement_includes_its_attributes(void **state)
{
    (void)state;
    assert_int_equal(play("=b -a ?a =a"), 1);
    assert_int_equal(limit_after(GAP_ATTRIBUTES_MS - 1), 1);
    assert_int_equal(play("@a"), 1);
    assert_int_equal(gaps_get_bounds(gaps, now_ms).due_ms, GAP_ATTRIBUTES_MS);
    assert_int_equal(limit_after(1), NONE);
    assert_int_equal(gaps_get_bounds(gaps, now_ms).last_end, 5);
    assert_int_equal(play(">a+x"), 5); /* the name has kept its age */
    assert_int_equal(play("+a -x -a"), 8);
}

static void the_limit_lies_in_no_gap(void **state)
{
    (void)state;
    assert_int_equal(play("?x =x ?y ?z =y"), 2);
    assert_int_equal(play("@z ?w"), 6);
    assert_int_equal(play("-w"), NONE);
}

static void other_changes_do_not_wait(void **state)
{
    (void)state;
    assert_int_equal(play("-e +x -x ?y =y >y+a !-b -c-d"), NONE);
    /* Replacing a by a rename, as sed -i does, has kept the age of its name. So it does not
     * count as a temporary file, and its removal begins a gap. */
    assert_int_equal(play("-a"), 8);
    assert_int_equal(play("+p+q+a +z"), NONE);
    assert_int_equal(limit_after(GAP_YOUNG_MS), NONE);
    assert_int_equal(play("-z"), 11);
    take((struct feed_item){.kind = FEED_SEED});
    assert_int_equal(limit_after(0), NONE);
}

static void an_open_gap_is_forgotten_once(void **state)
{
    (void)state;
    assert_int_equal(play("-a ?x -b ?b"), 0);
    assert_int_equal(limit_after(GAP_MS - 1), 0);
    assert_int_equal(limit_after(1), 2);
    assert_int_equal(play("~b"), 2);
    assert_int_equal(limit_after(GAP_MAX_MS - GAP_MS), NONE);
    assert_int_equal(play("~b ~x"), NONE);
}

static void a_marked_rewrite_is_a_gap_and_a_running_log_is_none(void **state)
{
    (void)state;
    assert_int_equal(play("~d ~a =b"), 1);
    assert_int_equal(play("@a"), NONE);
    assert_int_equal(play("~a ~a"), 4);
    assert_int_equal(limit_after(GAP_MAX_MS - 1), 4);
    assert_int_equal(limit_after(1), NONE);
    assert_int_equal(play("~a"), NONE);
    assert_int_equal(play("-b +b ~b"), 7);
    assert_int_equal(limit_after(GAP_MS), 7);
}

static void overlapping_gaps_delay_for_a_bounded_time(void **state)
{
    (void)state;
    assert_int_equal(play("?x"), 0);
    while (now_ms < GAP_MAX_MS) {
        assert_int_equal(play("?y -x ?x -y"), 0);
        now_ms += GAP_MS / 2;
    }
    assert_int_equal(limit_after(0), 5);
}

#define WITH_GAPS(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_GAPS(a_replacement_includes_its_attributes),
        WITH_GAPS(the_limit_lies_in_no_gap),
        WITH_GAPS(other_changes_do_not_wait),
        WITH_GAPS(an_open_gap_is_forgotten_once),
        WITH_GAPS(a_marked_rewrite_is_a_gap_and_a_running_log_is_none),
        WITH_GAPS(overlapping_gaps_delay_for_a_bounded_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
