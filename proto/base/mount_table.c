#include "proto/base/mount_table.h"

#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "proto/base/mem.h"
#include "proto/base/proc.h"

#define OUR_TYPE "fuse.concordfs"

/* mountinfo writes blank, tab, newline and backslash as three octal digits. */
static char *unescape(const char *from)
{
    char *text = mem_xstrdup(from), *to = text;
    for (; *from; to++) {
        if (from[0] == '\\' && strspn(from + 1, "01234567") >= 3) {
            *to = (char)((from[1] - '0') << 6 | (from[2] - '0') << 3 | (from[3] - '0'));
            from += 4;
        } else {
            *to = *from++;
        }
    }
    *to = '\0';
    return text;
}

static bool is_from(const char *source, const char *kind)
{
    return strncmp(source, kind, strlen(kind)) == 0;
}

static char *prefix_of(const char *type, const char *source)
{
    bool has_prefix = is_from(source, MOUNT_SOURCE) || is_from(source, MOUNT_SOURCE_BACKUP);
    if (strcmp(type, OUR_TYPE) != 0 && !(strcmp(type, "fuse") == 0 && has_prefix))
        return NULL;
    return unescape(has_prefix ? strchr(source, ':') + 1 : "/");
}

/* "36 35 0:40 / /mnt/cfg rw,noatime shared:1 - fuse.concordfs concordfs:/ rw,user_id=0" */
static bool parse_line(char *line, struct mount_entry *ret)
{
    char *fields[5], *minor;
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
        fields[i] = strsep(&line, " ");
    char *rest = line ? strstr(line, " - ") : NULL;
    if (!rest)
        return false;
    rest += strlen(" - ");
    const char *type = strsep(&rest, " "), *source = strsep(&rest, " ");
    unsigned long major = strtoul(fields[2], &minor, 10);
    if (!source || *minor != ':')
        return false;
    *ret = (struct mount_entry){
        .id = (unsigned)strtoul(fields[0], NULL, 10),
        .parent_id = (unsigned)strtoul(fields[1], NULL, 10),
        .device = makedev((unsigned)major, (unsigned)strtoul(minor + 1, NULL, 10)),
        .root = unescape(fields[3]),
        .mountpoint = unescape(fields[4]),
        .prefix = prefix_of(type, source),
        .is_backup = is_from(source, MOUNT_SOURCE_BACKUP),
        .has_our_type = strcmp(type, OUR_TYPE) == 0};
    return true;
}

FILE *mount_table_open(pid_t thread)
{
    FILE *file;
    if (!thread)
        return fopen("/proc/self/mountinfo", "re");
    return proc_open_stream(thread, "mountinfo", &file) == PROC_YES ? file : NULL;
}

bool mount_table_take_file(FILE *file, struct mount_table *ret)
{
    *ret = (struct mount_table){0};
    char *line = NULL;
    size_t line_capacity = 0, capacity = 0;
    if (!file)
        return false;
    while (getline(&line, &line_capacity, file) > 0) {
        if (ret->count == capacity) {
            capacity = capacity * 2 + 64;
            ret->entries = mem_xrealloc(ret->entries, capacity * sizeof(*ret->entries));
        }
        ret->count += parse_line(line, &ret->entries[ret->count]);
    }
    free(line);
    fclose(file);
    return true;
}

bool mount_table_read(struct mount_table *ret)
{
    return mount_table_take_file(mount_table_open(0), ret);
}

void mount_table_release(struct mount_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        free(table->entries[i].mountpoint);
        free(table->entries[i].root);
        free(table->entries[i].prefix);
    }
    free(table->entries);
    *table = (struct mount_table){0};
}

const struct mount_entry *mount_table_find_id(const struct mount_table *table, uint64_t id)
{
    for (size_t i = 0; i < table->count; i++)
        if (table->entries[i].id == id)
            return &table->entries[i];
    return NULL;
}

const char *path_below(const char *path, const char *folder)
{
    size_t size = strcmp(folder, "/") == 0 ? 0 : strlen(folder);
    if (strncmp(path, folder, size) != 0 || (path[size] != '\0' && path[size] != '/'))
        return NULL;
    return strcmp(path, "/") == 0 ? "" : path + size;
}

/* Returns the first mount that path enters after parent, which is NULL at the start. */
static const struct mount_entry *find_child(const struct mount_table *table,
                                            const struct mount_entry *parent, const char *path)
{
    const struct mount_entry *found = NULL;
    for (size_t i = 0; i < table->count; i++) {
        const struct mount_entry *entry = &table->entries[i];
        if (entry == parent || (parent && entry->parent_id != parent->id) ||
            !path_below(path, entry->mountpoint))
            continue;
        if (!found || strlen(entry->mountpoint) < strlen(found->mountpoint))
            found = entry;
    }
    return found;
}

const struct mount_entry *mount_table_find(const struct mount_table *table, const char *path)
{
    const struct mount_entry *found = NULL;
    /* Descends from mount to mount as the kernel does. The longest matching mount point would be
     * wrong if a later mount covers it. */
    for (size_t depth = 0; depth < table->count; depth++) {
        const struct mount_entry *child = find_child(table, found, path);
        if (!child)
            break;
        found = child;
    }
    return found;
}

bool mount_table_is_replaced(const struct mount_table *table, const struct mount_entry *entry,
                             dev_t device)
{
    const struct mount_entry *visible = mount_table_find(table, entry->mountpoint);
    return entry->prefix && entry->device != device && visible && visible->device == device;
}

bool mount_entry_is_our_root(const struct mount_entry *entry)
{
    return entry->prefix && strcmp(entry->root, "/") == 0;
}

const struct mount_entry *mount_table_find_root(const struct mount_table *table, dev_t device)
{
    for (size_t i = 0; i < table->count; i++)
        if (table->entries[i].device == device && mount_entry_is_our_root(&table->entries[i]))
            return &table->entries[i];
    return NULL;
}
