/* The table that outlives a daemon (fs/restart/table.h): kills, damage, and its ids.
 *
 * Each commit is one step. What a step does to each of SLOTS records follows from its number,
 * and slot 0 is written in every step. So slot 0 tells which step was committed last, and the
 * expected content of all others can be computed from that. */
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/restart/table.h"
#include "fs/tree/ids.h"
#include "proto/base/hash.h"
#include "tests/test.h"

#define SLOTS 64
#define RECORD_MAX 3000

/* The records that a table has. Each begins with its slot and step. */
struct contents {
    uint64_t steps[SLOTS];  /* that wrote each record; 0: there is none */
    uint64_t places[SLOTS]; /* as table_put has returned them */
    bool has_wrong_record;  /* result: a slot was found twice, or with wrong bytes */
};

static uint64_t chance(uint64_t slot, uint64_t step)
{
    return hash_u64(step * SLOTS + slot);
}

static bool is_written(uint64_t slot, uint64_t step)
{
    return slot == 0 || chance(slot, step) % 8 < 2;
}

static bool is_removed(uint64_t slot, uint64_t step)
{
    return slot != 0 && chance(slot, step) % 8 == 2;
}

static struct bytes record_of(uint64_t slot, uint64_t step)
{
    static uint8_t record[RECORD_MAX];
    uint64_t some = chance(slot, step) >> 8U;
    size_t size = 16 + some % (some % 5 ? 200 : RECORD_MAX - 16);
    memset(record, (int)step, size);
    put_le64(record, slot);
    put_le64(record + 8, step);
    return bytes_of(record, size);
}

static void take_step(struct table *table, struct contents *contents)
{
    uint64_t step = contents->steps[0] + 1;
    for (uint64_t slot = 0; slot < SLOTS; slot++) {
        uint64_t *place = &contents->places[slot];
        if (is_written(slot, step)) {
            *place = table_put(table, *place, record_of(slot, step));
            contents->steps[slot] = step;
        } else if (is_removed(slot, step) && *place) {
            table_remove(table, *place);
            contents->steps[slot] = *place = 0;
        }
    }
    table_commit(table);
}

/* Returns the step whose record slot must have after step, or 0 if it must have none. */
static uint64_t wanted_step(uint64_t slot, uint64_t step)
{
    while (step > 0 && !is_written(slot, step) && !is_removed(slot, step))
        step--;
    return is_written(slot, step) ? step : 0;
}

static void collect(void *context, uint64_t place, struct bytes record)
{
    struct contents *contents = context;
    uint64_t slot = get_le64(record.data) % SLOTS, step = get_le64(record.data + 8);
    contents->has_wrong_record |=
        contents->steps[slot] || !bytes_equal(record, record_of(slot, step));
    contents->steps[slot] = step;
    contents->places[slot] = place;
}

static enum err_code reopen(int fd, struct table **ret, struct contents *contents,
                            bool *ret_is_damaged)
{
    struct err err;
    *contents = (struct contents){0};
    return table_open(ret, fd, collect, contents, ret_is_damaged, &err);
}

static int new_table(uint64_t steps)
{
    struct table *table;
    struct contents contents = {0};
    struct err err;
    assert_ok(table_create(&table, &err));
    while (contents.steps[0] < steps)
        take_step(table, &contents);
    int fd = dup(table_fd(table));
    table_close(table);
    return fd;
}

static void a_kill_leaves_the_last_commit(void **state)
{
    (void)state;
    int fd = new_table(1);
    struct stat file;
    for (uint64_t round = 0; round < 300; round++) {
        struct table *table;
        struct contents contents;
        bool is_damaged;
        assert_ok(reopen(fd, &table, &contents, &is_damaged));
        assert_false(is_damaged || contents.has_wrong_record);
        for (uint64_t slot = 0; slot < SLOTS; slot++)
            assert_int_equal(contents.steps[slot], wanted_step(slot, contents.steps[0]));
        pid_t child = fork();
        assert_true(child >= 0);
        if (child == 0) {
            /* SIGALRM kills it at any instruction */
            ualarm(200 + (useconds_t)chance(0, round) % 500, 0);
            for (;;)
                take_step(table, &contents);
        }
        int status;
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM);
        table_close(table);
    }
    assert_int_equal(fstat(fd, &file), 0);
    assert_true(file.st_size <= (off_t)4 * SLOTS * RECORD_MAX); /* blocks are used again */
    close(fd);
}

/* A flipped bit is harmless, or makes the open fail, or costs records and is reported. It never
 * yields a wrong record. */
static void damage_is_found(void **state)
{
    (void)state;
    const uint64_t steps = 20;
    unsigned refused = 0, damaged = 0;
    for (uint64_t offset = 0; offset < 30000; offset += offset < 400 ? 1 : 37) {
        int fd = new_table(steps);
        uint8_t byte;
        assert_int_equal(pread(fd, &byte, 1, (off_t)offset), 1);
        byte ^= (uint8_t)(1U << chance(0, offset) % 8);
        assert_int_equal(pwrite(fd, &byte, 1, (off_t)offset), 1);
        struct table *table = NULL;
        struct contents contents;
        bool is_damaged = false;
        enum err_code code = reopen(fd, &table, &contents, &is_damaged);
        refused += code != ERR_OK;
        damaged += is_damaged;
        assert_false(contents.has_wrong_record);
        for (uint64_t slot = 0; !code && slot < SLOTS; slot++)
            if (contents.steps[slot] || !is_damaged)
                assert_int_equal(contents.steps[slot], wanted_step(slot, steps));
        if (table)
            take_step(table, &contents);
        table_close(table);
        close(fd);
    }
    assert_true(refused > 0 && refused <= 32 && damaged > 100);
}

static void ids_of_an_earlier_daemon_lead_to_nothing_else(void **state)
{
    (void)state;
    int items[3];
    struct ids earlier = {0}, later = {0};
    uint64_t lost = ids_add(&earlier, &items[0]), kept = ids_add(&earlier, &items[1]);
    ids_restore(&later, kept, &items[1]);
    ids_resume(&later, ids_reserved(&earlier));
    for (int i = 0; i < 1000; i++) {
        uint64_t id = ids_add(&later, &items[2]);
        assert_null(ids_find(&later, lost));
        assert_ptr_equal(ids_find(&later, kept), &items[1]);
        if (i % 2)
            ids_remove(&later, id);
    }
    ids_release(&earlier);
    ids_release(&later);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_kill_leaves_the_last_commit),
        cmocka_unit_test(damage_is_found),
        cmocka_unit_test(ids_of_an_earlier_daemon_lead_to_nothing_else),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
