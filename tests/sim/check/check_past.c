/* History is what the committed log made it.
 *   - A pin shows its source, and nothing else, until it is released.
 *   - The note of a revision names the member that got the request, and the client's author.
 *   - A folder's log has each revision that changed it, with its note.
 *   - A time resolves to the last revision at or before it; a final result stays right.
 * check_history.c and check_watch.c verify restores: the model applies them like any other write.
 */
#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/check/checks_internal.h"
#include "tests/sim/world/clients_internal.h"

/* ---- pins ---- */

static const char *pin_differs(const struct sim_model *model, const struct sim_pin *pin,
                               const struct kv_range_result *result)
{
    size_t count, place = 0;
    const struct sim_key *const *keys = sim_model_keys(model, &count);
    for (size_t i = 0; i < count; i++) {
        const struct sim_version *version = sim_model_at(model, keys[i]->key, pin->source);
        if (!version || !sim_model_in_scope(&pin->scope, keys[i]->key))
            continue;
        if (place == result->count || !bytes_equal(result->items[place].key, keys[i]->key))
            return "the pin lacks a key of its source";
        if (!bytes_equal(result->items[place++].value, version->value))
            return "the pin has another value than its source";
    }
    return place == result->count ? NULL : "the pin has a key that its source had not";
}

static const char *pin_read_differs(const struct sim_model *model,
                                    const struct operation *operation)
{
    const struct kv_request *request = &operation->request;
    const struct sim_pin *pin = sim_model_find_pin(model, request->range.revision);
    if (!pin)
        return "the log has no such pin";
    if (operation->code != ERR_OK)
        return operation->code == ERR_COMPACTED && pin->released ? NULL : "the pin cannot be read";
    if (pin->released && pin->released <= request->revision)
        return "a released pin was read";
    return pin_differs(model, pin, &request->result.range);
}

static void check_stored_pins(struct world *world, const struct sim_host *host)
{
    const struct sim_model *model = checks_of(world)->model;
    struct store *store = node_store(host->node);
    size_t count;
    const struct sim_pin *pins = sim_model_pins(model, &count);
    for (size_t i = 0; i < count && pins[i].created <= store_revision(store); i++) {
        struct kv_range range = {.key = BYTES_LITERAL("/"),
                                 .range_end = BYTES_LITERAL("0"),
                                 .revision = KV_PIN_BASE + pins[i].created};
        struct arena arena = {0};
        struct kv_range_result result;
        struct err err = {0};
        kv_rev revision;
        bool is_released = pins[i].released && pins[i].released <= store_revision(store);
        enum err_code code = store_range(store, &range, &arena, &result, &revision, &err);
        const char *what = code != (is_released ? ERR_COMPACTED : ERR_OK) ? err_name(code)
                           : is_released                                  ? NULL
                                         : pin_differs(model, &pins[i], &result);
        if (what)
            world_fail(world, "host %" PRIu64 ", pin of revision %lld: %s", host->number,
                       (long long)pins[i].created, what);
        arena_release(&arena);
    }
}

void check_pins(struct world *world)
{
    for (size_t i = 0; i < world->host_count; i++) {
        const struct sim_host *host = &world->hosts[i];
        if (world_serves(world, host) && (world->core & bit(host->number)) &&
            !(world->rotten & bit(host->number)) && !common_store_is_held(&host->node->common))
            check_stored_pins(world, host);
    }
}

/* ---- notes ---- */

static struct bytes note_of(const struct sim_model *model, kv_rev revision)
{
    const struct sim_version *note = sim_model_at(model, BYTES_LITERAL(KV_NOTE_KEY), revision);
    return note && note->revision == revision ? note->value : BYTES_EMPTY;
}

const char *check_note_differs(struct world *world, const struct operation *operation,
                               const struct sim_effect *effect)
{
    struct bytes encoded = note_of(checks_of(world)->model, effect->revision);
    struct arena arena = {0};
    struct note note;
    if (!effect->changed)
        return NULL;
    if (!encoded.size)
        return operation->level >= LEVEL_MOUNTS ? "its revision has no note" : NULL;
    bool is_valid = note_decode(encoded, &arena, &note);
    arena_release(&arena);
    world->totals.faults[WORLD_notes]++;
    if (!is_valid ||
        !bytes_equal(note.host, bytes_of_text(world_host(world, operation->host)->identity.name)))
        return "its note names another member";
    const struct author *author = &operation->author;
    bool is_equal = note.author.has_uid == author->has_uid && note.author.uid == author->uid &&
                    strcmp(note.author.program, author->program) == 0;
    return is_equal ? NULL : "its note names another author";
}

static const char *log_differs(const struct sim_model *model, const struct operation *operation)
{
    const struct history_result *result = operation->request.history;
    size_t count, place = 0;
    const struct sim_event *events = sim_model_events(model, &count);
    kv_rev above = result->newest + 1;
    for (size_t i = count; i-- > 0;) {
        kv_rev revision = events[i].revision;
        if (revision >= above || revision <= result->floor || revision <= result->next ||
            !sim_model_in_scope(&operation->query.scope, events[i].key->key))
            continue;
        if (place == result->count || result->points[place].revision != revision)
            return "the log lacks a change of the folder";
        if (!bytes_equal(result->points[place++].note, note_of(model, revision)))
            return "the log has another note";
        above = revision;
    }
    return place == result->count ? NULL : "the log has a revision that did not change the folder";
}

/* ---- times ---- */

static const char *time_differs(const struct sim_model *model, const struct operation *operation)
{
    const struct history_result *result = operation->request.history;
    const struct history_point *point = &result->points[0];
    /* Revision 1 is the empty store, and has no time. */
    kv_rev first = result->floor > 2 ? result->floor : 2;
    kv_rev next = point->revision ? point->revision + 1 : first;
    bool is_final = point->is_final && !sim_model_was_set_back(model);
    if (operation->query.must_be_final && !point->is_final)
        return "the result is not final";
    if (point->revision && (point->revision < first || point->revision > result->newest))
        return "the time resolves to a revision that cannot be read";
    if (point->revision &&
        (point->time != sim_model_time(model, point->revision) || point->time > operation->time))
        return "the time resolves to a revision of another time";
    if (next <= (is_final ? sim_model_revision(model) : result->newest) &&
        sim_model_time(model, next) <= operation->time)
        return "the next revision is at or before the time too";
    return NULL;
}

const char *check_past_differs(struct world *world, const struct operation *operation)
{
    const struct sim_model *model = checks_of(world)->model;
    if (operation->kind == OP_GET_PIN)
        return pin_read_differs(model, operation);
    if (operation->code == ERR_FUTURE && operation->query.must_be_final)
        return NULL; /* the leader's clock is behind the client's */
    if (operation->code != ERR_OK)
        return err_text(operation->code);
    if (operation->request.history->newest > sim_model_revision(model))
        return "a revision that nobody wrote";
    world->totals.faults[WORLD_resolved_times] += operation->kind == OP_TIME;
    return operation->kind == OP_LOG ? log_differs(model, operation)
                                     : time_differs(model, operation);
}
