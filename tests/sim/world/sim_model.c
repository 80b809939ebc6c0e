#include "tests/sim/world/sim_model.h"

#include <stdlib.h>

#include "mvcc/index/pinned.h"
#include "proto/base/arena.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/erasure.h"
#include "proto/kv_pb.h"

#define NUMBERS_MAX SESSION_OPEN_MAX
#define QUOTA_SMALL MIB                 /* what clients set it to */

struct sim_answer {
    uint64_t number;
    struct sim_effect effect;
};

struct sim_session {
    uint64_t id;
    kv_time last;
    uint64_t lowest;
    struct sim_answer *answers;
    size_t count, capacity;
};

struct sim_tag {
    size_t count;
    kv_rev revision;
};

struct erased_copy {                    /* of a released pin */
    kv_rev pin;
    const struct sim_key *key;
    raft_index index;
};

struct sim_model {
    struct sim_key **keys;              /* ascending */
    size_t key_count, key_capacity;
    struct sim_event *events;
    size_t event_count, event_capacity;
    struct sim_session *sessions;
    size_t session_count, session_capacity;
    struct sim_lease *leases;           /* ascending */
    size_t lease_count, lease_capacity;
    struct sim_tag *tags;               /* by tag */
    size_t tag_capacity;
    struct sim_pin *pins;
    size_t pin_count, pin_capacity;
    struct erased_copy *copies;
    size_t copy_count, copy_capacity;
    kv_time *times;                     /* of the revisions from 2 on */
    size_t time_count, time_capacity;
    bool was_set_back;
    kv_rev revision, floor, erased_floor;
    kv_time clock;
    bool is_alarmed;                    /* what puts, or grants, is refused */
    struct sim_quota quota;
    kv_rev *due;                        /* compactions that the quota has not got the bytes of */
    size_t due_count, due_capacity;
    struct arena values;
    /* of the entry being applied */
    struct arena scratch;
    size_t first_event;
    int64_t deleted;
};

#define GROW(array, count, capacity)                                                               \
    do {                                                                                           \
        if ((count) == (capacity)) {                                                               \
            (capacity) = (capacity) ? 2 * (capacity) : 64;                                         \
            (array) = mem_xrealloc((array), (capacity) * sizeof *(array));                         \
        }                                                                                          \
    } while (0)

struct sim_model *sim_model_new(void)
{
    struct sim_model *model = mem_xzalloc(sizeof *model);
    model->revision = 1;
    model->quota.limit = QUOTA_DEFAULT;
    return model;
}

void sim_model_free(struct sim_model *model)
{
    for (size_t i = 0; i < model->key_count; i++) {
        free(model->keys[i]->versions);
        free(model->keys[i]);
    }
    for (size_t i = 0; i < model->session_count; i++)
        free(model->sessions[i].answers);
    arena_release(&model->values);
    arena_release(&model->scratch);
    free(model->keys);
    free(model->events);
    free(model->sessions);
    free(model->leases);
    free(model->tags);
    free(model->pins);
    free(model->copies);
    free(model->times);
    free(model->due);
    free(model);
}

/* ---- keys ---- */

