#include "fs/program/forecast_text.h"

#include "cluster/command/history/describe.h"
#include "cluster/command/history/hunks.h"
#include "cluster/command/output/terminal.h"

static bool has_same_attributes(const struct forecast_change *change)
{
    return change->before.kind == change->after.kind && change->before.mode == change->after.mode &&
           file_owner_equal(change->before.owner, change->after.owner);
}

static const char *choose_word(const struct forecast_change *change)
{
    if (change->refusal)
        return "rejected";
    if (change->before.kind == TARGET_ABSENT)
        return "created";
    if (change->after.kind == TARGET_ABSENT)
        return "removed";
    if (!change->has_same_content || has_same_attributes(change))
        return "replaced";
    return file_owner_equal(change->before.owner, change->after.owner) ? "mode" : "owner";
}

static void append_escaped(const char *text, struct buf *ret)
{
    terminal_escape(bytes_of_text(text), TERMINAL_NAME, ret);
}

static void append_side(const struct forecast_side *side, struct buf *ret)
{
    const char *kind = side->kind == TARGET_FOLDER ? "folder"
                       : side->kind == TARGET_LINK ? "link"
                                                   : "file";
    buf_append_format(ret, "%s %03o ", kind, (unsigned)side->mode);
    append_escaped(describe_account(side->owner.uid, false), ret);
    buf_append_u8(ret, ':');
    append_escaped(describe_account(side->owner.gid, true), ret);
}

static void append_sides(const struct forecast_change *change, struct buf *ret)
{
    bool shows_before = change->before.kind != TARGET_ABSENT && !has_same_attributes(change);
    bool shows_after = change->after.kind != TARGET_ABSENT;
    if (shows_before)
        append_side(&change->before, ret);
    if (shows_before && shows_after)
        buf_append_format(ret, " -> ");
    if (shows_after)
        append_side(&change->after, ret);
}

static void append_header(const char *sign, const char *top, const struct forecast_side *side,
                          const char *path, struct buf *ret)
{
    bool exists = side->kind == TARGET_REGULAR || side->kind == TARGET_LINK;
    buf_append_format(ret, "%s %s", sign, exists ? top : "/dev/null");
    if (exists)
        append_escaped(path, ret);
    buf_append_u8(ret, '\n');
}

void forecast_text_append(const struct forecast_change *change, struct buf *ret)
{
    struct bytes before = change->before.content, after = change->after.content;
    const char *hidden = change->hidden;
    struct buf hunks = {0};
    if (hunks_is_binary(before) || hunks_is_binary(after))
        hidden = "binary";
    else
        hunks_append(before, after, &hunks);

    buf_append_format(ret, "%-9s", choose_word(change));
    append_escaped(change->path, ret);
    buf_append_u8(ret, '\t');
    if (change->refusal)
        append_escaped(change->refusal, ret);
    else
        append_sides(change, ret);
    if (hidden)
        buf_append_format(ret, "; no diff: %s", hidden);
    buf_append_u8(ret, '\n');
    if (!hidden && hunks.size) {
        append_header("---", "a/", &change->before, change->path, ret);
        append_header("+++", "b/", &change->after, change->path, ret);
        buf_append(ret, buf_bytes(&hunks));
    }
    buf_release(&hunks);
}
