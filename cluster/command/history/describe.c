#include "cluster/command/history/describe.h"

#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

#include "proto/layout.h"
#include "proto/rollout.h"
#include "proto/xattr.h"

#define NAME_CACHE_SIZE 32
#define ACCOUNT_NAME_SIZE 256

static const struct {
    unsigned aspect;
    const char *name;
} aspect_names[] = {
    {HISTORY_TYPE, "type"},   {HISTORY_CONTENT, "content"}, {HISTORY_MODE, "mode"},
    {HISTORY_OWNER, "owner"}, {HISTORY_XATTRS, "xattrs"},   {HISTORY_MTIME, "mtime"},
    {HISTORY_LINKS, "links"},
};

const char *describe_kind(enum change_kind kind)
{
    static const char *const names[] = {"created", "deleted", "modified", "renamed", "exchanged"};
    return names[kind];
}

const char *describe_type(enum meta_type type)
{
    static const char *const names[] = {"file",        "symlink",      "fifo",     "socket",
                                        "char-device", "block-device", "directory"};
    return names[type];
}

unsigned describe_mode(const struct history_state *state)
{
    if (state->meta.has_mode)
        return state->meta.mode;
    return state->meta.type == META_DIRECTORY ? 0755 : 0644;
}

const char *describe_account(uint32_t id, bool is_group)
{
    static struct {
        uint32_t id;
        char name[ACCOUNT_NAME_SIZE];
    } cache[2][NAME_CACHE_SIZE];
    size_t slot = id % NAME_CACHE_SIZE;
    char *name = cache[is_group][slot].name;
    if (name[0] && cache[is_group][slot].id == id)
        return name;
    const struct passwd *user = is_group ? NULL : getpwuid(id);
    const struct group *group = is_group ? getgrgid(id) : NULL;
    if (user || group)
        snprintf(name, ACCOUNT_NAME_SIZE, "%s", user ? user->pw_name : group->gr_name);
    else
        snprintf(name, ACCOUNT_NAME_SIZE, "%" PRIu32, id);
    cache[is_group][slot].id = id;
    return name;
}

struct bytes describe_program(const struct author *author)
{
    return bytes_of(author->program, strnlen(author->program, sizeof(author->program)));
}

const char *describe_take_aspect(unsigned *aspects)
{
    for (size_t i = 0; i < ARRAY_COUNT(aspect_names); i++) {
        if (*aspects & aspect_names[i].aspect) {
            *aspects &= ~aspect_names[i].aspect;
            return aspect_names[i].name;
        }
    }
    return NULL;
}

static void append_type(const struct meta *meta, struct buf *ret)
{
    buf_append(ret, bytes_of_text(describe_type(meta->type)));
    if (meta->type == META_CHAR_DEVICE || meta->type == META_BLOCK_DEVICE)
        buf_append_format(ret, " %u:%u", major(meta->rdev), minor(meta->rdev));
}

void describe_owner(const struct meta *meta, struct buf *ret)
{
    if (!meta->has_owner) {
        buf_append(ret, BYTES_LITERAL("default"));
        return;
    }
    buf_append_format(ret, "%s:", describe_account(meta->uid, false));
    buf_append(ret, bytes_of_text(describe_account(meta->gid, true)));
}

/* Appends the names that one has and other lacks. If changed is set, it also marks other values. */
static void append_xattrs(const struct meta *one, const struct meta *other, const char *missing,
                          const char *changed, struct buf *ret)
{
    for (size_t i = 0; i < one->xattr_count; i++) {
        bool is_found;
        const struct meta_xattr *xattr = &one->xattrs[i];
        size_t place = xattr_place(other, xattr->name, &is_found);
        if (is_found && (!changed || bytes_equal(xattr->value, other->xattrs[place].value)))
            continue;
        buf_append_format(ret, " %s", is_found ? changed : missing);
        buf_append(ret, xattr->name);
    }
}

