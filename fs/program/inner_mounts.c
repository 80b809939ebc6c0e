#include "fs/program/inner_mounts.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/base/mount_table.h"
#include "proto/layout.h"

/* ENDANGERED: its folder was removed or replaced, so the kernel may detach it. If it then vanishes
 * from the mount table, it is LOST. A MOUNTED one that vanishes was UNMOUNTED on purpose. */
enum state { MOUNTED = 1 << 0, ENDANGERED = 1 << 1, LOST = 1 << 2, UNMOUNTED = 1 << 3 };

struct inner_mount {
    struct inner_mount *next;
    char *path;
    struct buf key;
    enum state state;
    bool is_listed; /* in the table that is being read */
};

/* Returns true if any mount was in one of states. */
static bool remove_all(struct inner_mounts *mounts, unsigned states)
{
    bool has_removed = false;
    for (struct inner_mount **link = &mounts->first, *inner; (inner = *link);) {
        if (!(inner->state & states)) {
            link = &inner->next;
            continue;
        }
        *link = inner->next;
        buf_release(&inner->key);
        free(inner->path);
        free(inner);
        has_removed = true;
    }
    return has_removed;
}

/* Adds it as a lost one if it is new. */
static struct inner_mount *find(struct inner_mounts *mounts, const char *path)
{
    struct inner_mount **link = &mounts->first;
    while (*link && strcmp((*link)->path, path) != 0)
        link = &(*link)->next;
    if (!*link) {
        *link = mem_xalloc(sizeof **link);
        **link = (struct inner_mount){.path = mem_xstrdup(path), .state = LOST};
    }
    return *link;
}

/* name is the part of its path below the mount point. */
static void note_listed(struct inner_mount *inner, const char *name, struct bytes prefix)
{
    buf_clear(&inner->key);
    if (!layout_key_of_path(prefix, bytes_of_text(name), &inner->key))
        buf_clear(&inner->key);
    inner->is_listed = true;
    if (inner->state != ENDANGERED)
        inner->state = MOUNTED;
}

void inner_mounts_update(struct inner_mounts *mounts, const char *mountpoint, struct bytes prefix)
{
    struct mount_table table;
    if (!mount_table_read(&table))
        return;
    for (size_t i = 0; i < table.count; i++) {
        const struct mount_entry *entry = &table.entries[i];
        const char *rest = path_below(entry->mountpoint, mountpoint);
        if (rest && *rest && mount_table_find(&table, entry->mountpoint) == entry)
            note_listed(find(mounts, entry->mountpoint), rest + 1, prefix);
    }
    mount_table_release(&table);
    for (struct inner_mount *inner = mounts->first; inner; inner = inner->next) {
        if (!inner->is_listed)
            inner->state = inner->state == MOUNTED ? UNMOUNTED : LOST;
        inner->is_listed = false;
    }
    (void)remove_all(mounts, UNMOUNTED);
}

void inner_mounts_endanger(struct inner_mounts *mounts, struct bytes key)
{
    for (struct inner_mount *inner = mounts->first; inner; inner = inner->next) {
        struct bytes own = buf_bytes(&inner->key);
        if (inner->state == MOUNTED && bytes_starts_with(own, key) &&
            (own.size == key.size || own.data[key.size] == '/'))
            inner->state = ENDANGERED;
    }
}

void inner_mounts_format(const struct inner_mounts *mounts, const char *mountpoint, struct buf *ret)
{
    for (const struct inner_mount *inner = mounts->first; inner; inner = inner->next)
        if (!strchr(path_below(inner->path, mountpoint), '\n'))
            buf_append_format(ret, "%s\n", path_below(inner->path, mountpoint) + 1);
}

void inner_mounts_parse(struct inner_mounts *mounts, const char *mountpoint, struct bytes text)
{
    char *lines = bytes_to_text(text), *rest = NULL;
    for (char *name = strtok_r(lines, "\n", &rest); name; name = strtok_r(NULL, "\n", &rest)) {
        char *path = mem_xformat("%s/%s", strcmp(mountpoint, "/") == 0 ? "" : mountpoint, name);
        (void)find(mounts, path);
        free(path);
    }
    free(lines);
}

void inner_mounts_forget_mounted(struct inner_mounts *mounts)
{
    (void)remove_all(mounts, MOUNTED | ENDANGERED);
}

const char *inner_mounts_problem(struct inner_mounts *mounts)
{
    const struct inner_mount *inner = mounts->first;
    while (inner && inner->state != LOST)
        inner = inner->next;
    if (!inner)
        return NULL;
    snprintf(mounts->problem, sizeof mounts->problem,
             "a change or restart has removed the mount on \"%.140s\"; mount it again, or dismiss "
             "this with "
             "\"concordfs host retry\"",
             inner->path);
    return mounts->problem;
}

bool inner_mounts_forget_lost(struct inner_mounts *mounts)
{
    return remove_all(mounts, LOST);
}

void inner_mounts_release(struct inner_mounts *mounts)
{
    (void)remove_all(mounts, MOUNTED | ENDANGERED | LOST);
}
