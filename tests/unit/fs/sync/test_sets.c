/* File sets, scopes, objects, and their storage. */
#include "tests/unit/fs/sync/sets_fixture.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include "proto/base/file_io.h"
#include "fs/sync/objects.h"
#include "fs/sync/scope.h"
#include "fs/sync/stored_sets.h"
#include "tests/helpers/chance.h"

static enum err_code apply(struct file_set **set, struct file_edits *edits)
{
    struct file_set *old = *set;
    enum err_code code = file_set_edit(old, edits, set, NULL);
    if (!code)
        file_set_unref(old);
    return code;
}

static void put(struct file_set **set, const char *path, enum file_kind kind)
{
    struct file_edits edits = {0};
    file_edits_put(&edits, &(struct file_entry){.path = path, .kind = kind});
    assert_ok(apply(set, &edits));
}

/* Makes writes beyond size fail, as on a full disk. */
static void limit_files(rlim_t size)
{
    struct rlimit limit;
    signal(SIGXFSZ, SIG_IGN);
    CHECK(getrlimit(RLIMIT_FSIZE, &limit) == 0);
    limit.rlim_cur = size < limit.rlim_max ? size : limit.rlim_max;
    CHECK(setrlimit(RLIMIT_FSIZE, &limit) == 0);
}

static void paths_stay_below_the_root(void **state)
{
    static const char *const invalid[] = {"",   "/a",     "a/",   "a//b",
                                          "..", "a/../b", "a/./", "a/.concordfs-sync.1/b"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(invalid); i++)
        assert_false(file_path_is_valid(bytes_of_text(invalid[i])));
    assert_false(file_path_is_valid(BYTES_LITERAL("a\0b")));
    assert_true(file_path_is_valid(BYTES_LITERAL(".../..a/\n\xff")));
}

/* In the order of a set, with the index of the parent. */
static const struct {
    const char *path;
    int parent;
} places[] = {{"a", -1},   {"a/a", 0},   {"a/a/a", 1}, {"a/b", 0},
              {"a.b", -1}, {"a.b/c", 4}, {"\xff", -1}};

struct model {
    struct file_entry entries[ARRAY_COUNT(places)]; /* an absent one has no path */
};

static void draw_edit(struct rand *rand, struct model *model, struct file_edits *edits)
{
    size_t index = rand_below(rand, ARRAY_COUNT(places));
    struct file_entry *entry = &model->entries[index];
    *entry = (struct file_entry){.path = rand_chance(rand, 1, 2) ? places[index].path : NULL,
                                 .kind = rand_chance(rand, 1, 2) ? FILE_FOLDER : FILE_LINK,
                                 .mode = (uint32_t)rand_below(rand, 2)};
    if (entry->path)
        file_edits_put(edits, entry);
    else
        file_edits_remove(edits, places[index].path);
}

static bool is_tree(const struct model *model)
{
    for (size_t i = 0; i < ARRAY_COUNT(places); i++) {
        if (!model->entries[i].path || places[i].parent < 0)
            continue;
        const struct file_entry *parent = &model->entries[places[i].parent];
        if (!parent->path || parent->kind != FILE_FOLDER)
            return false;
    }
    return true;
}

static void assert_matches(const struct file_set *set, const struct model *model)
{
    struct file_edits edits = {0};
    struct file_set *fresh = NULL;
    for (size_t i = 0, count = 0; i < ARRAY_COUNT(places); i++) {
        if (!model->entries[i].path)
            continue;
        assert_true(file_entry_equal(file_set_at(set, count++), &model->entries[i]));
        file_edits_put(&edits, &model->entries[i]);
    }
    assert_ok(apply(&fresh, &edits));
    assert_true(file_set_equal(set, fresh));
    file_set_unref(fresh);
}

