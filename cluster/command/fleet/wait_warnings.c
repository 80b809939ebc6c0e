#include "cluster/command/fleet/wait_warnings.h"

#include "cluster/command/hosts/survey_format.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/hash.h"

#define LINES_MAX 3 /* of each kind */
#define NAMES_MAX 5 /* on each line */

/* The warning of one kind of one host. */
struct noted {
    struct hash_link link;
    struct member_key id;
    char name[FLEET_NAME_SIZE];
    enum host_warning_kind kind;
    struct buf text;
};

static struct noted *noted_of(struct hash_link *link)
{
    return container_of(link, struct noted, link);
}

/* ---- collecting ---- */

static void keep(struct wait_warnings *warnings, const struct fleet_host *host,
                 const struct host_warning *warning)
{
    uint64_t hash = hash_bytes(warning->kind, bytes_of(&host->id, sizeof host->id));
    HASH_TABLE_FOR_HASH(link, &warnings->by_host, hash)
        if (noted_of(link)->kind == warning->kind &&
            memcmp(&noted_of(link)->id, &host->id, sizeof host->id) == 0)
            return;
    struct noted *noted = mem_xalloc(sizeof *noted);
    *noted = (struct noted){.id = host->id, .kind = warning->kind};
    memcpy(noted->name, host->name, sizeof noted->name);
    host_warning_format(warning, &noted->text);
    hash_table_insert(&warnings->by_host, &noted->link, hash);
}

/* A warning counts once the host has a result, because --on-change may still correct the modes. The
 * standing warning of a host that has gone is no longer news. No change causes an edit. */
static bool concerns(const struct host_warning *warning, const struct survey_host *host,
                     kv_rev revision)
{
    if (warning->kind == HOST_WARNING_EDITED)
        return false;
    if (warning->last == HOST_WARNING_STANDING)
        return host->presence.is_connected || host->presence.is_one_shot;
    const struct wanted_change change = {.cluster_id = host->prefix->judged.wanted.cluster_id,
                                         .revision = revision};
    enum standing standing = standing_of(&host->presence, &change);
    return revision && warning->first <= revision && revision <= warning->last &&
           (standing == STANDING_APPLIED || standing == STANDING_FAILED);
}

void wait_warnings_note(struct wait_warnings *warnings, const struct survey_host *host,
                        kv_rev revision)
{
    struct cursor list = survey_warnings_of(host);
    for (struct host_warning warning; host_warnings_next(&list, &warning);)
        if (concerns(&warning, host, revision))
            keep(warnings, &host->record, &warning);
}

void wait_warnings_release(struct wait_warnings *warnings)
{
    HASH_TABLE_FOR_EACH(link, &warnings->by_host) {
        buf_release(&noted_of(link)->text);
        free(noted_of(link));
    }
    hash_table_release(&warnings->by_host);
}

/* ---- grouping ---- */

/* Hosts with the same text. They are neighbours in the sorted array. */
struct group {
    const struct noted *hosts;
    size_t count;
};

static int compare_noted(const void *left_pointer, const void *right_pointer)
{
    const struct noted *left = left_pointer, *right = right_pointer;
    int order = bytes_compare(buf_bytes(&left->text), buf_bytes(&right->text));
    return order ? order : strverscmp(left->name, right->name);
}

/* Puts the largest group first. */
static int compare_groups(const void *left_pointer, const void *right_pointer)
{
    const struct group *left = left_pointer, *right = right_pointer;
    if (left->count != right->count)
        return left->count > right->count ? -1 : 1;
    return strverscmp(left->hosts->name, right->hosts->name);
}

/* Sorts hosts, and returns the number of groups in ret. */
static size_t find_groups(struct noted *hosts, size_t count, struct group *ret)
{
    size_t group_count = 0;
    qsort(hosts, count, sizeof *hosts, compare_noted);
    for (size_t i = 0; i < count; i++) {
        if (!i || !bytes_equal(buf_bytes(&hosts[i].text), buf_bytes(&hosts[i - 1].text)))
            ret[group_count++] = (struct group){&hosts[i], 0};
        ret[group_count - 1].count++;
    }
    qsort(ret, group_count, sizeof *ret, compare_groups);
    return group_count;
}

/* ---- lines ---- */

static void append_untrusted(struct bytes text, struct buf *ret)
{
    struct buf escaped = {0};
    terminal_escape(text, TERMINAL_NAME, &escaped);
    terminal_escape_ci_commands(buf_bytes(&escaped), ret);
    buf_release(&escaped);
}

static void format_group(const struct group *group, struct buf *ret)
{
    for (size_t i = 0; i < group->count && i < NAMES_MAX; i++) {
        buf_append_format(ret, "%s", i ? ", " : "");
        append_untrusted(bytes_of_text(group->hosts[i].name), ret);
    }
    if (group->count > NAMES_MAX)
        buf_append_format(ret, " and %zu more", group->count - NAMES_MAX);
    buf_append_format(ret, ": ");
    append_untrusted(buf_bytes(&group->hosts->text), ret);
}

/* count is the number of hosts in all groups. */
static void format_groups(const struct group *groups, size_t group_count, size_t count,
                          const char *command, struct buf *ret)
{
    for (size_t i = 0; i < group_count && i < LINES_MAX; count -= groups[i++].count) {
        buf_append_format(ret, "concordfs %s: warning: ", command);
        if (groups[i].hosts->kind == HOST_WARNING_HIDDEN)
            buf_append_format(ret, "%zu host%s with files outside the prefix of the credential %s",
                              count, count == 1 ? "" : "s",
                              count == 1 ? "has a warning" : "have warnings");
        else if (i == LINES_MAX - 1 && group_count > LINES_MAX)
            buf_append_format(ret,
                              "%zu more hosts have this warning for other files; see \"concordfs "
                              "host list --json\"",
                              count);
        else
            format_group(&groups[i], ret);
        buf_append_u8(ret, '\n');
    }
}

void wait_warnings_format(const struct wait_warnings *warnings, const char *command,
                          struct buf *ret)
{
    struct noted *hosts = mem_xalloc((warnings->by_host.count + 1) * sizeof *hosts);
    struct group *groups = mem_xalloc((warnings->by_host.count + 1) * sizeof *groups);
    for (enum host_warning_kind kind = 0; kind < HOST_WARNING_KINDS; kind++) {
        size_t count = 0;
        HASH_TABLE_FOR_EACH(link, &warnings->by_host)
            if (noted_of(link)->kind == kind)
                hosts[count++] = *noted_of(link);
        format_groups(groups, find_groups(hosts, count, groups), count, command, ret);
    }
    free(groups);
    free(hosts);
}
