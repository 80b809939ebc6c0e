/* usage: install-subject SOURCE OBJECTS DIR DATA RELOADS RULES
 *
 * Installs the files of the folder SOURCE in DIR, and appends the pending paths to RELOADS. RULES
 * is the text of the rules.
 */
#include <stdio.h>
#include <sys/stat.h>

#include "fs/sync/installer.h"
#include "fs/sync/tree_rules.h"
#include "fs/sync/work_folder.h"
#include "proto/base/check.h"

static void reload(struct installer *installer, const char *log_path)
{
    struct buf paths = {0};
    FILE *log = fopen(log_path, "ae");
    CHECK(log);
    installer_list_pending(installer, &paths);
    for (size_t i = 0; i < paths.size; i++)
        fputc(paths.data[i] ? paths.data[i] : '\n', log);
    CHECK(fclose(log) == 0);
    buf_release(&paths);
    installer_clear_pending(installer);
    installer_confirm(installer);
}

int main(int argc, char **argv)
{
    CHECK(argc == 7);
    umask(077);
    struct scope scope = {0};
    struct tree_rules rules = {0};
    struct installer_options options = {.objects = objects_open(argv[2]),
                                        .directory = argv[3],
                                        .data_path = argv[4],
                                        .rules = &rules.rules,
                                        .scope = &scope};
    struct installer *installer = NULL;
    struct file_set *source = NULL, *files = NULL;
    struct err err;
    bool has_failed = work_folder_read(argv[1], options.objects, &source, &err) ||
                      sync_rules_parse(bytes_of_text(argv[6]), &rules.rules, &err) ||
                      tree_rules_apply(&rules, source, false, &files, &err) ||
                      installer_open(&installer, &options, &err) ||
                      installer_install(installer, files, &err);
    if (has_failed)
        puts(err.text);
    else
        reload(installer, argv[5]);
    installer_close(installer);
    file_set_unref(files);
    file_set_unref(source);
    tree_rules_release(&rules);
    objects_close(options.objects);
    return has_failed;
}
