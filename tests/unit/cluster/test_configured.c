/* cluster/platform/configured: the members in conf files and fstab. */
#include "tests/test.h"

#include "cluster/platform/client_folder.h"
#include "cluster/platform/configured.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

/* Plus NAME: the default data folder of NAME.conf. */
#define UNIT_DATA "/var/lib/concordfs-members/"

static void put(const char *folder, const char *name, const char *text)
{
    char *path = mem_xformat("%s/%s", folder, name);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
    free(path);
}

/* Compares the members in folder, a line "NAME|DATA|MOUNTPOINT" each, and removes the folder. */
static void assert_members(char *folder, const char *expected)
{
    struct configured configured;
    struct buf found = {0};
    char *fstab = mem_xformat("%s/fstab", folder);
    configured_read_from(folder, fstab, &configured);
    for (size_t i = 0; i < configured.count; i++) {
        const struct configured_member *member = &configured.members[i];
        buf_append_format(&found, "%s|%s|%s\n", member->name, member->data,
                          member->mountpoint ? member->mountpoint : "none");
    }
    char *text = bytes_to_text(buf_bytes(&found));
    assert_string_equal(text, expected);
    free(text);
    buf_release(&found);
    configured_release(&configured);
    free(fstab);
    test_folder_remove(folder);
}

static void only_conf_files_count(void **state)
{
    (void)state;
    char *folder = test_folder_new();
    put(folder, "b.conf", "");
    put(folder, "a.conf", "MOUNTPOINT=/mnt/a/\n");
    put(folder, "a.conf.old", "MOUNTPOINT=/old\n");
    put(folder, ".conf", "MOUNTPOINT=/hidden\n");
    assert_members(folder, "a|" UNIT_DATA "a|/mnt/a\nb|" UNIT_DATA "b|none\n");
    assert_members(test_folder_new(), "");
}

static void conf_files_have_the_syntax_of_systemd(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "MOUNTPOINT=/m n",
        "MOUNTPOINT=/cfg\nDIRECTORY=/m n",
        "\xef\xbb\xbfMOUNTPOINT=/m n\r\nOPTIONS=--name a\r\n",
        "  MOUNTPOINT = /m n  \n",
        "export\t MOUNTPOINT=/m n\nexport MOUNTPOINT\nexportMOUNTPOINT=/a\nexport\n",
        "MOUNTPOINT=\"/m n\"\n",
        "MOUNTPOINT='/m n'\n",
        "MOUNTPOINT=/m\\ \\\r\nn\r\n",
        "MOUNTPOINT=/first\nMOUNTPOINT=/m n\n#MOUNTPOINT=/a\n;MOUNTPOINT=/b\nMOUNTPOINTS=/c\n",
        "# it's a comment\nnonsense\n=\nMOUNTPOINT=/m n\nOTHER=\"\nMOUNTPOINT=/quoted\"\nOPEN='\\",
    };
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        char *folder = test_folder_new();
        put(folder, "a.conf", texts[i]);
        assert_members(folder, "a|" UNIT_DATA "a|/m n\n");
    }
}

static void options_override_the_data_folder(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "OPTIONS=--name a --data /d",   "OPTIONS=\"--data=/d/ --name a\"",
        "OPTIONS=--name a \\\n  -d /d", "OPTIONS=-d/other -o ro,data=/d,timeo=9s",
        "OPTIONS=--data '/d' --data",
    };
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        char *folder = test_folder_new();
        put(folder, "a.conf", texts[i]);
        assert_members(folder, "a|/d|none\n");
    }
}

static void lines_of_fstab_follow(void **state)
{
    (void)state;
    char *folder = test_folder_new();
    put(folder, "z.conf", "");
    put(folder, "fstab",
        "/dev/sdb /srv ext4 data=ordered 0 0\n"
        "#concordfs:/ /off concordfs defaults 0 0\n"
        "concordfs:/ /mnt/a\\040b concordfs nofail,data=/srv/x\\040y/,x-data=/no 0 0\n"
        "none /mnt/c/ concordfs defaults 0 0\n"
        "none /mnt/d concordfs data=/d\r\n"
        "short\n");
    assert_members(folder, "z|" UNIT_DATA "z|none\n"
                           "/mnt/a b|/srv/x y|/mnt/a b\n"
                           "/mnt/c|/var/lib/concordfs|/mnt/c\n"
                           "/mnt/d|/d|/mnt/d\n");
}

static void each_mount_point_has_its_own_client_folder(void **state)
{
    (void)state;
    char *paths[] = {mem_xstrdup("/a/b"), mem_xstrdup("/a-b"),       mem_xstrdup("/a%2db"),
                     mem_xstrdup("/"),    mem_xformat("/%0300d", 1), mem_xformat("/%0300d", 2)};
    char *folders[ARRAY_COUNT(paths)];
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        folders[i] = client_folder_beside("/m", paths[i]);
        assert_true(strlen(strrchr(folders[i], '/')) < 255);
        for (size_t k = 0; k < i; k++)
            assert_string_not_equal(folders[i], folders[k]);
    }
    assert_string_equal(folders[0], "/m-clients/a-b");
    assert_string_equal(folders[1], "/m-clients/a%2db");
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        free(paths[i]);
        free(folders[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_conf_files_count),
        cmocka_unit_test(conf_files_have_the_syntax_of_systemd),
        cmocka_unit_test(options_override_the_data_folder),
        cmocka_unit_test(each_mount_point_has_its_own_client_folder),
        cmocka_unit_test(lines_of_fstab_follow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