static size_t key_place(const struct sim_model *model, struct bytes key)
{
    size_t low = 0, high = model->key_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (bytes_compare(model->keys[middle]->key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct sim_key *key_find(const struct sim_model *model, struct bytes key)
{
    size_t place = key_place(model, key);
    bool is_there = place < model->key_count && bytes_equal(model->keys[place]->key, key);
    return is_there ? model->keys[place] : NULL;
}

static struct sim_key *key_get(struct sim_model *model, struct bytes key)
{
    struct sim_key *found = key_find(model, key);
    if (found)
        return found;
    size_t place = key_place(model, key);
    GROW(model->keys, model->key_count, model->key_capacity);
    memmove(&model->keys[place + 1], &model->keys[place],
            (model->key_count - place) * sizeof model->keys[0]);
    found = mem_xzalloc(sizeof *found);
    found->key = arena_copy(&model->values, key);
    model->keys[place] = found;
    model->key_count++;
    return found;
}

static const struct sim_version *live(const struct sim_key *key)
{
    const struct sim_version *last = key && key->count ? &key->versions[key->count - 1] : NULL;
    return last && !last->is_deleted ? last : NULL;
}

/* Returns what a version, which may be NULL, adds to the files. */
static int64_t file_bytes(struct bytes key, const struct sim_version *version)
{
    return version ? (int64_t)(key.size + version->value.size) : 0;
}

const struct sim_version *sim_model_at(const struct sim_model *model, struct bytes key,
                                       kv_rev revision)
{
    const struct sim_key *found = key_find(model, key);
    for (size_t i = found ? found->count : 0; i-- > 0;)
        if (found->versions[i].revision <= revision)
            return found->versions[i].is_deleted ? NULL : &found->versions[i];
    return NULL;
}

bool sim_model_covers(struct bytes key, struct bytes from, struct bytes end)
{
    if (end.size == 0)
        return bytes_equal(key, from);
    bool is_open = end.size == 1 && end.data[0] == 0;
    return bytes_compare(key, from) >= 0 && (is_open || bytes_compare(key, end) < 0);
}

/* One event per key and revision: the last. */
static void note_event(struct sim_model *model, const struct sim_key *key, kv_rev revision)
{
    size_t place = model->first_event;
    while (place < model->event_count && bytes_compare(model->events[place].key->key, key->key) < 0)
        place++;
    struct sim_event event = {revision, key, key->count - 1, false};
    if (place < model->event_count && model->events[place].key == key) {
        model->events[place] = event;
        return;
    }
    GROW(model->events, model->event_count, model->event_capacity);
    memmove(&model->events[place + 1], &model->events[place],
            (model->event_count - place) * sizeof model->events[0]);
    model->events[place] = event;
    model->event_count++;
}

static void push(struct sim_model *model, struct sim_key *key, struct sim_version version)
{
    GROW(key->versions, key->count, key->capacity);
    key->versions[key->count++] = version;
    note_event(model, key, version.revision);
}

static void note_tag(struct sim_model *model, struct bytes value, kv_rev revision)
{
    uint64_t tag = 0;
    size_t i = 0;
    for (; i < value.size && value.data[i] >= '0' && value.data[i] <= '9'; i++)
        tag = tag * 10 + (uint64_t)(value.data[i] - '0');
    if (i == 0 || i == value.size || value.data[i] != ':')
        return;
    if (tag >= model->tag_capacity) {
        size_t before = model->tag_capacity;
        model->tag_capacity = (size_t)tag * 2 + 64;
        model->tags = mem_xrealloc(model->tags, model->tag_capacity * sizeof *model->tags);
        memset(&model->tags[before], 0, (model->tag_capacity - before) * sizeof *model->tags);
    }
    model->tags[tag].count++;
    model->tags[tag].revision = revision;
}

static void put(struct sim_model *model, struct bytes key, struct bytes value, int64_t lease)
{
    struct sim_key *one = key_get(model, key);
    const struct sim_version *before = live(one);
    kv_rev revision = model->revision + 1;
    uint64_t bytes = key.size + value.size;
    sim_quota_charge(&model->quota, bytes, (int64_t)bytes - file_bytes(key, before));
    if (bytes_equal(key, BYTES_LITERAL(KV_CONFIG_PREFIX "quota")))
        model->quota.limit = QUOTA_SMALL;
    push(model, one, (struct sim_version){
                         .revision = revision,
                         .create_revision = before ? before->create_revision : revision,
                         .version = before ? before->version + 1 : 1,
                         .lease = lease,
                         .place = revision,
                         .value = arena_copy(&model->values, value),
                     });
}

static void delete_one(struct sim_model *model, struct sim_key *key)
{
    sim_quota_charge(&model->quota, key->key.size, -file_bytes(key->key, live(key)));
    sim_quota_touch_records(&model->quota, 1);
    push(model, key, (struct sim_version){.revision = model->revision + 1, .is_deleted = true});
    model->deleted++;
}

static bool is_system(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(KV_SYSTEM_PREFIX));
}

static bool is_deleted_by(const struct sim_key *key, const struct kv_delete *del)
{
    return live(key) && !is_system(key->key) &&
           sim_model_covers(key->key, del->key, del->range_end);
}

static void delete_range(struct sim_model *model, const struct kv_delete *del)
{
    for (size_t i = 0; i < model->key_count; i++)
        if (is_deleted_by(model->keys[i], del))
            delete_one(model, model->keys[i]);
}

/* ---- leases ---- */

static size_t lease_place(const struct sim_model *model, int64_t id)
{
    size_t place = 0;
    while (place < model->lease_count && (uint64_t)model->leases[place].id < (uint64_t)id)
        place++;
    return place;
}

static struct sim_lease *lease_find(const struct sim_model *model, int64_t id)
{
    size_t place = lease_place(model, id);
    bool is_there = place < model->lease_count && model->leases[place].id == id;
    return is_there ? &model->leases[place] : NULL;
}

/* No lease is shorter than one and a half elections, in whole seconds. */
static int64_t raised(int64_t ttl_s)
{
    int64_t least = (ELECTION_DEFAULT_MS + ELECTION_DEFAULT_MS / 2 + 999) / 1000;
    least = least < LEASE_TTL_MIN_S ? LEASE_TTL_MIN_S : least;
    return ttl_s < least ? least : ttl_s;
}

static enum err_code lease_grant(struct sim_model *model, int64_t id, int64_t ttl_s, uint64_t owner, raft_index index)
{
    if (lease_find(model, id))
        return ERR_EXISTS;
    if (sim_quota_admit_lease(&model->quota, owner != 0, model->is_alarmed))
        return ERR_NO_SPACE;
    size_t place = lease_place(model, id);
    GROW(model->leases, model->lease_count, model->lease_capacity);
    memmove(&model->leases[place + 1], &model->leases[place],
            (model->lease_count - place) * sizeof model->leases[0]);
    model->leases[place] = (struct sim_lease){id, raised(ttl_s), index, owner};
    model->lease_count++;
    return ERR_OK;
}

static enum err_code lease_end(struct sim_model *model, int64_t id)
{
    size_t place = lease_place(model, id);
    if (!lease_find(model, id))
        return ERR_NOT_FOUND;
    for (size_t i = 0; i < model->key_count; i++) {
        const struct sim_version *version = live(model->keys[i]);
        if (version && version->lease == id)
            delete_one(model, model->keys[i]);
    }
    sim_quota_end_lease(&model->quota);
    model->lease_count--;
    memmove(&model->leases[place], &model->leases[place + 1],
            (model->lease_count - place) * sizeof model->leases[0]);
    return ERR_OK;
}

/* ---- txns ---- */

static bool number_holds(enum kv_compare_result result, int64_t have, int64_t want)
{
    switch (result) {
    case KV_EQUAL: return have == want;
    case KV_GREATER: return have > want;
    case KV_LESS: return have < want;
    default: return have != want;
    }
}

/* Of one key; clients compare no ranges. */
static bool holds(const struct sim_model *model, const struct kv_compare *compare)
{
    const struct sim_version *version = live(key_find(model, compare->key));
    switch (compare->target) {
    case KV_COMPARE_VERSION:
        return number_holds(compare->result, version ? version->version : 0, compare->number);
    case KV_COMPARE_CREATE:
        return number_holds(compare->result, version ? version->create_revision : 0,
                            compare->number);
    case KV_COMPARE_MOD:
        return number_holds(compare->result, version ? version->revision : 0, compare->number);
    case KV_COMPARE_LEASE:
        return number_holds(compare->result, version ? version->lease : 0, compare->number);
    default:
        return version && number_holds(compare->result, bytes_compare(version->value, compare->value),
                                       0);
    }
}

static bool all_hold(const struct sim_model *model, const struct kv_txn *txn)
{
    for (size_t i = 0; i < txn->compare_count; i++)
        if (!holds(model, &txn->compares[i]))
            return false;
    return true;
}

static enum err_code check_leases(const struct sim_model *model, const struct kv_op *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i].kind != KV_OP_PUT || !ops[i].put.lease)
            continue;
        const struct sim_lease *lease = lease_find(model, ops[i].put.lease);
        if (!lease || lease->owner)
            return ERR_NOT_FOUND;
    }
    return ERR_OK;
}