static void edits_follow_a_model(void **state)
{
    struct rand rand = seeded_rand();
    struct model model = {0};
    struct file_set *set = NULL;
    (void)state;
    for (unsigned round = test_repetitions(3000, 300000); round; round--) {
        struct model next = model;
        struct file_edits edits = {0};
        for (uint64_t count = rand_below(&rand, 6); count; count--)
            draw_edit(&rand, &next, &edits);
        assert_int_equal(apply(&set, &edits), is_tree(&next) ? ERR_OK : ERR_INVALID);
        if (is_tree(&next))
            model = next;
        assert_matches(set, &model);
    }
    file_set_unref(set);
}

static void a_scope_selects_paths_and_their_parents(void **state)
{
    static const char *const invalid[] = {"", ".", "../f", "/etc", "/etc2/f", "/etc/../f"};
    struct scope scope = {0};
    struct file_set *all = NULL, *selected = NULL;
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(invalid); i++)
        assert_err(scope_add(&scope, "/etc", invalid[i], NULL), INVALID);
    assert_ok(scope_add(&scope, "/etc/", "/etc//d/f", NULL));
    assert_ok(scope_add(&scope, "/etc", "./e/absent/", NULL));
    assert_true(scope_names(&scope, "d/f") && !scope_names(&scope, "e/absent"));
    put(&all, "d", FILE_FOLDER);
    put(&all, "d/f2", FILE_REGULAR);
    put(&all, "e", FILE_FOLDER);
    assert_err(scope_select(&scope, all, &selected, NULL), CONFLICT);
    put(&all, "d/f", FILE_FOLDER);
    assert_err(scope_select(&scope, all, &selected, NULL), CONFLICT);
    put(&all, "d/f", FILE_REGULAR);
    assert_ok(scope_select(&scope, all, &selected, NULL));
    assert_paths(selected, "d/ d/f ");
    file_set_unref(selected);
    file_set_unref(all);
    scope_release(&scope);
}

static void objects_are_verified_repaired_and_collected(void **state)
{
    /* The SHA-256 of "abc", which is the name of its object. */
    static const char name[] = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    char *path = mem_xformat("%s/objects", (const char *)*state);
    struct objects *objects = objects_open(path);
    struct file_entry kept = {.path = "f", .kind = FILE_REGULAR}, other = kept;
    struct file_set *sets[2] = {0};
    struct file_edits edits = {0};
    struct buf content = {0};
    assert_ok(objects_add(objects, BYTES_LITERAL("abc"), &kept, NULL));
    assert_ok(file_io_append(path, name, BYTES_LITERAL("d")));
    assert_err(objects_read(objects, &kept, &content, NULL), CORRUPT);

    int fd = file_io_open(path, name, O_RDONLY);
    assert_ok(objects_add_file(objects, fd, &other, NULL));
    close(fd);
    assert_ok(objects_add(objects, BYTES_LITERAL("abc"), &kept, NULL));
    assert_ok(objects_read(objects, &other, &content, NULL));

    file_edits_put(&edits, &kept);
    assert_ok(apply(&sets[1], &edits));
    assert_ok(objects_collect(objects, sets, 2, NULL));
    assert_ok(objects_flush(objects, NULL));
    assert_err(objects_read(objects, &other, &content, NULL), CORRUPT);
    assert_ok(objects_read(objects, &kept, &content, NULL));
    /* Both successful reads have appended to content: "abcd" and "abc". */
    assert_bytes_equal(buf_bytes(&content), BYTES_LITERAL("abcdabc"));
    buf_release(&content);
    file_set_unref(sets[1]);
    objects_close(objects);
    free(path);
}

static bool gather(void *context, struct bytes payload)
{
    buf_append(context, payload);
    return true;
}

