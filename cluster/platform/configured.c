#include "cluster/platform/configured.h"

#include <dirent.h>
#include <limits.h>
#include <mntent.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/platform/client_folder.h"
#include "proto/base/bytes.h"
#include "proto/base/mem.h"

#define CONF_SUFFIX ".conf"
#define CONF_SIZE_MAX 65536
#define UNIT_DATA "/var/lib/concordfs-members" /* as in the units of contrib/debian */
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define BLANKS " \t\n"

static bool begins_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Replaces *path with the first size bytes of text, without trailing slashes. */
static void set_path(char **path, const char *text, size_t size)
{
    while (size > 1 && text[size - 1] == '/')
        size--;
    free(*path);
    *path = size ? bytes_to_text(bytes_of(text, size)) : NULL;
}

static struct configured_member *add_member(struct configured *configured, const char *source)
{
    size_t size = (configured->count + 1) * sizeof(*configured->members);
    configured->members = mem_xrealloc(configured->members, size);
    struct configured_member *member = &configured->members[configured->count++];
    *member = (struct configured_member){.source = mem_xstrdup(source)};
    return member;
}

/* Takes the last data=FOLDER, and any join=, of a comma-separated list of mount options. */
static void take_mount_options(struct configured_member *member, const char *list)
{
    for (; *list; list += strcspn(list, ",")) {
        list += strspn(list, ", \t");
        member->has_peers |= begins_with(list, "join=");
        const char *data = begins_with(list, "data=") ? list + strlen("data=") : "";
        if (strcspn(data, ",") > 0)
            set_path(&member->data, data, strcspn(data, ","));
    }
}

/* ---- conf files: the syntax of EnvironmentFile in systemd.exec(5) ---- */

/* Returns the text of the file without carriage returns; it is empty if the file is unreadable. */
static char *read_text(const char *path)
{
    char *text = mem_xzalloc(CONF_SIZE_MAX + 1);
    FILE *file = fopen(path, "re");
    if (!file)
        return text;
    size_t size = 0;
    for (int byte; size < CONF_SIZE_MAX && (byte = getc(file)) != EOF;)
        if (byte != '\r')
            text[size++] = (char)byte;
    fclose(file);
    return text;
}

/* Returns a copy of *text up to the first unquoted character of ends, without quotes, escapes and
 * surrounding blanks, and advances *text to that character. */
static char *take_unquoted(const char **text, const char *ends)
{
    const char *from = *text + strspn(*text, " \t");
    char *copy = mem_xalloc(strlen(from) + 1), quote = 0;
    /* kept is the size without the unquoted blanks at the end. */
    size_t size = 0, kept = 0;
    for (; *from && (quote || !strchr(ends, *from)); from++) {
        bool is_escape = *from == '\\' && from[1] && quote != '\'';
        if (is_escape && *++from == '\n')
            continue;
        if (!is_escape && quote && *from == quote)
            quote = 0;
        else if (!is_escape && !quote && size == 0 && strchr("'\"", *from))
            quote = *from;
        else
            copy[size++] = *from;
        if (is_escape || quote || !strchr(BLANKS, *from))
            kept = size;
    }
    copy[kept] = 0;
    *text = from;
    return copy;
}

/* Returns the last value that text assigns to key, or an empty one. The caller frees it. */
static char *find_value(const char *text, const char *key)
{
    char *found = mem_xstrdup("");
    while (*(text += strspn(text, BLANKS))) {
        const char *equals = text + strcspn(text, "=\n");
        if (strchr("#;", *text) || *equals != '=') {
            text += strcspn(text, "\n");
            continue;
        }
        /* The units accept "export"; see contrib/debian/copy-conf. */
        if (begins_with(text, "export ") || begins_with(text, "export\t"))
            text += strlen("export") + strspn(text + strlen("export"), " \t");
        bool is_key = begins_with(text, key) && strcspn(text, "= \t") == strlen(key);
        text = equals + 1;
        char *value = take_unquoted(&text, "\n");
        free(is_key ? found : value);
        found = is_key ? value : found;
    }
    return found;
}

/* Returns the value that word gives to option, either after joined or as the argument that follows
 * previous. The result is empty if there is none. */
static const char *option_value(const char *previous, const char *word, const char *option,
                                const char *joined)
{
    if (strcmp(previous, option) == 0)
        return word;
    return begins_with(word, joined) ? word + strlen(joined) : "";
}