static int64_t deleted_bytes(const struct sim_model *model, const struct kv_delete *del)
{
    int64_t bytes = 0;
    for (size_t i = 0; i < model->key_count; i++)
        if (is_deleted_by(model->keys[i], del))
            bytes += file_bytes(model->keys[i]->key, live(model->keys[i]));
    return bytes;
}

/* Settings are always let in. No txn of the clients changes a key twice. */
static enum err_code check_quota(struct sim_model *model, const struct kv_op *ops, size_t count)
{
    uint64_t bytes = 0;
    int64_t growth = 0;
    bool has_put = false, deletes = false;
    for (size_t i = 0; i < count; i++) {
        if (ops[i].kind == KV_OP_DELETE) {
            deletes = true;
            growth -= deleted_bytes(model, &ops[i].del);
        }
        if (ops[i].kind != KV_OP_PUT)
            continue;
        struct bytes key = ops[i].put.key;
        bytes += key.size + ops[i].put.value.size;
        if (is_system(key))
            continue;
        has_put = true;
        growth += (int64_t)(key.size + ops[i].put.value.size) -
                  file_bytes(key, live(key_find(model, key)));
    }
    return has_put ? sim_quota_admit_txn(&model->quota, bytes, growth, deletes) : ERR_OK;
}

static enum err_code apply_txn(struct sim_model *model, const struct kv_txn *txn,
                               struct sim_effect *ret)
{
    ret->succeeded = all_hold(model, txn);
    const struct kv_op *ops = ret->succeeded ? txn->success : txn->failure;
    size_t count = ret->succeeded ? txn->success_count : txn->failure_count;
    enum err_code code = check_leases(model, ops, count);
    if (code == ERR_OK)
        code = check_quota(model, ops, count);
    for (size_t i = 0; code == ERR_OK && i < count; i++)
        switch (ops[i].kind) {
        case KV_OP_PUT:
            note_tag(model, ops[i].put.value, model->revision + 1);
            put(model, ops[i].put.key, ops[i].put.value, ops[i].put.lease);
            break;
        case KV_OP_DELETE: delete_range(model, &ops[i].del); break;
        case KV_OP_RANGE: break;
        default: CHECK(!"clients ask for nothing else");
        }
    return code;
}

