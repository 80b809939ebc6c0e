#include "cluster/command/fleet/staged_files.h"

#include "cluster/command/history/describe.h"
#include "cluster/command/history/history_json.h"
#include "cluster/command/output/terminal.h"

#define NAMED_MAX 8      /* files of one author */
#define LOOKUPS_MAX 1000 /* of authors; each is a request */

/* ---- reading ---- */

static enum err_code find_confirmed_pin(struct client *client, const struct rollout_view *view,
                                        kv_rev *ret)
{
    struct buf name = {0};
    struct history_result found;
    rollout_pin_name(view->record.confirmed, &name);
    struct history_query query = {.kind = HISTORY_PINS,
                                  .scope = history_scope_of_directory(view->folder),
                                  .name = buf_bytes(&name)};
    enum err_code code = client_query_history(client, &query, &found, &(struct err){0});
    buf_release(&name);
    if (code || !found.count)
        return code ? code : ERR_NOT_FOUND;
    *ret = found.pins[0].revision;
    return ERR_OK;
}

static void drop_touched(struct change_list *changes)
{
    size_t count = 0;
    for (size_t i = 0; i < changes->count; i++)
        if (changes->items[i].difference.aspects != HISTORY_MTIME)
            changes->items[count++] = changes->items[i];
    changes->count = count;
}

static enum err_code find_note(struct client *client, const struct file_change *change,
                               struct arena *arena, const struct note **ret)
{
    const struct history_difference *difference = &change->difference;
    struct history_query query = {
        .kind = HISTORY_LOG,
        .scope = {difference->is_directory ? HISTORY_TREE : HISTORY_FILE, difference->key},
        .serializable = true,
        .revision = change->after_revision,
        .limit = 1,
        .want_notes = true};
    struct history_result found;
    struct note *note = ARENA_NEW(arena, struct note);
    enum err_code code = client_query_history(client, &query, &found, &(struct err){0});
    struct bytes stored = !code && found.count ? found.points[0].note : BYTES_EMPTY;
    if (stored.size && note_decode(arena_copy(arena, stored), arena, note))
        *ret = note;
    return code;
}

void staged_files_read(struct client *client, const struct rollout_view *view, kv_rev revision,
                       struct staged_files *ret)
{
    struct history_scope scope = history_scope_of_directory(view->folder);
    struct change_list *changes = &ret->changes;
    kv_rev base = rollout_view_base(view);
    *ret = (struct staged_files){.folder = view->folder};
    if (!base || base >= revision)
        return;
    enum err_code code = reader_compare(client, scope, base, revision, changes, &ret->err);
    if (code == ERR_COMPACTED && !find_confirmed_pin(client, view, &base)) {
        change_list_clear(changes);
        code = reader_compare(client, scope, base, revision, changes, &ret->err);
    }
    ret->err.code = code;
    if (code)
        change_list_clear(changes);
    drop_touched(changes);
    ret->notes = ARENA_NEW_ARRAY(&changes->arena, const struct note *, changes->count);
    for (size_t i = 0; i < changes->count && i < LOOKUPS_MAX && !code; i++)
        code = find_note(client, &changes->items[i], &changes->arena, &ret->notes[i]);
}

void staged_files_release(struct staged_files *files)
{
    change_list_release(&files->changes);
}

/* ---- output ---- */

/* The leader may not have tried the pin yet, so its absence proves nothing. A plan of the pin shows
 * whether it is possible. */
static enum err_code check_pin(struct client *client, const struct rollout_view *view,
                               struct err *err)
{
    struct history_query query = {.kind = HISTORY_PIN_PLAN,
                                  .scope = history_scope_of_directory(view->folder),
                                  .revision = rollout_view_base(view)};
    struct history_result result;
    if (view->record.state == ROLLOUT_ENDED ||
        find_confirmed_pin(client, view, &(kv_rev){0}) != ERR_NOT_FOUND)
        return ERR_OK;
    return client_query_history(client, &query, &result, err);
}

bool staged_files_is_undo_impossible(struct client *client, const struct rollout_view *view)
{
    return rollout_view_base(view) && check_pin(client, view, &(struct err){0}) == ERR_COMPACTED;
}

bool staged_files_explain_missing_pin(struct client *client, const struct rollout_view *view,
                                      struct buf *ret)
{
    struct err why = {0};
    enum err_code code = check_pin(client, view, &why);
    if (code == ERR_TOO_WIDE)
        buf_append_format(
            ret,
            "the confirmed files cannot be pinned, so no change can be undone after a "
            "compaction: %s; raise it with \"concordfs config set %s NUMBER\"",
            why.text, why.cause == ERR_CAUSE_RENAME_BYTES ? "rename_bytes" : "rename_keys");
    else if (code == ERR_COMPACTED)
        buf_append_format(ret, "the confirmed files had no pin and are compacted, so the changes "
                               "cannot be undone; correct them with a new change");
    return code == ERR_TOO_WIDE || code == ERR_COMPACTED;
}

/* Returns the path below the folder. */
static struct bytes name_of(const struct staged_files *files, size_t place)
{
    struct bytes key = files->changes.items[place].difference.key;
    return key.size > files->folder.size ? bytes_skip(key, files->folder.size) : BYTES_LITERAL(".");
}

/* Appends the files of authors[first], and clears their entries. */
static void format_author(const struct staged_files *files, struct bytes *authors, size_t first,
                          struct buf *ret)
{
    struct bytes author = authors[first];
    size_t count = 0;
    buf_append_format(ret, "  ");
    terminal_escape(author, TERMINAL_NAME, ret);
    for (size_t i = first; i < files->changes.count; i++) {
        const struct file_change *change = &files->changes.items[i];
        if (!bytes_equal(authors[i], author))
            continue;
        authors[i] = BYTES_EMPTY;
        if (++count > NAMED_MAX)
            continue;
        buf_append_format(ret, "%s", count == 1 ? ": " : ", ");
        terminal_escape(name_of(files, i), TERMINAL_NAME, ret);
        buf_append_format(ret, "%s%s", change->difference.is_directory ? "/" : "",
                          change->kind == CHANGE_DELETED ? " (deleted)" : "");
    }
    if (count > NAMED_MAX)
        buf_append_format(ret, ", and %zu more", count - NAMED_MAX);
    buf_append_u8(ret, '\n');
}

void staged_files_format(const struct staged_files *files, const char *heading, struct buf *ret)
{
    struct arena arena = {0};
    struct buf author = {0};
    size_t count = files->changes.count;
    struct bytes *authors = ARENA_NEW_ARRAY(&arena, struct bytes, count);
    if (files->err.code)
        buf_append_format(ret, "%s: unknown (%s)\n", heading, files->err.text);
    else if (count)
        buf_append_format(ret, "%s:\n", heading);
    for (size_t i = 0; i < count; i++) {
        buf_clear(&author);
        describe_author(files->notes[i], &author);
        authors[i] = arena_copy(&arena, buf_bytes(&author));
    }
    for (size_t i = 0; i < count; i++)
        if (authors[i].size)
            format_author(files, authors, i, ret);
    buf_release(&author);
    arena_release(&arena);
}

struct json_t *staged_files_json(const struct staged_files *files)
{
    struct json_t *list = files->err.code ? NULL : pack("[]");
    for (size_t i = 0; list && i < files->changes.count; i++) {
        struct json_t *file = pack("{ss so}", "change", describe_kind(files->changes.items[i].kind),
                                   "name", pack_bytes(name_of(files, i)));
        if (files->notes[i])
            history_json_add_author(file, files->notes[i]);
        pack_element(list, file);
    }
    return list;
}
