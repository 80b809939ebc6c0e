#include "proto/host_warning.h"

#include <inttypes.h>

#define ELLIPSIS "..."

static const struct {
    const char *word, *before, *after; /* the names are between the last two */
} kinds[HOST_WARNING_KINDS] = {
    [HOST_WARNING_HIDDEN] = {"hidden",
                             "(hidden: it may concern files outside the prefix of the credential)",
                             NULL},
    [HOST_WARNING_INVITATION] = {"invitation_ignored",
                                 "--join is ignored: the invitation is for another prefix, and the "
                                 "host still follows its old one; to change the prefix, stop the "
                                 "client, move its data folder away, and repeat the --join",
                                 NULL},
    [HOST_WARNING_UNREADABLE] = {"unreadable", "--render has taken read access away from ",
                                 "; if a service needs it, let the renderer run chmod"},
    [HOST_WARNING_NO_ACCESS] = {"no_access", "the service may lack access to ",
                                "; the host keeps it more private than it is published, or the "
                                "owner in its rule cannot enter a folder; \"concordfs status\" "
                                "there has the remedy"},
    [HOST_WARNING_OPENED] = {"opened", "owner= has opened ",
                             " to the group of root or of the owner; OpenSSH and PostgreSQL refuse "
                             "such a key; if it is one, run \"chmod 600\" on it in the source, and "
                             "publish with --modes"},
    [HOST_WARNING_EXPOSED] = {"exposed", "all users can read ",
                              ", although a folder above is private in the cluster; give a secret "
                              "mode 600, or else give that folder mode 755"},
    [HOST_WARNING_EDITED] = {"edited", "edited locally: ",
                             "; sync reverts such edits, so publish those that should stay; "
                             "\"concordfs status\" there shows where their copies are"},
    [HOST_WARNING_OUTSIDE] = {"outside_paths", "added outside the PATHs, and so not installed: ",
                              "; this is harmless for a file that is meant for other hosts; if "
                              "the host needs it, restart the client with a further PATH"}};

/* ---- lists ---- */

void host_warnings_assign(struct host_warnings *list, struct bytes encoded)
{
    list->size = (uint16_t)(encoded.size < sizeof list->data ? encoded.size : sizeof list->data);
    if (list->size)
        memcpy(list->data, encoded.data, list->size);
}

bool host_warnings_add(struct host_warnings *list, const struct host_warning *warning)
{
    struct buf longer = {0};
    buf_append(&longer, host_warnings_bytes(list));
    buf_append_varint(&longer, warning->kind);
    buf_append_varint(&longer, (uint64_t)warning->first);
    buf_append_varint(&longer, (uint64_t)warning->last);
    buf_append_varint(&longer, warning->count);
    buf_append_varint(&longer, warning->names.size);
    buf_append(&longer, warning->names);
    bool fits = longer.size <= sizeof list->data;
    if (fits)
        host_warnings_assign(list, buf_bytes(&longer));
    buf_release(&longer);
    return fits;
}

bool host_warnings_next(struct cursor *list, struct host_warning *ret)
{
    while (list->rest.size && !list->failed) {
        uint64_t kind = cursor_varint(list), first = cursor_varint(list);
        uint64_t last = cursor_varint(list), count = cursor_varint(list);
        struct bytes names = cursor_take(list, cursor_varint(list));
        if (list->failed || kind >= HOST_WARNING_KINDS || first > INT64_MAX || last > INT64_MAX)
            continue;
        *ret = (struct host_warning){(enum host_warning_kind)kind, (kv_rev)first, (kv_rev)last,
                                     count, names};
        return true;
    }
    return false;
}

bool host_warnings_find(const struct host_warnings *list, enum host_warning_kind kind,
                        struct host_warning *ret)
{
    struct cursor cursor = cursor_of(host_warnings_bytes(list));
    while (host_warnings_next(&cursor, ret))
        if (ret->kind == kind)
            return true;
    return false;
}

void host_warnings_hide(struct host_warnings *list)
{
    struct host_warnings hidden = {0};
    struct cursor cursor = cursor_of(host_warnings_bytes(list));
    for (struct host_warning warning; host_warnings_next(&cursor, &warning);)
        host_warnings_add(&hidden, &(struct host_warning){.kind = HOST_WARNING_HIDDEN,
                                                          .first = warning.first,
                                                          .last = warning.last});
    *list = hidden;
}

/* ---- names and words ---- */

void host_warning_add_name(struct buf *names, const char *path)
{
    size_t size = strlen(path) + 1;
    if (names->size + size <= HOST_WARNING_NAMES_SIZE) {
        buf_append(names, bytes_of(path, size));
    } else if (!names->size) {
        const char *end = path + size - (HOST_WARNING_NAMES_SIZE - strlen(ELLIPSIS));
        while ((*end & 0xc0) == 0x80) /* inside a character of UTF-8 */
            end++;
        buf_append_format(names, ELLIPSIS "%s%c", end, '\0');
    }
}

const char *host_warning_word(enum host_warning_kind kind)
{
    return kinds[kind].word;
}

static void format_names(const struct host_warning *warning, struct buf *ret)
{
    struct bytes rest = warning->names;
    uint64_t count = 0;
    for (; rest.size && count < HOST_WARNING_NAMES_MAX; count++) {
        size_t size = strnlen((const char *)rest.data, rest.size);
        buf_append_format(ret, "%s\"%.*s\"", count ? ", " : "", (int)size, (const char *)rest.data);
        rest = bytes_skip(rest, size < rest.size ? size + 1 : size);
    }
    if (warning->count > count)
        buf_append_format(ret, " and %" PRIu64 " more", warning->count - count);
}

void host_warning_format(const struct host_warning *warning, struct buf *ret)
{
    buf_append(ret, bytes_of_text(kinds[warning->kind].before));
    if (!kinds[warning->kind].after)
        return;
    format_names(warning, ret);
    buf_append(ret, bytes_of_text(kinds[warning->kind].after));
}