static enum err_code apply_compact(struct sim_model *model, kv_rev revision)
{
    if (revision <= model->floor)
        return ERR_COMPACTED;
    if (revision > model->revision)
        return ERR_FUTURE;
    model->floor = revision;
    GROW(model->due, model->due_count, model->due_capacity);
    model->due[model->due_count++] = revision;
    return ERR_OK;
}

static enum err_code apply_compacted(struct sim_model *model, const struct entry_request *request)
{
    for (size_t i = 0; i < model->due_count; i++) {
        if (model->due[i] != request->compact.revision)
            continue;
        model->due[i] = model->due[--model->due_count];
        sim_quota_credit(&model->quota, request->compacted_bytes);
        break;
    }
    return ERR_OK;
}

/* ---- restores and pins ---- */

bool sim_model_in_scope(const struct history_scope *scope, struct bytes key)
{
    if (scope->kind == HISTORY_FILE)
        return bytes_equal(key, scope->key);
    return bytes_starts_with(key, scope->key) && (key.size == scope->key.size || key.data[scope->key.size] == '/');
}

const struct sim_pin *sim_model_find_pin(const struct sim_model *model, kv_rev revision)
{
    for (size_t i = 0; i < model->pin_count; i++)
        if (KV_PIN_BASE + model->pins[i].created == revision)
            return &model->pins[i];
    return NULL;
}

static struct sim_pin *pin_named(struct sim_model *model, const struct history_change *change)
{
    for (size_t i = 0; i < model->pin_count; i++) {
        struct sim_pin *pin = &model->pins[i];
        if (!pin->released && bytes_equal(pin->scope.key, change->scope.key) && bytes_equal(pin->name, change->name))
            return pin;
    }
    return NULL;
}

/* Finds the revision whose state a change copies. */
static enum err_code find_source(const struct sim_model *model, const struct history_change *change, kv_rev *ret)
{
    *ret = change->revision ? change->revision : model->revision;
    if (!kv_is_pin(*ret))
        return *ret < model->floor ? ERR_COMPACTED : *ret > model->revision ? ERR_FUTURE : ERR_OK;
    const struct sim_pin *pin = sim_model_find_pin(model, *ret);
    if (!pin || pin->released)
        return ERR_COMPACTED;
    *ret = pin->source;
    return sim_model_in_scope(&pin->scope, change->scope.key) ? ERR_OK : ERR_INVALID;
}

static bool scope_exists(const struct sim_model *model, const struct history_scope *scope, kv_rev revision)
{
    for (size_t i = 0; i < model->key_count; i++)
        if (sim_model_in_scope(scope, model->keys[i]->key) && sim_model_at(model, model->keys[i]->key, revision))
            return true;
    return false;
}

static bool needs_put(const struct sim_key *key, const struct sim_version *old)
{
    return old && !(live(key) && bytes_equal(live(key)->value, old->value));
}

/* A pin knows which keys had a lease only if it was made with skips_leases. */
static bool knows_leases(const struct sim_model *model, const struct history_change *change)
{
    return change->skips_leases && (!kv_is_pin(change->revision) || sim_model_find_pin(model, change->revision)->knows_leases);
}

static bool is_restored(const struct sim_model *model, const struct history_change *change, const struct sim_key *key,
                        kv_rev source)
{
    const struct sim_version *old = sim_model_at(model, key->key, source);
    return sim_model_in_scope(&change->scope, key->key) && !(change->skips_leases && live(key) && live(key)->lease) &&
           !(knows_leases(model, change) && old && old->lease);
}

/* Erased content is known to equal the current one only if both are stored in one place. A pin has copies of its own. */
static bool needs_erased(const struct sim_model *model, const struct history_change *change, kv_rev source)
{
    for (size_t i = 0; i < model->key_count && !kv_is_pin(change->revision); i++) {
        const struct sim_key *key = model->keys[i];
        const struct sim_version *old = sim_model_at(model, key->key, source);
        if (!old || !old->erased || !sim_model_in_scope(&change->scope, key->key))
            continue;
        if (change->action == HISTORY_PIN ||
            (is_restored(model, change, key, source) && !(live(key) && live(key)->place == old->place)))
            return true;
    }
    return false;
}

static uint64_t inline_bytes(const struct sim_version *version)
{
    return version && version->value.size <= VALUE_INLINE_MAX ? version->value.size : 0;
}

