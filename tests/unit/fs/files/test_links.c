/* Hard links, also beside another host and clients of etcd. */
#include "tests/unit/fs/files/fixture.h"

#define NAMES 5

static struct rand chance;

static uint64_t node_at(struct sim_mount *mount, const char *name)
{
    uint64_t node = 0;
    assert_int_equal(sim_lookup(mount, NODE_ROOT, name, &node), 0);
    return node;
}

static int link_to(struct sim_mount *mount, const char *from, const char *to)
{
    struct kernel_request request = {.kind = KERNEL_LINK,
                                     .node = node_at(mount, from),
                                     .new_parent = NODE_ROOT,
                                     .new_name = bytes_of_text(to)};
    return sim_mount_wait(mount, sim_mount_send(mount, &request));
}

/* Lets another host rename from, replacing to; or with is_link, make to a hard link of it. */
static void other_renames(struct sim_mount *mount, const char *from, const char *to, bool is_link)
{
    struct kv_op op = {
        .kind = KV_OP_RENAME,
        .rename = {bytes_of_text(from), bytes_of_text(to), true, !is_link, false, is_link}};
    kv_direct_other_txn(&mount->direct, &(struct kv_txn){.success = &op, .success_count = 1});
}

static void content_counts_once(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/a", letters(&chance, 100000));
    assert_int_equal(link_to(mount, "a", "b"), 0);
    assert_int_equal(link_to(mount, "b", "c"), 0);
    assert_int_equal(link_to(mount, "b", "a"), -EEXIST);
    assert_in_range(history_of(mount).used, 100000, 101000);
    kv_direct_other_put(&mount->direct, "/other", letters(&chance, 500000));
    kv_direct_other_delete(&mount->direct, "/other");
    assert_int_equal(sim_unlink(mount, "a"), 0);
    assert_in_range(history_of(mount).live, 100000, 101000);
}

static void an_open_file_is_saved_to_a_name_that_it_never_knew(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/a", "hello");
    assert_int_equal(sim_open_path(mount, "a", O_RDWR, FIRST, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "J"), 0);
    other_renames(mount, "/a", "/deep/b", true);
    kv_direct_other_delete(&mount->direct, "/a");
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/a", NULL);
    assert_value(mount, "/deep/b", "Jello");
}

static void an_append_through_a_new_name_is_not_overwritten(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file writer, appender;
    kv_direct_other_put(&mount->direct, "/a", "0");
    assert_int_equal(sim_open_path(mount, "a", O_RDWR, FIRST, &writer), 0);
    assert_int_equal(sim_write(mount, &writer, 1, "11"), 0);
    assert_int_equal(sim_open_path(mount, "b", O_RDWR | O_CREAT | O_APPEND, FIRST, &appender), 0);
    other_renames(mount, "/a", "/b", false);
    assert_int_equal(sim_write(mount, &appender, 0, "2"), 0);
    assert_int_equal(sim_close(mount, &appender), 0);
    assert_int_equal(sim_close(mount, &writer), -ESTALE);
    assert_value(mount, "/b", "02");
    assert_int_equal(conflicts_count(mount->fs), 1);
}

/* ---- against a model ---- */

static const char *const keys[NAMES] = {"/a", "/b", "/c", "/d", "/e"};

struct model {
    int file[NAMES]; /* the number of the file that each name refers to; 0: none */
    char text[NAMES][2000];
    int files; /* the last number that was given out */
};

static void model_copy(struct model *model, int from, int to)
{
    model->file[to] = model->file[from];
    memcpy(model->text[to], model->text[from], sizeof model->text[to]);
}

static int model_links(const struct model *model, int name)
{
    int count = 0;
    for (int i = 0; i < NAMES; i++)
        count += model->file[i] == model->file[name];
    return count;
}

/* A save through the mount changes all names of the file. The put of an etcd client makes name a
 * separate file. */
static void change_content(struct sim_mount *mount, struct model *model, int name, bool is_client)
{
    const char *text = letters(&chance, 1 + rand_below(&chance, sizeof model->text[0] - 1));
    struct sim_file file;
    if (is_client || !model->file[name])
        model->file[name] = ++model->files;
    for (int i = 0; i < NAMES; i++)
        if (model->file[i] == model->file[name])
            memcpy(model->text[i], text, strlen(text) + 1);
    if (is_client) {
        kv_direct_other_put(&mount->direct, keys[name], text);
        return;
    }
    assert_int_equal(
        sim_open_path(mount, keys[name] + 1, O_WRONLY | O_CREAT | O_TRUNC, FIRST, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, text), 0);
    assert_int_equal(sim_close(mount, &file), 0);
}

/* Links from to a free name, or renames it over another file, or removes it if both names are
 * the same file. is_other: another host does that. */
static void change_names(struct sim_mount *mount, struct model *model, int from, int to,
                         bool is_other)
{
    bool links = !model->file[to], moves = !links && model->file[to] != model->file[from];
    node_at(mount, keys[from] + 1);
    if (moves)
        node_at(mount, keys[to] + 1);
    if (is_other && (links || moves))
        other_renames(mount, keys[from], keys[to], links);
    else if (is_other)
        kv_direct_other_delete(&mount->direct, keys[from]);
    else if (links)
        assert_int_equal(link_to(mount, keys[from] + 1, keys[to] + 1), 0);
    else
        assert_int_equal(moves ? sim_rename(mount, keys[from] + 1, keys[to] + 1)
                               : sim_unlink(mount, keys[from] + 1),
                         0);
    if (links || moves)
        model_copy(model, from, to);
    if (!links)
        model->file[from] = 0;
}

static void assert_like(struct sim_mount *mount, const struct model *model)
{
    uint64_t nodes[NAMES] = {0};
    struct stat attrs[NAMES] = {{0}};
    for (int i = 0; i < NAMES; i++) {
        assert_value(mount, keys[i], model->file[i] ? model->text[i] : NULL);
        if (!model->file[i])
            continue;
        nodes[i] = node_at(mount, keys[i] + 1);
        attrs[i] = mount->attr;
        assert_int_equal(attrs[i].st_nlink, model_links(model, i));
        for (int k = 0; k < i; k++) {
            assert_int_equal(nodes[k] == nodes[i], model->file[k] == model->file[i]);
            assert_int_equal(attrs[k].st_ino == attrs[i].st_ino, model->file[k] == model->file[i]);
        }
    }
    assert_sound(mount);
}

static void random_changes_keep_the_names_of_a_file_equal(void **state)
{
    struct sim_mount *mount = *state;
    static struct model model;
    for (unsigned i = 0; i < test_repetitions(1000, 4000); i++) {
        int from = (int)rand_below(&chance, NAMES), to = (int)rand_below(&chance, NAMES);
        bool is_other = rand_below(&chance, 2);
        if (!model.file[from] || rand_below(&chance, 5) == 0)
            change_content(mount, &model, from, is_other);
        else
            change_names(mount, &model, from, to, is_other);
        if (rand_below(&chance, 10) == 0)
            kv_direct_compact(&mount->direct, store_revision(mount->direct.store));
        if (rand_below(&chance, 3) == 0)
            assert_like(mount, &model);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILES(content_counts_once),
        WITH_FILES(an_open_file_is_saved_to_a_name_that_it_never_knew),
        WITH_FILES(an_append_through_a_new_name_is_not_overwritten),
        WITH_FILES(random_changes_keep_the_names_of_a_file_equal),
    };
    rand_init(&chance, 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
