#include "cluster/command/history/command_summary.h"

#include "cluster/command/history/describe.h"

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