/* A value that is not inline is shared with its source. If that is a pin, it counts among the files already. */
static enum err_code admit_restore(struct sim_model *model, const struct history_change *change,
                                   kv_rev source)
{
    struct sim_plan plan = {0};
    bool creates = false;
    for (size_t i = 0; i < model->key_count; i++) {
        const struct sim_key *key = model->keys[i];
        const struct sim_version *old = sim_model_at(model, key->key, source), *now = live(key);
        if (!is_restored(model, change, key, source) || (old ? !needs_put(key, old) : !now))
            continue;
        creates |= old != NULL;
        plan.paths++;
        plan.copied += inline_bytes(old);
        plan.growth += file_bytes(key->key, old) - file_bytes(key->key, now);
        size_t replaced = now ? now->value.size : 0;
        if (kv_is_pin(change->revision) && old && !inline_bytes(old) && old->value.size > replaced)
            plan.growth -= (int64_t)(old->value.size - replaced);
    }
    if (!creates)
        return ERR_OK;
    return model->is_alarmed ? ERR_NO_SPACE : sim_quota_admit_plan(&model->quota, &plan);
}

static enum err_code restore(struct sim_model *model, const struct history_change *change, kv_rev source)
{
    if (admit_restore(model, change, source))
        return ERR_NO_SPACE;
    for (size_t i = 0; i < model->key_count; i++) {
        struct sim_key *key = model->keys[i];
        const struct sim_version *old = sim_model_at(model, key->key, source);
        if (!is_restored(model, change, key, source))
            continue;
        if (!old && live(key))
            delete_one(model, key);
        if (!needs_put(key, old))
            continue;
        const struct sim_lease *lease = kv_is_pin(change->revision) ? NULL : lease_find(model, old->lease);
        kv_rev place = old->value.size > VALUE_INLINE_MAX ? old->place : model->revision + 1;
        put(model, key->key, old->value, lease && !lease->owner ? lease->id : 0);
        key->versions[key->count - 1].place = place;
    }
    for (size_t i = model->first_event; i < model->event_count; i++)
        model->events[i].is_unordered = true;
    return ERR_OK;
}

static enum err_code pin(struct sim_model *model, const struct history_change *change, kv_rev source)
{
    struct sim_plan plan = {.growth = 1, .is_pin = true, .is_of_present = !change->revision};
    uint64_t shared = 0;
    for (size_t i = 0; i < model->key_count; i++) {
        struct bytes key = model->keys[i]->key;
        const struct sim_version *old = sim_model_at(model, key, source);
        if (!old || !sim_model_in_scope(&change->scope, key))
            continue;
        plan.paths++;
        plan.copied += inline_bytes(old);
        plan.growth += (int64_t)(key.size + inline_bytes(old));
        shared += old->value.size - inline_bytes(old);
        if (!live(model->keys[i]) || live(model->keys[i])->place != old->place)
            plan.revived += kv_is_pin(change->revision) ? 0 : old->value.size - inline_bytes(old);
    }
    if (model->is_alarmed || sim_quota_admit_plan(&model->quota, &plan))
        return ERR_NO_SPACE;
    model->quota.pinned += shared;
    bool knows = knows_leases(model, change);
    GROW(model->pins, model->pin_count, model->pin_capacity);
    model->pins[model->pin_count++] = (struct sim_pin){
        .scope = {change->scope.kind, arena_copy(&model->values, change->scope.key)},
        .name = arena_copy(&model->values, change->name),
        .source = source,
        .knows_leases = knows,
        .plan = plan,
        .created = model->revision + 1};
    return ERR_OK;
}

/* ret: what the change adds to the note of its revision. */
static enum err_code apply_history(struct sim_model *model, const struct history_change *change, struct note *ret,
                                   struct sim_effect *effect)
{
    struct sim_pin *named = change->action == HISTORY_RESTORE ? NULL : pin_named(model, change);
    *ret = (struct note){.action = change->action, .pin = change->name};
    if (change->action == HISTORY_UNPIN && named) {
        named->released = model->revision + 1;
        sim_quota_touch_plan(&model->quota, &named->plan);
    }
    if (change->action == HISTORY_UNPIN)
        return named ? ERR_OK : ERR_NOT_FOUND;
    enum err_code code = named ? ERR_EXISTS : find_source(model, change, &ret->source);
    if (code)
        return code;
    if (!change->may_be_empty && !scope_exists(model, &change->scope, ret->source))
        return ERR_NOT_FOUND;
    effect->needs_erased = needs_erased(model, change, ret->source);
    if (effect->needs_erased)
        return ERR_COMPACTED;
    if (change->action == HISTORY_PIN)
        return pin(model, change, ret->source);
    if (kv_is_pin(change->revision))
        ret->pin = sim_model_find_pin(model, change->revision)->name;
    return restore(model, change, ret->source);
}