static void a_journal_tells_a_torn_tail_from_damage(void **state)
{
    struct frame_log log = {.folder = *state, .name = "log", .format = 2};
    struct buf file = {0}, seen = {0};
    assert_ok(frame_log_read(&log, gather, &seen, NULL));
    assert_true(frame_log_needs_replace(&log));
    assert_ok(frame_log_replace(&log, BYTES_LITERAL("a"), NULL));
    limit_files(log.size + 5);
    enum err_code code = frame_log_append(&log, BYTES_LITERAL("lost"), NULL);
    limit_files(RLIM_INFINITY);
    assert_err(code, IO);
    assert_ok(frame_log_append(&log, BYTES_LITERAL("b"), NULL));
    assert_ok(frame_log_append(&log, BYTES_LITERAL("c"), NULL));
    assert_ok(file_io_load(log.folder, log.name, &file));
    /* The file has three frames of equal size. Cut anywhere after the first, it yields its whole
     * frames. A flipped bit counts as a torn write only in the last frame. */
    for (size_t i = 0, frame_size = log.first_size; i < file.size; i++) {
        buf_clear(&seen);
        code = frame_log_decode(&log, bytes_of(file.data, i), gather, &seen, NULL);
        assert_int_equal(code, i < frame_size ? ERR_CORRUPT : ERR_OK);
        assert_bytes_equal(buf_bytes(&seen), bytes_of("abc", i / frame_size));
        file.data[i] ^= 1;
        code = frame_log_decode(&log, buf_bytes(&file), gather, &seen, NULL);
        assert_int_equal(code, i < 2 * frame_size ? ERR_CORRUPT : ERR_OK);
        file.data[i] ^= 1;
    }
    log.format = 1;
    assert_err(frame_log_read(&log, gather, &seen, NULL), OUTDATED);
    buf_release(&file);
    buf_release(&seen);
}

static void assert_stored(const char *folder, const struct stored_set *slots, size_t count)
{
    struct stored_sets loaded;
    assert_ok(stored_sets_open(&loaded, folder, NULL));
    for (size_t i = 0; i < count; i++) {
        assert_true(file_set_equal(loaded.slots[i].files, slots[i].files));
        assert_bytes_equal(loaded.slots[i].record, slots[i].record);
    }
    stored_sets_release(&loaded);
}

static void a_save_appends_only_the_difference(void **state)
{
    struct stored_sets sets;
    struct stored_set slots[2] = {{.record = BYTES_LITERAL("source")}};
    for (char name[] = "a"; name[0] <= 'z'; name[0]++)
        put(&slots[0].files, name, FILE_REGULAR);
    assert_ok(stored_sets_open(&sets, *state, NULL));
    assert_ok(stored_sets_save(&sets, slots, 1, NULL));
    assert_ok(stored_sets_save(&sets, slots, 1, NULL));
    assert_int_equal(sets.log.size, sets.log.first_size);

    struct file_edits edits = {0};
    file_edits_remove(&edits, "k");
    assert_ok(apply(&slots[0].files, &edits));
    put(&slots[0].files, "m", FILE_LINK);
    slots[1] = sets.slots[0];
    assert_ok(stored_sets_save(&sets, slots, 2, NULL));
    assert_in_range(sets.log.size - sets.log.first_size, 1, 150);
    slots[1].record = slots[0].record;
    assert_stored(*state, slots, 2);
    assert_ok(stored_sets_compact(&sets, NULL));
    assert_stored(*state, slots, 2);
    file_set_unref(slots[0].files);
    stored_sets_release(&sets);
}

static int make_folder(void **state)
{
    *state = test_folder_new();
    return 0;
}

static int remove_folder(void **state)
{
    test_folder_remove(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(paths_stay_below_the_root),
        cmocka_unit_test(edits_follow_a_model),
        cmocka_unit_test(a_scope_selects_paths_and_their_parents),
        cmocka_unit_test(objects_are_verified_repaired_and_collected),
        cmocka_unit_test(a_journal_tells_a_torn_tail_from_damage),
        cmocka_unit_test(a_save_appends_only_the_difference),
    };
    return cmocka_run_group_tests(tests, make_folder, remove_folder);
}
