#include "fs/hook/overlay.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/hook/launch.h"
#include "fs/kernel/remount.h"
#include "proto/base/mem.h"
#include "proto/base/mount_table.h"

static bool is_visible(const struct mount_table *table, const struct mount_entry *entry)
{
    return mount_table_find(table, entry->mountpoint) == entry;
}

/* Returns true if entry is the visible mount on a name in the mount outer. */
static bool is_inner(const struct mount_table *table, const struct mount_entry *entry,
                     const struct mount_entry *outer)
{
    const struct mount_entry *base = entry;
    while (base && base != outer && strcmp(base->mountpoint, entry->mountpoint) == 0)
        base = mount_table_find_id(table, base->parent_id);
    return base == outer && entry != outer && is_visible(table, entry);
}

/* Puts tree over the mount live, and the mounts in that onto tree. One whose folder is gone is left
 * out, as it would be after the change. Takes tree. */
static bool cover(const struct mount_table *table, const struct mount_entry *live,
                  const char *mountpoint, int tree)
{
    int *inner = mem_xalloc((table->count + 1) * sizeof *inner);
    for (size_t i = 0; i < table->count; i++)
        inner[i] = live && is_inner(table, &table->entries[i], live)
                       ? remount_clone(table->entries[i].mountpoint)
                       : -1;
    bool is_done = remount_attach(tree, mountpoint);
    int error = errno;
    for (size_t i = 0; i < table->count; i++)
        if (inner[i] >= 0)
            (void)remount_attach(inner[i], table->entries[i].mountpoint);
    free(inner);
    errno = error;
    return is_done;
}

/* A service may read its files through a bind mount of the live ones. */
static void cover_binds(const struct mount_table *table, const struct mount_entry *live)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct mount_entry *entry = &table->entries[i];
        if (entry == live || entry->device != live->device || !is_visible(table, entry))
            continue;
        char *source = mem_xformat("%s%s", live->mountpoint, entry->root);
        int tree = remount_clone(source);
        if (tree >= 0)
            (void)cover(table, entry, entry->mountpoint, tree);
        free(source);
    }
}

static bool enter(const char *mountpoint)
{
    struct mount_table table;
    if (!remount_enter_namespace() || !mount_table_read(&table))
        return false;
    const struct mount_entry *live = mount_table_find(&table, mountpoint);
    if (live && (!live->prefix || strcmp(live->mountpoint, mountpoint) != 0))
        live = NULL; /* this is the first check, before the mount */
    bool is_done = cover(&table, live, mountpoint, OVERLAY_FD);
    if (is_done && live)
        cover_binds(&table, live);
    mount_table_release(&table);
    return is_done;
}

int overlay_run(const char *mountpoint, char **command)
{
    if (enter(mountpoint))
        execv(command[0], command);
    fprintf(stderr, "cannot show the candidate at \"%s\": %s\n", mountpoint, strerror(errno));
    return EXIT_NOT_STARTED;
}