/* ---- erasures ---- */

/* Returns true if what was superseded at this revision (0: never) is superseded at bound, and not compacted. */
static bool is_erasable(const struct sim_model *model, kv_rev superseded, kv_rev bound)
{
    return superseded > model->floor && superseded <= bound;
}

static bool is_copy_erased(const struct sim_model *model, const struct sim_pin *pin, const struct sim_key *key, raft_index index)
{
    for (size_t i = 0; i < model->copy_count; i++)
        if (model->copies[i].pin == pin->created && model->copies[i].key == key)
            return model->copies[i].index <= index;
    return false;
}

static bool erase_copy(struct sim_model *model, const struct erasure_version *listed, kv_rev bound, raft_index index)
{
    const struct sim_pin *one = sim_model_find_pin(model, KV_PIN_BASE + listed->main);
    const struct sim_key *key = key_find(model, pin_copied_key(listed->key));
    if (!one || !key || !sim_model_in_scope(&one->scope, key->key) || !sim_model_at(model, key->key, one->source) ||
        !is_erasable(model, one->released, bound) || is_copy_erased(model, one, key, index))
        return false;
    GROW(model->copies, model->copy_count, model->copy_capacity);
    model->copies[model->copy_count++] = (struct erased_copy){one->created, key, index};
    return true;
}

/* Values are shared only after restores and pins. The ledger then tells what an erasure has freed. */
static bool erase_version(struct sim_model *model, const struct erasure_version *listed, kv_rev bound, raft_index index)
{
    struct sim_key *key = is_system(listed->key) ? NULL : key_find(model, listed->key);
    for (size_t i = 0; key && i + 1 < key->count; i++) {
        struct sim_version *version = &key->versions[i];
        if (version->revision != listed->main || !version->value.size || version->erased ||
            !is_erasable(model, version[1].revision, bound))
            continue;
        version->erased = index;
        version->erased_by = model->revision + 1;
        sim_quota_credit(&model->quota, version->value.size);
        return true;
    }
    return false;
}

static enum err_code apply_erasure(struct sim_model *model, const struct history_change *change, raft_index index,
                                   struct sim_effect *ret)
{
    struct erasure_cursor cursor = {.list = cursor_of(change->edits)};
    if (change->revision > model->revision)
        return ERR_FUTURE;
    sim_quota_touch_records(&model->quota, 1);
    while (erasure_cursor_next(&cursor))
        if (cursor.version.sub != SIM_SUB_MISSING)
            ret->has_erased |= (pin_is_copy(cursor.version.key) ? erase_copy : erase_version)(model, &cursor.version,
                                                                                              change->revision, index);
    if (ret->has_erased && change->revision > model->erased_floor)
        model->erased_floor = change->revision;
    return ERR_OK;
}

static bool is_pinned(const struct sim_model *model, const struct sim_key *key, size_t version, kv_rev floor, raft_index index)
{
    for (size_t i = 0; i < model->pin_count; i++) {
        const struct sim_pin *one = &model->pins[i];
        if ((!one->released || one->released > floor) && sim_model_in_scope(&one->scope, key->key) &&
            !is_copy_erased(model, one, key, index) &&
            sim_model_at(model, key->key, one->source) == &key->versions[version])
            return true;
    }
    return false;
}

bool sim_model_is_erased(const struct sim_model *model, struct bytes text, kv_rev floor, raft_index index)
{
    bool was_written = false;
    for (size_t i = 0; i < model->key_count; i++) {
        const struct sim_key *key = model->keys[i];
        for (size_t k = 0; k < key->count; k++) {
            struct bytes value = key->versions[k].value;
            if (!value.size || !memmem(value.data, value.size, text.data, text.size))
                continue;
            bool is_compacted = k + 1 < key->count && key->versions[k + 1].revision <= floor;
            bool is_erased = key->versions[k].erased && key->versions[k].erased <= index;
            if (!(is_compacted || is_erased) || is_pinned(model, key, k, floor, index))
                return false;
            was_written = true;
        }
    }
    return was_written;
}

/* ---- sessions ---- */

static struct sim_session *session_find(struct sim_model *model, uint64_t id)
{
    for (size_t i = 0; i < model->session_count; i++)
        if (model->sessions[i].id == id)
            return &model->sessions[i];
    return NULL;
}

static void session_end(struct sim_model *model, struct sim_session *session)
{
    free(session->answers);
    *session = model->sessions[--model->session_count];
}

static void sessions_expire(struct sim_model *model)
{
    for (size_t i = model->session_count; i-- > 0;)
        if (model->clock - model->sessions[i].last >= SESSION_IDLE_NS)
            session_end(model, &model->sessions[i]);
}