static void append_values(const struct history_difference *difference, unsigned aspect,
                          struct buf *ret)
{
    const struct meta *before = &difference->before.meta, *after = &difference->after.meta;
    if (aspect == HISTORY_MODE) {
        unsigned from = describe_mode(&difference->before), to = describe_mode(&difference->after);
        if (from == to)
            buf_append_format(ret, before->has_mode ? " %04o -> default" : " default -> %04o", to);
        else
            buf_append_format(ret, " %04o -> %04o", from, to);
    } else if (aspect == HISTORY_XATTRS) {
        append_xattrs(before, after, "-", NULL, ret);
        append_xattrs(after, before, "+", "", ret);
    } else if (aspect == HISTORY_TYPE || aspect == HISTORY_OWNER) {
        void (*append)(const struct meta *, struct buf *) =
            aspect == HISTORY_TYPE ? append_type : describe_owner;
        buf_append_u8(ret, ' ');
        append(before, ret);
        buf_append(ret, BYTES_LITERAL(" -> "));
        append(after, ret);
    }
}

void describe_aspects(const struct history_difference *difference, unsigned aspects,
                      struct buf *ret)
{
    const char *separator = "";
    aspects &= difference->aspects & ~(unsigned)HISTORY_CONTENT;
    for (size_t i = 0; i < ARRAY_COUNT(aspect_names); i++) {
        if (!(aspects & aspect_names[i].aspect))
            continue;
        buf_append_format(ret, "%s%s", separator, aspect_names[i].name);
        append_values(difference, aspect_names[i].aspect, ret);
        separator = ", ";
    }
}

void describe_path(const struct location *location, struct bytes key, bool is_directory,
                   struct buf *ret)
{
    location_append_path(location, key, ret);
    if (is_directory && (ret->size == 0 || ret->data[ret->size - 1] != '/'))
        buf_append_u8(ret, '/');
}

void describe_change(const struct location *location, const struct file_change *change,
                     struct buf *ret)
{
    const struct history_difference *difference = &change->difference;
    unsigned aspects = difference->aspects & ~(unsigned)(HISTORY_EXISTENCE | HISTORY_CONTENT);
    /* The time changes with everything else, so it is named only if it is the sole difference. */
    if (aspects != difference->aspects || aspects != HISTORY_MTIME)
        aspects &= ~(unsigned)HISTORY_MTIME;
    if (change->kind == CHANGE_RENAMED || change->kind == CHANGE_EXCHANGED) {
        describe_path(location, change->from, difference->is_directory, ret);
        buf_append(ret, bytes_of_text(change->kind == CHANGE_RENAMED ? " -> " : " <-> "));
    }
    describe_path(location, difference->key, difference->is_directory, ret);
    if (change->kind == CHANGE_MODIFIED && change->from.size) {
        buf_append(ret, BYTES_LITERAL(" (replaced by "));
        describe_path(location, change->from, false, ret);
        buf_append_u8(ret, ')');
    }
    if (aspects) {
        bool has_content = difference->aspects & HISTORY_CONTENT;
        buf_append(ret, bytes_of_text(has_content ? " (content, " : " ("));
        describe_aspects(difference, aspects, ret);
        buf_append_u8(ret, ')');
    }
}

void describe_author(const struct note *note, struct buf *ret)
{
    if (!note) {
        buf_append(ret, BYTES_LITERAL("unknown"));
        return;
    }
    const struct author *author = &note->author;
    if (note->publisher.size)
        buf_append(ret, note->publisher);
    else if (note->api_user.size)
        buf_append(ret, note->api_user);
    else if (author->requester.size)
        buf_append(ret, author->requester);
    else if (rollout_is_author(author))
        buf_append(ret, BYTES_LITERAL("leader"));
    else
        buf_append(
            ret, bytes_of_text(author->has_uid ? describe_account(author->uid, false) : "unknown"));
    if (!author->requester.size) {
        buf_append_u8(ret, '@');
        buf_append(ret, note->host);
    }
    if (author->has_login_uid && !(author->has_uid && author->uid == author->login_uid))
        buf_append_format(ret, " (login %s)", describe_account(author->login_uid, false));
    if (note->publisher.size)
        buf_append_format(ret, "  credential %016" PRIx64, note->publisher_id);
    if (note->api_user.size || author->program[0]) {
        buf_append(ret, BYTES_LITERAL("  "));
        buf_append(ret, note->api_user.size ? BYTES_LITERAL("etcd API") : describe_program(author));
    }
}