/* Takes the data folder from a command line: OPTIONS overrides the folder that the units name. */
static void take_command_line(struct configured_member *member, const char *line)
{
    char *previous = mem_xstrdup("");
    while (*(line += strspn(line, BLANKS))) {
        char *word = take_unquoted(&line, BLANKS);
        const char *list = option_value(previous, word, "-o", "-o");
        const char *data = option_value(previous, word, "--data", "--data=");
        data = *data ? data : option_value(previous, word, "-d", "-d");
        member->has_peers |= *option_value(previous, word, "--cluster", "--cluster=") ||
                             *option_value(previous, word, "--join", "--join=");
        if (*data)
            set_path(&member->data, data, strlen(data));
        else
            take_mount_options(member, list);
        free(previous);
        previous = word;
    }
    free(previous);
}

static void read_conf(struct configured *configured, const char *folder, const char *file)
{
    char *path = mem_xformat("%s/%s", folder, file), *whole = read_text(path);
    const char *text = whole + (begins_with(whole, BYTE_ORDER_MARK) ? strlen(BYTE_ORDER_MARK) : 0);
    char *mountpoint = find_value(text, "MOUNTPOINT"), *options = find_value(text, "OPTIONS");
    struct configured_member *member = add_member(configured, path);
    member->name = bytes_to_text(bytes_of(file, strlen(file) - strlen(CONF_SUFFIX)));
    member->data = mem_xformat(UNIT_DATA "/%s", member->name);
    char *directory = find_value(text, "DIRECTORY");
    member->is_sync = directory[0] != '\0';
    const char *place = member->is_sync ? directory : mountpoint;
    set_path(&member->mountpoint, place, strlen(place));
    take_command_line(member, options);
    free(directory);
    free(options);
    free(mountpoint);
    free(whole);
    free(path);
}

static int is_conf(const struct dirent *entry)
{
    const char *suffix = strrchr(entry->d_name, '.');
    return entry->d_name[0] != '.' && suffix && strcmp(suffix, CONF_SUFFIX) == 0;
}

static void read_confs(struct configured *configured, const char *folder)
{
    struct dirent **entries = NULL;
    int count = scandir(folder, &entries, is_conf, alphasort);
    for (int i = 0; i < count; i++) {
        read_conf(configured, folder, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
}

/* ---- fstab ---- */

/* Returns the data folder of a line that names none. */
static char *default_folder(const struct mntent *line, const char *mountpoint)
{
    char *own = client_folder_beside(DATADIR_OF_ROOT, mountpoint);
    if (hasmntopt(line, "endpoints") || datadir_is_of_client(own))
        return own;
    free(own);
    return mem_xstrdup(DATADIR_OF_ROOT);
}

static char *flags_of(const struct mntent *line)
{
    static const char *const names[] = {"ro", "noexec", "sync"};
    struct buf list = {0};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (hasmntopt(line, names[i]))
            buf_append_format(&list, "%s%s", list.size ? "," : "", names[i]);
    char *flags = list.size ? bytes_to_text(buf_bytes(&list)) : NULL;
    buf_release(&list);
    return flags;
}

static void read_fstab(struct configured *configured, const char *path)
{
    FILE *table = setmntent(path, "re");
    if (!table)
        return;
    struct mntent line;
    char strings[4 * PATH_MAX];
    while (getmntent_r(table, &line, strings, sizeof(strings))) {
        if (strcmp(line.mnt_type, "concordfs") != 0 && strcmp(line.mnt_type, "fuse.concordfs") != 0)
            continue;
        struct configured_member *member = add_member(configured, path);
        set_path(&member->name, line.mnt_dir, strlen(line.mnt_dir));
        member->mountpoint = mem_xstrdup(member->name);
        member->data = default_folder(&line, member->mountpoint);
        line.mnt_opts[strcspn(line.mnt_opts, "\r")] = 0;
        member->options = mem_xstrdup(line.mnt_opts);
        take_mount_options(member, line.mnt_opts);
        member->flags = flags_of(&line);
    }
    endmntent(table);
}

void configured_read_from(const char *folder, const char *fstab, struct configured *ret)
{
    *ret = (struct configured){0};
    read_confs(ret, folder);
    read_fstab(ret, fstab);
}

void configured_read(struct configured *ret)
{
    configured_read_from("/etc/concordfs", "/etc/fstab", ret);
}

char *configured_start_command(const struct configured_member *member)
{
    if (member->name[0] == '/')
        return mem_xformat("mount %s", member->name);
    if (member->is_sync)
        return mem_xformat("systemctl start concordfs-sync@%s", member->name);
    return mem_xformat("systemctl start concordfs%s@%s", member->mountpoint ? "-mount" : "",
                       member->name);
}

void configured_release(struct configured *configured)
{
    for (size_t i = 0; i < configured->count; i++) {
        free(configured->members[i].name);
        free(configured->members[i].source);
        free(configured->members[i].data);
        free(configured->members[i].mountpoint);
        free(configured->members[i].flags);
        free(configured->members[i].options);
    }
    free(configured->members);
    *configured = (struct configured){0};
}