static void session_open(struct sim_model *model, uint64_t id)
{
    GROW(model->sessions, model->session_count, model->session_capacity);
    model->sessions[model->session_count++] = (struct sim_session){.id = id, .last = model->clock};
}

static void answers_forget(struct sim_session *session, uint64_t lowest)
{
    size_t kept = 0;
    if (lowest <= session->lowest)
        return;
    session->lowest = lowest;
    for (size_t i = 0; i < session->count; i++)
        if (session->answers[i].number >= lowest)
            session->answers[kept++] = session->answers[i];
    session->count = kept;
}

static const struct sim_answer *answer_find(const struct sim_session *session, uint64_t number)
{
    for (size_t i = 0; i < session->count; i++)
        if (session->answers[i].number == number)
            return &session->answers[i];
    return NULL;
}

static void answer_keep(struct sim_session *session, uint64_t number, const struct sim_effect *effect)
{
    GROW(session->answers, session->count, session->capacity);
    session->answers[session->count++] = (struct sim_answer){number, *effect};
}

/* ---- entries ---- */

static enum err_code lease_event(struct sim_effect *ret, enum sim_lease_event event,
                                 const struct sim_lease *lease)
{
    ret->lease_event = event;
    ret->lease = lease->id;
    ret->lease_ttl_s = lease->ttl_s;
    return ERR_OK;
}

static enum err_code apply_lease(struct sim_model *model, const struct entry_request *request,
                                 raft_index index, struct sim_effect *ret)
{
    int64_t id = request->lease.id;
    struct sim_lease *lease = lease_find(model, id);
    enum err_code code;
    bool is_use = request->kind == ENTRY_LEASE_REVOKE || request->kind == ENTRY_LEASE_RENEW;
    if (is_use && lease && lease->owner && !request->lease_owner)
        return ERR_NOT_FOUND;
    switch (request->kind) {
    case ENTRY_LEASE_GRANT:
        code = lease_grant(model, id, request->lease.ttl_s, request->lease_owner, index);
        return code ? code : lease_event(ret, SIM_LEASE_GRANTED, lease_find(model, id));
    case ENTRY_LEASE_REVOKE:
        if (lease)
            (void)lease_event(ret, SIM_LEASE_REVOKED, lease);
        return lease_end(model, id);
    case ENTRY_LEASE_RENEW:
        if (!lease)
            return ERR_NOT_FOUND;
        lease->renewed = index;
        lease->owner = request->lease_owner;
        return lease_event(ret, SIM_LEASE_RENEWED, lease);
    case ENTRY_LEASE_EXPIRE:
        if (!lease || lease->renewed != request->lease_renewed)
            return ERR_OK;
        (void)lease_event(ret, SIM_LEASE_EXPIRED, lease);
        return lease_end(model, id);
    default: return ERR_OK;
    }
}

static bool has_put(const struct kv_op *ops, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (ops[i].kind == KV_OP_PUT && !is_system(ops[i].put.key))
            return true;
    return false;
}

static bool is_refused(const struct sim_model *model, const struct entry_request *request)
{
    const struct kv_txn *txn = &request->txn;
    return model->is_alarmed && request->kind == ENTRY_TXN &&
           (has_put(txn->success, txn->success_count) || has_put(txn->failure, txn->failure_count));
}

static enum err_code apply_request(struct sim_model *model, const struct entry_request *request,
                                   raft_index index, struct sim_effect *ret)
{
    if (is_refused(model, request))
        return ERR_NO_SPACE;
    switch (request->kind) {
    case ENTRY_ALARM:
        ret->raises_alarm = request->alarm_raised && !model->is_alarmed;
        model->is_alarmed = request->alarm_raised;
        return ERR_OK;
    case ENTRY_TXN: return apply_txn(model, &request->txn, ret);
    case ENTRY_COMPACT:
        if (!request->session && request->number == KV_HISTORY_QUOTA)
            ret->shortens = request->compact.revision;
        if (request->compact.scrub && request->compact.revision <= model->floor)
            return ERR_OK;
        return apply_compact(model, request->compact.revision);
    case ENTRY_COMPACTED: return apply_compacted(model, request);
    default: return apply_lease(model, request, index, ret);
    }
}

static void put_note(struct sim_model *model, struct bytes author, const struct note *rest)
{
    struct buf note = {0};
    buf_append(&note, author);
    note_encode(rest, &note);
    put(model, BYTES_LITERAL(KV_NOTE_KEY), buf_bytes(&note), 0);
    buf_release(&note);
}

