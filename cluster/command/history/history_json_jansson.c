/* Builds the JSON output for revisions, changes, pins and undos (history_json.h), with the helpers
 * of pack.h. */
#include "cluster/command/history/history_json.h"

#include <inttypes.h>
#include <jansson.h>

#include "cluster/command/history/describe.h"
#include "proto/rollout.h"

static json_t *path_of(const struct location *location, struct bytes key)
{
    struct buf path = {0};
    location_append_path(location, key, &path);
    return pack_take(&path);
}

static json_t *user_of(uint32_t uid)
{
    return pack_bytes(bytes_of_text(describe_account(uid, false)));
}

void history_json_add_author(json_t *object, const struct note *note)
{
    const struct author *author = &note->author;
    pack_add(object, "{so*}", "host", pack_nonempty(note->host));
    if (author->has_uid)
        pack_add(object, "{sI so}", "uid", (json_int_t)author->uid, "user", user_of(author->uid));
    if (author->has_login_uid)
        pack_add(object, "{sI so}", "login_uid", (json_int_t)author->login_uid, "login_user",
                 user_of(author->login_uid));
    pack_add(object, "{so*}", "program", pack_nonempty(describe_program(author)));
    pack_add(object, "{so*}", "aborted_by", pack_nonempty(author->requester));
    pack_add(object, "{so*}", "api_user", pack_nonempty(note->api_user));
    if (note->publisher.size)
        pack_add(object, "{so so}", "credential", pack_bytes(note->publisher), "credential_id",
                 json_sprintf("%016" PRIx64, note->publisher_id));
}

static json_t *state_of(const struct history_state *state)
{
    const struct meta *meta = &state->meta;
    if (!state->exists)
        return json_null();
    json_t *json = pack("{ss}", "type", describe_type(meta->type));
    if (meta->type != META_DIRECTORY)
        pack_add(json, "{so}", "size", pack_unsigned(state->size));
    if (meta->has_mode)
        pack_add(json, "{so}", "mode", json_sprintf("%04" PRIo32, meta->mode));
    if (meta->has_owner)
        pack_add(json, "{sI sI}", "uid", (json_int_t)meta->uid, "gid", (json_int_t)meta->gid);
    pack_add(json, "{so*}", "mtime", pack_time_if(meta->has_mtime, meta->mtime));
    if (state->is_erased)
        pack_add(json, "{sb}", "erased", true);
    return json;
}

json_t *history_json_change(const struct location *location, const struct file_change *change,
                            const struct buf *patch)
{
    const struct history_difference *difference = &change->difference;
    json_t *aspects = json_array();
    unsigned rest = difference->aspects;
    for (const char *name; (name = describe_take_aspect(&rest)) != NULL;)
        pack_element(aspects, json_string(name));
    return pack("{ss so so so* so so so so*}", "change", describe_kind(change->kind), "path",
                path_of(location, difference->key), "key", pack_bytes(difference->key), "from",
                change->from.size ? path_of(location, change->from) : NULL, "aspects", aspects,
                "before", state_of(&difference->before), "after", state_of(&difference->after),
                "patch", patch ? pack_bytes(buf_bytes(patch)) : NULL);
}

json_t *history_json_pin(const struct location *location, const struct history_pin *pin)
{
    return pack("{sI so so so so? so? so*}", "revision", (json_int_t)pin->source, "name",
                pack_bytes(pin->name), "path", path_of(location, pin->scope.key), "key",
                pack_bytes(pin->scope.key), "time", pack_time_if(pin->time, pin->time), "created",
                pack_time_if(pin->created, pin->created), "rollout",
                rollout_pin_revision(pin->name) ? json_true() : NULL);
}

json_t *history_json_entry(const struct log_entry *entry)
{
    const struct note *note = &entry->note;
    json_t *json = pack("{sI so?}", "revision", (json_int_t)entry->revision, "time",
                        pack_time_if(entry->time, entry->time));
    history_json_add_author(json, note);
    if (note->action == HISTORY_RESTORE)
        pack_add(json, "{sI so*}", "restored_revision", (json_int_t)note->source, "restored_pin",
                 pack_nonempty(note->pin));
    if (note->action == HISTORY_UNDO)
        pack_add(json, "{sI}", "undone_revision", (json_int_t)note->source);
    if (note->action == HISTORY_PUBLISH)
        pack_add(json, "{sb}", "published", true);
    pack_add(json, "{so*}", "message", pack_nonempty(note->message));
    return json;
}

json_t *history_json_erasure(const struct log_entry *erasure)
{
    return erasure->revision ? history_json_entry(erasure) : pack("{sb}", "quota", true);
}

static json_t *obstacle_of(const struct location *location, const struct undo *undo,
                           const struct history_difference *found)
{
    struct history_point cause = {0};
    struct arena arena = {0};
    struct note note;
    if (history_is_overlap(found->obstacle))
        undo_find_cause(undo, found, &cause);
    json_t *json = pack("{ss so so*}", "reason", undo_obstacle_name(found->obstacle), "path",
                        path_of(location, found->key), "revision",
                        pack_number_if(cause.revision, cause.revision));
    if (cause.revision && cause.note.size && note_decode(cause.note, &arena, &note))
        history_json_add_author(json, &note);
    arena_release(&arena);
    return json;
}

json_t *history_json_undo(const struct location *location, const struct undo *undo, bool is_dry_run,
                          struct bytes again)
{
    json_t *command = pack("{sI sI so?}", "first_revision", (json_int_t)undo->first, "revision",
                           (json_int_t)undo->last, "time", pack_time_if(undo->time, undo->time));
    history_json_add_author(command, &undo->note);
    json_t *json = pack("{so sb}", "command", command, "dry_run", is_dry_run);
    if (undo->revision)
        pack_add(json, "{sI so}", "revision", (json_int_t)undo->revision, "undo",
                 pack_bytes(again));
    json_t *obstacles = undo->obstacles.count ? json_array() : NULL;
    for (size_t i = 0; i < undo->obstacles.count; i++)
        pack_element(obstacles, obstacle_of(location, undo, &undo->obstacles.items[i].difference));
    pack_add(json, "{so* s[]}", "obstacles", obstacles, "changes");
    return json;
}