bool describe_author_matches(const struct note *note, const char *words)
{
    struct buf text = {0};
    char *copy = bytes_to_text(bytes_of_text(words)), *rest = copy;
    bool is_match = true;
    describe_author(note, &text);
    buf_append_u8(&text, '\0');
    for (const char *word; is_match && (word = strsep(&rest, " ")) != NULL;)
        is_match = strcasestr((const char *)text.data, word) != NULL;
    free(copy);
    buf_release(&text);
    return is_match;
}

void describe_action(const struct note *note, struct buf *ret)
{
    if (note->action == HISTORY_RESTORE && note->pin.size)
        buf_append_format(ret, "restored the pin \"%.*s\"", (int)note->pin.size,
                          (const char *)note->pin.data);
    else if (note->action == HISTORY_RESTORE)
        buf_append_format(ret, "restored revision %" PRId64, note->source);
    else if (note->action == HISTORY_UNDO)
        buf_append_format(ret, "undid the command of revision %" PRId64, note->source);
    else if (note->action == HISTORY_PUBLISH)
        buf_append(ret, BYTES_LITERAL("published"));
}

/* ---- the summary of a command ---- */

/* Shortens *common until it is key, or a folder above it. */
static void widen(struct bytes *common, struct bytes key)
{
    while (common->size && !history_is_within(key, *common))
        *common = history_parent_of(*common).key;
}

struct bytes command_common_key(const struct file_change *changes, size_t count,
                                bool *ret_is_folder)
{
    CHECK(count > 0);
    struct bytes common = changes[0].difference.key;
    for (size_t i = 0; i < count; i++) {
        widen(&common, changes[i].difference.key);
        if (changes[i].from.size)
            widen(&common, changes[i].from);
    }
    *ret_is_folder = count > 1 || changes[0].difference.is_directory ||
                     common.size < changes[0].difference.key.size;
    return common;
}

/* Appends "2,500". */
static void append_number(size_t number, struct buf *ret)
{
    size_t unit = 1;
    while (number / unit >= 1000)
        unit *= 1000;
    buf_append_format(ret, "%zu", number / unit);
    while ((unit /= 1000) > 0)
        buf_append_format(ret, ",%03zu", number / unit % 1000);
}

/* Folders are counted only if no file has that kind of change. */
static void append_counts(const struct file_change *changes, size_t count, struct buf *ret)
{
    size_t counts[CHANGE_EXCHANGED + 1][2] = {0}; /* by kind, and by is_directory */
    const char *separator = "";
    for (size_t i = 0; i < count; i++)
        counts[changes[i].kind][changes[i].difference.is_directory]++;
    for (enum change_kind kind = CHANGE_CREATED; kind <= CHANGE_EXCHANGED; kind++) {
        bool is_folders = counts[kind][false] == 0;
        size_t number = counts[kind][is_folders];
        if (!number)
            continue;
        buf_append_format(ret, "%s%s ", separator, describe_kind(kind));
        append_number(number, ret);
        buf_append_format(ret, " %s%s", is_folders ? "folder" : "file", number > 1 ? "s" : "");
        separator = ", ";
    }
}

void command_summarize(const struct location *location, const struct file_change *changes,
                       size_t count, struct buf *ret)
{
    if (count == 1) {
        buf_append_format(ret, "%s ", describe_kind(changes->kind));
        describe_change(location, changes, ret);
        return;
    }
    bool is_folder;
    struct bytes common = command_common_key(changes, count, &is_folder);
    append_counts(changes, count, ret);
    buf_append(ret, BYTES_LITERAL(" in "));
    describe_path(location, common, is_folder, ret);
}