static void end_revision(struct sim_model *model, const struct entry_request *request)
{
    kv_time time = request->time ? request->time : model->clock;
    model->was_set_back |= time != model->clock;
    GROW(model->times, model->time_count, model->time_capacity);
    model->times[model->time_count++] = time;
    model->revision++;
}

static void do_request(struct sim_model *model, const struct entry_request *request, raft_index index,
                       struct sim_effect *ret)
{
    size_t before = model->event_count;
    model->first_event = before;
    model->deleted = 0;
    struct note note = {0};
    ret->is_of_history = request->kind == ENTRY_HISTORY;
    bool is_erasure = ret->is_of_history && request->change.action == HISTORY_ERASE;
    ret->code = is_erasure                       ? apply_erasure(model, &request->change, index, ret)
                : request->kind == ENTRY_HISTORY ? apply_history(model, &request->change, &note, ret)
                                                 : apply_request(model, request, index, ret);
    if (ret->has_erased && request->author.size) /* one without a note makes no revision */
        note.action = HISTORY_ERASE;
    ret->changed = model->event_count > before || (!ret->code && note.action && note.action != HISTORY_RESTORE);
    if (ret->changed && request->author.size)
        put_note(model, request->author, &note);
    ret->action = ret->changed ? (enum history_action)note.action : 0;
    ret->deleted = model->deleted;
    if (ret->changed)
        end_revision(model, request);
    ret->revision = model->revision;
}

static void do_in_session(struct sim_model *model, const struct entry_request *request,
                          raft_index index, struct sim_effect *ret)
{
    struct sim_session *session = session_find(model, request->session);
    ret->revision = model->revision;
    ret->code = ERR_SESSION_LOST;
    if (!session)
        return;
    session->last = model->clock;
    answers_forget(session, request->lowest_open < request->number ? request->lowest_open
                                                                   : request->number);
    if (request->number < session->lowest || request->number - session->lowest >= NUMBERS_MAX)
        return;
    const struct sim_answer *answer = answer_find(session, request->number);
    if (answer) {
        *ret = answer->effect;
        ret->repeated = true;
        return;
    }
    do_request(model, request, index, ret);
    answer_keep(session, request->number, ret);
}

void sim_model_apply(struct sim_model *model, raft_index index, enum entry_type type,
                     struct bytes payload, const struct sim_ledger *ledger, struct sim_effect *ret)
{
    struct entry_request request;
    *ret = (struct sim_effect){.revision = model->revision};
    if (type != ENTRY_NORMAL || payload.size == 0)
        return;
    if (entry_stamp(payload) > model->clock)
        model->clock = entry_stamp(payload);
    sessions_expire(model);
    arena_clear(&model->scratch);
    CHECK(entry_request_decode(payload, &model->scratch, &request, NULL) == ERR_OK);
    sim_quota_begin(&model->quota, ledger, request.quota_base,
                    model->floor < model->revision || model->due_count);
    if (request.kind == ENTRY_SESSION_OPEN)
        session_open(model, index);
    else if (request.session)
        do_in_session(model, &request, index, ret);
    else
        do_request(model, &request, index, ret);
    ret->session = request.session;
    ret->number = request.number;
    ret->quota = sim_quota_end(&model->quota);
}

void sim_model_set_level(struct sim_model *model, unsigned level)
{
    sim_quota_set_level(&model->quota, level);
}
const struct sim_quota *sim_model_quota(const struct sim_model *model)
{
    return &model->quota;
}

kv_rev sim_model_revision(const struct sim_model *model) { return model->revision; }
kv_rev sim_model_floor(const struct sim_model *model) { return model->floor; }

kv_rev sim_model_content_floor(const struct sim_model *model)
{
    return model->erased_floor > model->floor ? model->erased_floor : model->floor;
}

kv_time sim_model_time(const struct sim_model *model, kv_rev revision) { return model->times[revision - 2]; }
bool sim_model_was_set_back(const struct sim_model *model) { return model->was_set_back; }

const struct sim_pin *sim_model_pins(const struct sim_model *model, size_t *ret_count)
{
    *ret_count = model->pin_count;
    return model->pins;
}

const struct sim_lease *sim_model_leases(const struct sim_model *model, size_t *ret_count)
{
    *ret_count = model->lease_count;
    return model->leases;
}

const struct sim_key *const *sim_model_keys(const struct sim_model *model, size_t *ret_count)
{
    *ret_count = model->key_count;
    return (const struct sim_key *const *)model->keys;
}

const struct sim_event *sim_model_events(const struct sim_model *model, size_t *ret_count)
{
    *ret_count = model->event_count;
    return model->events;
}

size_t sim_model_count_tag(const struct sim_model *model, uint64_t tag, kv_rev *ret_revision)
{
    if (tag >= model->tag_capacity)
        return 0;
    *ret_revision = model->tags[tag].revision;
    return model->tags[tag].count;
}
