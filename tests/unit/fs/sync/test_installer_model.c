/* Random trees, local changes, restarts and failed flushes, compared with a model of the directory.
 * SEED repeats a run. */
#include <inttypes.h>

#include "tests/helpers/chance.h"
#include "tests/unit/fs/sync/installer_fixture.h"

/* The paths that a tree may have, parents first, each with the index of its parent or -1. */
static const struct {
    const char *path;
    int parent;
} places[] = {{"a", -1},   {"a/a", 0}, {"a/a/a", 1}, {"a/a/b", 1}, {"a/b", 0},
              {"a.b", -1}, {"b", -1},  {"b/a", 6},   {"b/b", 6}};
#define PLACES ((int)ARRAY_COUNT(places))

struct tree {
    struct node {
        mode_t mode; /* 0: absent */
        char content[24];
        /* On disk: as installed; installed, and then changed or removed locally; never
         * installed. */
        enum { INSTALLED, EDITED, FOREIGN } origin;
    } nodes[PLACES];
};

static struct rand generator;

static bool one_in(unsigned count)
{
    return rand_chance(&generator, 1, count);
}

static bool has_parent(const struct tree *tree, int place)
{
    return places[place].parent < 0 || S_ISDIR(tree->nodes[places[place].parent].mode);
}

static bool has_children(const struct tree *tree, int place)
{
    for (int i = 0; i < PLACES; i++)
        if (places[i].parent == place && tree->nodes[i].mode)
            return true;
    return false;
}

static const char *words_of(const struct tree *tree)
{
    static struct buf text;
    for (int i = 0; i < PLACES; i++)
        if (tree->nodes[i].mode)
            append_word(&text, places[i].path, tree->nodes[i].mode, tree->nodes[i].content);
    return end_text(&text);
}

static void change_source(struct tree *source)
{
    static const struct node choices[] = {{0, "", INSTALLED},
                                          {0, "", INSTALLED},
                                          {S_IFDIR | 0755, "", INSTALLED},
                                          {S_IFDIR | 0750, "", INSTALLED},
                                          {S_IFDIR | 0777, "", INSTALLED},
                                          {S_IFDIR | 0700, "", INSTALLED},
                                          {S_IFREG | 0644, "", INSTALLED},
                                          {S_IFREG | 0644, "b", INSTALLED},
                                          {S_IFREG | 0500, "b", INSTALLED},
                                          {S_IFLNK | 0777, "b", INSTALLED},
                                          {S_IFLNK | 0777, "../out", INSTALLED}};
    for (int i = 0; i < PLACES; i++) {
        if (one_in(4))
            source->nodes[i] = choices[rand_below(&generator, ARRAY_COUNT(choices))];
        if (!has_parent(source, i))
            source->nodes[i] = choices[0];
    }
}

/* Removes a file or link, or writes one with a unique content. */
static void change_locally(struct tree *disk, int place, bool removes)
{
    struct node *node = &disk->nodes[place];
    char path[32];
    if (!has_parent(disk, place) || S_ISDIR(node->mode))
        return;
    snprintf(path, sizeof path, "dir/%s", places[place].path);
    CHECK(!node->mode || unlink(path) == 0);
    bool is_owned = node->origin == EDITED || (node->mode && node->origin == INSTALLED);
    *node = (struct node){.origin = is_owned ? EDITED : FOREIGN};
    if (removes)
        return;
    node->mode = one_in(3) ? S_IFLNK | 0777 : S_IFREG | 0600;
    snprintf(node->content, sizeof node->content, "%016" PRIx64, rand_u64(&generator));
    if (S_ISLNK(node->mode)) {
        CHECK(symlink(node->content, path) == 0);
    } else {
        FILE *file = fopen(path, "we");
        CHECK(file && fputs(node->content, file) >= 0 && fclose(file) == 0);
    }
}

/* Changes disk to what installing source should leave. Returns false if a foreign file is in the
 * way. */
static bool predict(const struct tree *source, struct tree *disk)
{
    for (int i = PLACES - 1; i >= 0; i--) {
        const struct node *wanted = &source->nodes[i];
        bool is_foreign = disk->nodes[i].mode && disk->nodes[i].origin == FOREIGN;
        bool must_stay = is_foreign || (has_children(disk, i) && !S_ISDIR(wanted->mode));
        if (must_stay && wanted->mode)
            return false;
        if (!must_stay)
            disk->nodes[i] = *wanted;
    }
    return true;
}

/* Checks that each changed or repaired path is pending, and that local edits were copied.
 * is_exact: no other path may be pending, which does not hold after a failed installation. */
static void check_reloads_and_copies(const struct tree *before, const struct tree *after,
                                     bool is_exact)
{
    char *pending = mem_xstrdup(take_pending()), word[32];
    for (int i = 0; i < PLACES; i++) {
        const struct node *old = &before->nodes[i], *new = &after->nodes[i];
        bool differs = old->mode != new->mode || strcmp(old->content, new->content) != 0;
        snprintf(word, sizeof word, " %s ", places[i].path);
        if (differs || old->origin == EDITED)
            assert_non_null(strstr(pending, word));
        else if (is_exact)
            assert_null(strstr(pending, word));
        if (old->origin == EDITED && old->mode)
            assert_non_null(strstr(tree_of("data/edits"), old->content));
    }
    free(pending);
    assert_ok(installer_scrub(fixture.installer, NULL));
}

static void install_and_check(const struct tree *source, struct tree *disk)
{
    struct tree expected = *disk;
    if (!predict(source, &expected)) {
        assert_err(install(words_of(source)), CONFLICT);
        assert_string_equal(tree_of("dir"), words_of(disk));
        return;
    }
    bool has_fault = one_in(3);
    if (has_fault) {
        fixture.failing_flush = 1 + (unsigned)rand_below(&generator, 8);
        enum err_code code = install(words_of(source));
        assert_true(code == ERR_OK || code == ERR_NO_SPACE);
        if (one_in(2))
            restart();
    }
    if (install(words_of(source)))
        fail_msg("%s", fixture.err.text);
    assert_string_equal(tree_of("dir"), words_of(&expected));
    if (one_in(5))
        restart();
    assert_int_equal(inspect(), 0);
    check_reloads_and_copies(disk, &expected, !has_fault);
    *disk = expected;
}

static void test_model(void **state)
{
    (void)state;
    struct tree source = {0}, disk = {0};
    CHECK(mkdir("out", 0700) == 0);
    assert_ok(install(""));
    for (unsigned round = 0; round < test_repetitions(400, 20000); round++) {
        change_source(&source);
        for (int i = 0; i < PLACES; i++) {
            bool is_foreign = disk.nodes[i].origin == FOREIGN;
            if (one_in(is_foreign ? 3 : 15))
                change_locally(&disk, i, is_foreign || one_in(3));
        }
        inspect();
        install_and_check(&source, &disk);
    }
    assert_string_equal(tree_of("out"), "");
}

int main(void)
{
    const char *text = getenv("SEED");
    uint64_t seed = text && *text ? strtoull(text, NULL, 0) : rand_system_seed();
    print_message("SEED=%" PRIu64 "\n", seed);
    rand_init(&generator, seed);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_model, set_up, tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
