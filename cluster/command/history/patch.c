#include "cluster/command/history/patch.h"

#include <inttypes.h>
#include <unistd.h>

#include "cluster/command/history/describe.h"
#include "cluster/command/history/erased.h"
#include "cluster/command/history/hunks.h"
#include "proto/base/limits.h"
#include "proto/history_edit.h"

/* git's object ids of no file and of an empty one. Without them, patch takes the deletion of an
 * empty file for a reversed patch. */
#define NO_OBJECT "0000000"
#define EMPTY_OBJECT "e69de29"

/* One side of the diff of a file. */
struct side {
    struct bytes key;
    const struct history_state *state; /* NULL: there is no file or link */
    struct bytes content;
};

void patch_writer_restart(struct patch_writer *writer)
{
    change_list_clear(&writer->retyped);
}

void patch_writer_release(struct patch_writer *writer)
{
    buf_release(&writer->before);
    buf_release(&writer->after);
    change_list_release(&writer->retyped);
    patch_batch_release(&writer->batch);
}

/* ---- names ---- */

/* Returns the size of the first character of text if it needs no escape, and otherwise 0. */
static size_t plain_size(struct bytes text)
{
    uint8_t first = text.data[0];
    /* The C1 control characters, U+0080 to U+009F, in UTF-8. */
    bool is_c1 = first == 0xc2 && text.size > 1 && text.data[1] < 0xa0;
    if (first < ' ' || first == 0x7f || is_c1 || first == '"' || first == '\\')
        return 0;
    return bytes_utf8_size(text);
}

/* Escapes as C does. Returns true if text needs quotes. */
static bool append_escaped(struct bytes text, struct buf *ret)
{
    bool needs_quotes = false;
    while (text.size) {
        size_t size = plain_size(text);
        uint8_t first = text.data[0];
        if (size)
            buf_append(ret, bytes_of(text.data, size));
        else if (first == '"' || first == '\\')
            buf_append_format(ret, "\\%c", first);
        else
            buf_append_format(ret, "\\%03o", first);
        needs_quotes |= size == 0 || first == ' ';
        text = bytes_skip(text, size ? size : 1);
    }
    return needs_quotes;
}

static void append_name(const struct patch_writer *writer, const char *lead, const char *prefix,
                        struct bytes key, struct buf *ret)
{
    struct buf path = {0}, escaped = {0};
    location_append_patch_path(writer->location, key, &path);
    const char *quote = append_escaped(buf_bytes(&path), &escaped) ? "\"" : "";
    buf_append_format(ret, "%s%s%s", lead, quote, prefix);
    buf_append(ret, buf_bytes(&escaped));
    buf_append(ret, bytes_of_text(quote));
    buf_release(&path);
    buf_release(&escaped);
}

/* ---- comments ---- */

static void begin_comment(const struct patch_writer *writer, struct bytes key, struct buf *ret)
{
    append_name(writer, "# ", "", key, ret);
    buf_append(ret, BYTES_LITERAL(": "));
}

static bool has_content(const struct history_state *state)
{
    return state->exists && (state->meta.type == META_FILE || state->meta.type == META_SYMLINK);
}

/* Names the attributes that have changed, and the creation or deletion of what has no content. */
static void comment_attributes(const struct patch_writer *writer, const struct file_change *change,
                               unsigned aspects, struct buf *ret)
{
    const struct history_difference *difference = &change->difference;
    const struct history_state *state =
        difference->after.exists ? &difference->after : &difference->before;
    struct buf text = {0};
    if (change->kind == CHANGE_MODIFIED)
        describe_aspects(difference, aspects, &text);
    else if (!has_content(state))
        buf_append_format(&text, "%s %s", describe_type(state->meta.type),
                          describe_kind(change->kind));
    if (text.size) {
        begin_comment(writer, difference->key, ret);
        append_escaped(buf_bytes(&text), ret);
        if (change->kind != CHANGE_MODIFIED && change->from.size)
            append_name(writer, ", was ", "", change->from, ret);
        buf_append_u8(ret, '\n');
    }
    buf_release(&text);
}

