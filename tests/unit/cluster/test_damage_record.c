/* The record in which a member lists the damage of its store (cluster/member/damage/record.h). */
#include "cluster/member/damage/record.h"
#include "tests/test.h"

static struct damaged_value value_of(uint8_t number)
{
    return (struct damaged_value){
        .row = {'v', [8] = number}, .is_old = number % 2, .size = 2000u + number, .crc = number};
}

static struct damage_record example(void)
{
    struct damage_record record = {
        .check = {CHECK_VALUES, {.done = 7, .last = 9}, {.next = {40, 2}, .last = 90}, 12345},
        .broad.has_tables = true,
        .broad_in_check.has_unlisted = true,
        .cause.text = "a block is damaged"};
    /* Adds the values 0 to 6 out of order. The record sorts them. */
    for (uint8_t i = 0; i < 7; i++) {
        struct damaged_value value = value_of(i * 3 % 7);
        damage_record_add(&record, &value);
    }
    return record;
}

static void values_are_found_and_pruned(void **state)
{
    struct damage_record record = example();
    struct damaged_value three = value_of(3), eight = value_of(8);
    (void)state;
    for (uint8_t i = 0; i < 7; i++)
        assert_int_equal(damage_record_values(&record)[i].crc, i);
    assert_null(damage_record_find(&record, damaged_value_row(&eight)));
    damage_record_find(&record, damaged_value_row(&three))->size = 0; /* marks it for pruning */
    assert_int_equal(damage_record_prune(&record), 1);
    assert_null(damage_record_find(&record, damaged_value_row(&three)));
    assert_int_equal(damage_record_count(&record), 6);
    damage_record_release(&record);
}

static void a_record_is_read_whole_or_not_at_all(void **state)
{
    struct damage_record record = example(), read = {0};
    struct buf encoded = {0};
    (void)state;
    damage_record_encode(&record, &encoded);
    for (size_t i = 0; i < encoded.size; i++) {
        assert_false(damage_record_decode(bytes_of(encoded.data, i), &read));
        encoded.data[i] ^= 4;
        assert_false(damage_record_decode(buf_bytes(&encoded), &read));
        encoded.data[i] ^= 4;
    }
    assert_true(damage_record_decode(buf_bytes(&encoded), &read));
    assert_true(read.check.phase == CHECK_VALUES && read.check.verified == 12345);
    assert_true(read.check.tables.done == 7 && read.check.tables.last == 9);
    assert_true(read.check.values.next.main == 40 && read.check.values.next.sub == 2);
    assert_int_equal(read.check.values.last, 90);
    assert_true(read.broad.has_tables && !read.broad.has_unlisted);
    assert_true(!read.broad_in_check.has_tables && read.broad_in_check.has_unlisted);
    assert_string_equal(read.cause.text, record.cause.text);
    assert_int_equal(damage_record_count(&read), 7);
    const struct damaged_value *last = &damage_record_values(&read)[5];
    assert_true(last->row[8] == 5 && last->is_old && last->size == 2005 && last->crc == 5);
    damage_record_release(&read);
    damage_record_release(&record);
    buf_release(&encoded);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_found_and_pruned),
        cmocka_unit_test(a_record_is_read_whole_or_not_at_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