/* Names the attributes of a new file or folder that patch would not give it. */
static void comment_creation(const struct patch_writer *writer,
                             const struct history_difference *difference, bool has_header,
                             struct buf *ret)
{
    const struct meta *meta = &difference->after.meta;
    struct history_state usual = {.meta.type = meta->type};
    struct buf text = {0};
    if (!has_header && meta->type != META_SYMLINK &&
        describe_mode(&difference->after) != describe_mode(&usual))
        buf_append_format(&text, ", mode %04o", describe_mode(&difference->after));
    if (meta->has_owner && (meta->uid != geteuid() || meta->gid != getegid())) {
        buf_append(&text, BYTES_LITERAL(", owner "));
        describe_owner(meta, &text);
    }
    for (size_t i = 0; i < meta->xattr_count; i++) {
        buf_append(&text, bytes_of_text(i ? " +" : ", xattrs +"));
        buf_append(&text, meta->xattrs[i].name);
    }
    if (text.size) {
        begin_comment(writer, difference->key, ret);
        buf_append(ret, BYTES_LITERAL("created with"));
        append_escaped(bytes_skip(buf_bytes(&text), 1), ret);
        buf_append_u8(ret, '\n');
    }
    buf_release(&text);
}

static void comment_content(const struct patch_writer *writer, const char *what,
                            const struct side *before, const struct side *after, struct buf *ret)
{
    begin_comment(writer, after->key, ret);
    if (before->state && after->state)
        buf_append_format(ret, "%s changed, %" PRIu64 " -> %" PRIu64 " bytes\n", what,
                          before->state->size, after->state->size);
    else if (before->state)
        buf_append_format(ret, "%s deleted, %" PRIu64 " bytes\n", what, before->state->size);
    else if (after->state)
        buf_append_format(ret, "%s created, %" PRIu64 " bytes\n", what, after->state->size);
}

static void comment_erased(const struct patch_writer *writer, const struct file_change *change,
                           struct buf *ret)
{
    const struct history_difference *difference = &change->difference;
    bool is_only_old = difference->before.is_erased && !erased_version_of(change);
    begin_comment(writer, difference->key, ret);
    buf_append(ret, bytes_of_text(describe_kind(change->kind)));
    if (change->kind == CHANGE_RENAMED)
        append_name(writer, " from ", "", change->from, ret);
    buf_append_format(ret, ", but the %scontent was erased\n", is_only_old ? "old " : "");
}

/* ---- files and links ---- */

static unsigned git_mode(const struct history_state *state)
{
    return state->meta.type == META_SYMLINK ? 0120000 : 0100000 | describe_mode(state);
}

static void append_header(const struct patch_writer *writer, const struct side *before,
                          const struct side *after, struct buf *ret)
{
    append_name(writer, "diff --git ", "a/", before->key, ret);
    append_name(writer, " ", "b/", after->key, ret);
    buf_append_u8(ret, '\n');
    if (before->state && after->state) {
        /* patch changes a link only if the header says that it is one */
        if (git_mode(before->state) != git_mode(after->state) ||
            after->state->meta.type == META_SYMLINK)
            buf_append_format(ret, "old mode %06o\nnew mode %06o\n", git_mode(before->state),
                              git_mode(after->state));
    } else if (after->state) {
        buf_append_format(ret, "new file mode %06o\n%s", git_mode(after->state),
                          after->state->size ? "" : "index " NO_OBJECT ".." EMPTY_OBJECT "\n");
    } else if (before->state) {
        buf_append_format(ret, "deleted file mode %06o\n%s", git_mode(before->state),
                          before->state->size ? "" : "index " EMPTY_OBJECT ".." NO_OBJECT "\n");
    }
    if (!bytes_equal(before->key, after->key)) {
        append_name(writer, "rename from ", "", before->key, ret);
        append_name(writer, "\nrename to ", "", after->key, ret);
        buf_append_u8(ret, '\n');
    }
}

static void append_label(const struct patch_writer *writer, const char *lead, const char *prefix,
                         const struct side *side, struct buf *ret)
{
    if (side->state)
        append_name(writer, lead, prefix, side->key, ret);
    else
        buf_append_format(ret, "%s/dev/null", lead);
    buf_append_u8(ret, '\n');
}

static void append_diff(const struct patch_writer *writer, const struct side *before,
                        const struct side *after, struct buf *ret)
{
    bool is_equal = bytes_equal(before->content, after->content);
    if (is_equal && before->state && after->state && bytes_equal(before->key, after->key) &&
        git_mode(before->state) == git_mode(after->state))
        return;
    append_header(writer, before, after, ret);
    if (is_equal)
        return;
    append_label(writer, "--- ", "a/", before, ret);
    append_label(writer, "+++ ", "b/", after, ret);
    hunks_append(before->content, after->content, ret);
}

/* A change of the type is a deletion and a creation. */
static void append_file(const struct patch_writer *writer, const struct side *before,
                        const struct side *after, struct buf *ret)
{
    if (!before->state || !after->state || before->state->meta.type == after->state->meta.type) {
        append_diff(writer, before, after, ret);
        return;
    }
    append_diff(writer, before, &(struct side){.key = before->key}, ret);
    append_diff(writer, &(struct side){.key = after->key}, after, ret);
}

/* ---- reading contents ---- */

static bool is_large(const struct side *side)
{
    return side->state && side->state->size > PATCH_FILE_SIZE_MAX;
}

static struct bytes old_key_of(const struct file_change *change)
{
    return change->kind == CHANGE_RENAMED ? change->from : change->difference.key;
}

static bool needs_contents(const struct file_change *change)
{
    return change->kind == CHANGE_RENAMED || change->difference.aspects & CHANGE_CONTENT_ASPECTS;
}

/* Adds the contents of changes to the batch, until that has limit contents. */
static void fill_batch(struct patch_writer *writer, const struct file_change *changes, size_t count,
                       size_t limit)
{
    struct patch_batch *batch = &writer->batch;
    for (size_t i = 0; i < count && batch->count < limit && !patch_batch_is_full(batch); i++) {
        const struct file_change *change = &changes[i];
        const struct history_difference *difference = &change->difference;
        if (!needs_contents(change))
            continue;
        patch_batch_add(batch, old_key_of(change), change->before_revision, &difference->before);
        if (!writer->read_after)
            patch_batch_add(batch, difference->key, change->after_revision, &difference->after);
    }
}

/* Reads one side of the first of changes into memory, which is writer->before or writer->after. If
 * the batch lacks it, a new batch begins with that change. */
static enum err_code read_side(struct patch_writer *writer, const struct file_change *changes,
                               size_t count, struct side *side, struct buf *memory, struct err *err)
{
    struct patch_batch *batch = &writer->batch;
    bool is_after = memory == &writer->after, is_local = is_after && writer->read_after;
    kv_rev revision = is_after ? changes->after_revision : changes->before_revision;
    enum err_code code = ERR_OK;
    if (!side->state || side->state->size == 0)
        return ERR_OK;
    buf_clear(memory);
    if (!is_local && patch_batch_admits(batch, side->state) &&
        !patch_batch_take(batch, side->key, revision, memory)) {
        size_t guesses = patch_batch_begin(batch);
        fill_batch(writer, changes, count, SIZE_MAX);
        fill_batch(writer, writer->expected, writer->expected_count, batch->count + guesses);
        code = patch_batch_read(batch, writer->client, err);
        (void)patch_batch_take(batch, side->key, revision, memory);
    }
    if (!code && !memory->size)
        code = is_local ? writer->read_after(writer, side->key, memory, err)
                        : reader_content(writer->client, side->key, revision, memory, err);
    side->content = buf_bytes(memory);
    return code;
}

/* ---- keys that change between file and folder ---- */

/* Returns true if patch cannot create key, because something that it deletes is in the way. */
static bool is_obstructed(struct patch_writer *writer, const struct file_change *changes,
                          size_t count, size_t index)
{
    struct change_list *retyped = &writer->retyped;
    const struct history_difference *difference = &changes[index].difference;
    struct bytes key = difference->key;
    /* A key with two changes, one of them a deletion, has changed between file and folder. retyped
     * is a stack of such keys, which may still have changes below them. */
    if (index + 1 < count && bytes_equal(key, changes[index + 1].difference.key) &&
        (changes[index].kind == CHANGE_DELETED || changes[index + 1].kind == CHANGE_DELETED))
        change_list_add(retyped, &(struct history_difference){.key = key}, 0, 0);
    /* In the order of keys, those that begin with a retyped key are adjacent. */
    while (retyped->count &&
           !bytes_starts_with(key, retyped->items[retyped->count - 1].difference.key))
        retyped->count--;
    for (size_t i = 0; i < retyped->count && changes[index].kind == CHANGE_CREATED; i++)
        if (history_is_within(key, retyped->items[i].difference.key))
            return true;
    return false;
}

/* ---- one change ---- */

static const char erased_reason[] = "erased";

/* Reads both contents if they may differ. Sets *ret_reason if no diff of them can be shown. change
 * is the first of count. */
static enum err_code read_contents(struct patch_writer *writer, const struct file_change *change,
                                   size_t count, struct side *before, struct side *after,
                                   const char **ret_reason, struct err *err)
{
    bool is_move = change->kind == CHANGE_RENAMED;
    if (!needs_contents(change))
        return ERR_OK;
    if (change->difference.before.is_erased || change->difference.after.is_erased) {
        *ret_reason = erased_reason;
        return ERR_OK;
    }
    if (is_large(before) || is_large(after)) {
        const struct history_difference *difference = &change->difference;
        if (!is_move || difference->before.size != difference->after.size)
            *ret_reason = "large file";
        return ERR_OK;
    }
    enum err_code code = read_side(writer, change, count, before, &writer->before, err);
    if (code == ERR_OK)
        code = read_side(writer, change, count, after, &writer->after, err);
    if (erased_is_cause(code, err)) {
        *ret_reason = erased_reason;
        return ERR_OK;
    }
    if (bytes_equal(before->content, after->content))
        return code;
    if (hunks_is_binary(before->content) || hunks_is_binary(after->content))
        *ret_reason = "binary file";
    else if (writer->hides_content)
        *ret_reason = "private file";
    return code;
}

enum err_code patch_append(struct patch_writer *writer, const struct file_change *changes,
                           size_t count, size_t index, struct buf *ret, struct err *err)
{
    const struct file_change *change = &changes[index];
    const struct history_difference *difference = &change->difference;
    struct side before = {.key = old_key_of(change),
                          .state = has_content(&difference->before) ? &difference->before : NULL};
    struct side after = {.key = difference->key,
                         .state = has_content(&difference->after) ? &difference->after : NULL};
    unsigned aspects = HISTORY_TYPE | HISTORY_OWNER | HISTORY_XATTRS;
    const char *reason = NULL;
    enum err_code code = ERR_OK;
    writer->has_met_erased = false;
    if (change->kind == CHANGE_EXCHANGED) {
        begin_comment(writer, difference->key, ret);
        append_name(writer, "exchanged with ", "", change->from, ret);
        buf_append_u8(ret, '\n');
        return ERR_OK;
    }
    if (is_obstructed(writer, changes, count, index))
        reason = "file in place of another type";
    else if (difference->before.exists && !before.state)
        reason = "special file";
    else
        code = read_contents(writer, change, count - index, &before, &after, &reason, err);
    if (code != ERR_OK)
        return code;
    /* The header of a diff has the mode. Without a diff, the comment must name it. */
    comment_attributes(writer, change, reason || !after.state ? aspects | HISTORY_MODE : aspects,
                       ret);
    if (change->kind == CHANGE_CREATED)
        comment_creation(writer, difference, after.state && !reason, ret);
    if (!before.state && !after.state)
        return ERR_OK;
    writer->has_met_erased = reason == erased_reason;
    if (!reason)
        append_file(writer, &before, &after, ret);
    else if (writer->has_met_erased)
        comment_erased(writer, change, ret);
    else if (before.state || !difference->before.exists)
        comment_content(writer, reason, &before, &after, ret);
    return ERR_OK;
}

/* ---- reading contents in batches ---- */

#define FILE_SIZE_ADMITTED (256 * KIB)
#define GUESSES_FIRST 64

struct patch_batch_file {
    struct bytes key, content;
    kv_rev revision;
};

bool patch_batch_admits(const struct patch_batch *batch, const struct history_state *state)
{
    return !batch->is_refused && state->exists && state->size > 0 &&
           state->size <= FILE_SIZE_ADMITTED && !state->is_erased &&
           (state->meta.type == META_FILE || state->meta.type == META_SYMLINK);
}

size_t patch_batch_begin(struct patch_batch *batch)
{
    size_t guesses = batch->files ? 2 * batch->taken_count : GUESSES_FIRST;
    arena_clear(&batch->arena);
    *batch = (struct patch_batch){.arena = batch->arena};
    batch->files = arena_alloc(&batch->arena, HISTORY_PAGE_MAX * sizeof *batch->files);
    return guesses;
}

bool patch_batch_is_full(const struct patch_batch *batch)
{
    return batch->count == HISTORY_PAGE_MAX || batch->size >= CLIENT_CHUNK_BYTES;
}

void patch_batch_add(struct patch_batch *batch, struct bytes key, kv_rev revision,
                     const struct history_state *state)
{
    if (patch_batch_is_full(batch) || !patch_batch_admits(batch, state))
        return;
    batch->files[batch->count++] =
        (struct patch_batch_file){.key = arena_copy(&batch->arena, key), .revision = revision};
    batch->size += key.size + state->size;
}

enum err_code patch_batch_read(struct patch_batch *batch, struct client *client, struct err *err)
{
    struct buf paths = {0};
    struct history_result result;
    kv_rev *revisions = ARENA_NEW_ARRAY(&batch->arena, kv_rev, batch->count);
    for (size_t i = 0; i < batch->count; i++) {
        history_edit_append(&(struct history_edit){.key = batch->files[i].key}, &paths);
        revisions[i] = batch->files[i].revision;
    }
    struct history_query query = {.kind = HISTORY_CONTENTS,
                                  .serializable = true,
                                  .edits = buf_bytes(&paths),
                                  .revisions = revisions,
                                  .revision_count = batch->count};
    enum err_code code = client_query_history(client, &query, &result, err);
    buf_release(&paths);
    for (size_t i = 0; !code && i < result.answer_count && i < batch->count; i++)
        batch->files[i].content = arena_copy(&batch->arena, result.answers[i]);
    batch->is_refused = code == ERR_INVALID || code == ERR_DENIED;
    return batch->is_refused ? ERR_OK : code;
}

bool patch_batch_take(struct patch_batch *batch, struct bytes key, kv_rev revision, struct buf *ret)
{
    for (size_t i = batch->position; i < batch->count; i++) {
        const struct patch_batch_file *file = &batch->files[i];
        if (file->revision != revision || !bytes_equal(file->key, key))
            continue;
        batch->position = i + 1;
        batch->taken_count++;
        buf_assign(ret, file->content);
        return true;
    }
    return false;
}

void patch_batch_release(struct patch_batch *batch)
{
    arena_release(&batch->arena);
    *batch = (struct patch_batch){0};
}
