#include "tests/sim/fault/rot.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mvcc/index/index.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "tests/sim/fault/faults_internal.h"

#define LOOK_NS (50 * NS_PER_MS)
#define AIM_NS NS_PER_S
#define READ_TIMEOUT_MS 10000 /* a member that is cut off gives up the repair sooner */
#define VALUES_MAX 6          /* at once */

static struct rot_host *rot_of(struct world *world, const struct sim_host *host)
{
    return &world->rot[host->number - 1];
}

static bool is_damaged(const struct sim_host *host, bool is_value)
{
    struct backend_memory *rows = host->memory ? home_memory_current(host->memory) : NULL;
    return rows && backend_memory_is_damaged(rows, is_value);
}

static void look(struct world *world, const struct sim_host *host)
{
    uint64_t own = bit(host->number);
    bool has_table = is_damaged(host, false);
    world->rotten_tables = has_table ? world->rotten_tables | own : world->rotten_tables & ~own;
    world->rotten =
        has_table || is_damaged(host, true) ? world->rotten | own : world->rotten & ~own;
}

static void begin_verify(struct world *world, const struct sim_host *host)
{
    /* Never 0, which means that no "verify" runs. */
    rot_of(world, host)->token = rand_u64(&world->rand) | 1;
    rot_of(world, host)->verify_ns = world->now_ns;
}

/* ---- a read that no peer can help ---- */

struct damaged_read {
    struct kv_request request;
    struct world *world;
    struct sim_host *host;
};

static void check_read(const struct damaged_read *read)
{
    struct kv_range range = read->request.range;
    struct kv_range_result expected;
    struct arena arena = {0};
    struct err err;
    kv_rev revision;
    size_t count = read->request.result.range.count;
    range.keys_only = true;
    if (!store_range(node_store(read->host->node), &range, &arena, &expected, &revision, &err) &&
        expected.count != count)
        world_fail(read->world, "a read on the damaged host %" PRIu64 " returns %zu of %zu keys",
                   read->host->number, count, expected.count);
    arena_release(&arena);
}

static void on_response(struct kv_request *request, enum err_code code)
{
    struct damaged_read *read = container_of(request, struct damaged_read, request);
    const struct sim_host *host = read->host;
    if (!code && host->node && !host->is_dying && !common_store_is_held(&host->node->common))
        check_read(read);
    kv_request_release(request);
    free(read);
}

/* Reads all keys at the revision that has written the value of row. */
static void read_cut_off(struct world *world, struct sim_host *host, struct bytes row)
{
    struct damaged_read *read = mem_xalloc(sizeof *read);
    kv_rev written = revision_decode(row.data + 1).main;
    kv_rev oldest = store_compact_revision(node_store(host->node));
    *read = (struct damaged_read){{.kind = KV_RANGE,
                                   .range = {.key = BYTES_LITERAL("\0"),
                                             .range_end = BYTES_LITERAL("\0"),
                                             .revision = written > oldest ? written : oldest,
                                             .serializable = true},
                                   .timeout_ms = READ_TIMEOUT_MS,
                                   .done = on_response},
                                  world,
                                  host};
    faults_isolate(world, host);
    kv_submit(node_kv(host->node), &read->request);
}

/* ---- the damage ---- */

static bool may_rot(struct world *world, const struct sim_host *host)
{
    return host->memory && home_memory_current(host->memory) && damage_is_sound(world, host) &&
           home_verdict(host->home) == HOME_SOUND && !(world->rotten_tables & bit(host->number)) &&
           !(host->node && common_store_is_held(&host->node->common));
}

/* Each value row may be damaged on only one host, chosen by its hash, so no two members lose the
 * same value. */
static bool is_candidate(const struct world *world, const struct sim_host *host, struct bytes row,
                         bool is_value)
{
    if (!is_value)
        return true;
    /* Hosts are added, so the rows are divided by a fixed number. */
    size_t parts = (size_t)PARAM(world->params, members);
    return row.size == FINDING_ROW_SIZE && row.data[0] == 'v' &&
           1 + hash_bytes(0, row) % parts == host->number;
}

/* Returns false if there is no such row. */
static bool draw_row(struct world *world, const struct sim_host *host, bool is_value,
                     uint64_t last_column, struct buf *ret)
{
    struct backend *backend = host->node ? store_backend(node_store(host->node))
                                         : backend_memory_open(home_memory_current(host->memory));
    struct backend_iterator *rows = backend->ops->iterator_new(backend, NULL);
    bool wants_name =
        !is_value && last_column >= 'd' && faults_below(world, 2); /* entries read these */
    uint64_t count = 0;
    for (rows->ops->seek(rows, BYTES_EMPTY); rows->ops->valid(rows); rows->ops->next(rows)) {
        struct bytes row = rows->ops->key(rows);
        if (is_candidate(world, host, row, is_value) && (!wants_name || row.data[0] == 'd') &&
            row.data[0] <= last_column && faults_below(world, ++count) == 0)
            buf_assign(ret, row);
    }
    rows->ops->free(rows);
    if (!host->node)
        backend_close(backend);
    return count > 0;
}

static void damage_rows(struct world *world, struct sim_host *host, bool is_value,
                        uint64_t last_column)
{
    struct buf row = {0};
    if ((!is_value && rot_of(world, host)->was_alone) ||
        !damage_may_add(world,
                        bit(host->number) | (is_value ? world->rotten_tables : world->rotten)))
        return;
    /* What a host has noted may be the damage of a store that it has replaced just before it ended. */
    rot_of(world, host)->has_noted &= is_damaged(host, false) || is_damaged(host, true);
    for (uint64_t left = is_value ? 1 + faults_below(world, VALUES_MAX) : 1;
         left && draw_row(world, host, is_value, last_column, &row); left--) {
        CHECK(row.data);
        backend_memory_damage(home_memory_current(host->memory), buf_bytes(&row), is_value);
        faults_count(world, is_value ? WORLD_rotten_values : WORLD_rotten_tables);
        rot_of(world, host)->damaged_ns = world->now_ns;
        TRACE(world->trace, "host=%" PRIu64 " damaged: a %s of column %c", host->number,
              is_value ? "value" : "row", row.data[0]);
    }
    look(world, host);
    world->hosts[faults_below(world, world->host_count)].home_faults.due[SIM_HOME_GARBLED] = 1;
    if (is_value && row.size && world_serves(world, host) && !host->is_paused &&
        faults_below(world, 8) == 0)
        read_cut_off(world, host, buf_bytes(&row));
    buf_release(&row);
}

void rot_damage(struct world *world)
{
    struct sim_host *host = faults_draw_host(world, may_rot);
    bool is_value = faults_below(world, 3);
    if (!host)
        return;
    if (!is_value && host->node && faults_below(world, 2)) {
        rot_of(world, host)->aim_until_ns = world->now_ns + AIM_NS;
        begin_verify(world, host);
        return;
    }
    damage_rows(world, host, is_value, UINT8_MAX);
    if (faults_below(world, 2))
        rot_verify(world);
}

/* The running check misses this damage, and the "verify" that begins now must not. A step of a
 * check in memory reads one column. */
static void damage_behind_check(struct world *world, struct sim_host *host)
{
    struct rot_host *rot = rot_of(world, host);
    const struct check_progress *progress = &host->node->damage.record.check;
    if (world->now_ns >= rot->aim_until_ns || world->is_healed || progress->phase != CHECK_TABLES ||
        !progress->tables.done || !may_rot(world, host))
        return;
    damage_rows(world, host, false, progress->tables.done);
    begin_verify(world, host);
    rot->aim_until_ns = rot->look_ns = 0;
}

/* ---- verify ---- */

void rot_verify(struct world *world)
{
    struct sim_host *host = faults_draw_host(world, faults_is_up);
    if (host)
        begin_verify(world, host);
}

static void check_intact(struct world *world, const struct verify_line *line, int64_t verify_ns)
{
    /* Damage that only history has is reported with that state. */
    if (line->text.size && memmem(line->text.data, line->text.size, "old values", 10))
        return;
    for (size_t i = 0; i < world->host_count; i++) {
        const struct sim_host *host = &world->hosts[i];
        struct membership_member record = sim_host_record(host->number);
        if (!bytes_equal(line->name, bytes_of_text(record.name)) || !host->node)
            continue;
        look(world, host);
        if (world->rotten & bit(host->number) && rot_of(world, host)->damaged_ns <= verify_ns)
            world_fail(world, "verify reports host %" PRIu64 " as intact, and it is damaged",
                       host->number);
    }
}

static void poll_verify(struct world *world, struct sim_host *host)
{
    struct rot_host *rot = rot_of(world, host);
    struct buf lines = {0};
    struct verify_line line;
    bool is_running = false;
    node_verify(host->node, rot->token, &lines);
    struct cursor cursor = cursor_of(buf_bytes(&lines));
    while (verify_line_next(&cursor, &line)) {
        is_running |= verify_is_running(line.state);
        if (line.state == VERIFY_INTACT)
            check_intact(world, &line, rot->verify_ns);
    }
    CHECK(!cursor.failed);
    buf_release(&lines);
    if (!is_running) {
        rot->token = 0;
        faults_count(world, WORLD_verifications);
    }
}

/* ---- following the hosts ---- */

void rot_started(struct world *world, struct sim_host *host)
{
    struct rot_host *rot = rot_of(world, host);
    bool was_rotten = world->rotten & bit(host->number);
    if (rot->damaged_ns)
        look(world, host);
    bool is_rotten = world->rotten & bit(host->number);
    if (rot->has_noted && is_rotten && !host->node->common.repair.is_needed)
        world_fail(world, "host %" PRIu64 " has forgotten that it is damaged", host->number);
    /* A crash can bring back a damaged row that was deleted. */
    int64_t damaged_ns = is_rotten && !was_rotten ? world->now_ns : rot->damaged_ns;
    *rot = (struct rot_host){.damaged_ns = damaged_ns, .was_alone = rot->was_alone};
    rot_after(world, host);
}

static void count_repairs(struct world *world, struct rot_host *rot, const struct node *node)
{
    uint64_t *counts = world->totals.faults;
    counts[WORLD_repaired_values] += node->damage.repaired_values - rot->values;
    counts[WORLD_repaired_stores] += node->damage.repaired_stores - rot->stores;
    counts[WORLD_stalled_writers] += node->applier.is_damaged && !rot->is_stalled;
    rot->values = node->damage.repaired_values;
    rot->stores = node->damage.repaired_stores;
    rot->is_stalled = node->applier.is_damaged;
}

void rot_after(struct world *world, struct sim_host *host)
{
    struct rot_host *rot = rot_of(world, host);
    const struct node *node = host->node;
    const struct damage *damage = &node->damage;
    raft_index applied = store_applied(node->common.store);
    if (applied < rot->applied)
        world_fail(world, "host %" PRIu64 " went back from entry %" PRIu64 " to %" PRIu64,
                   host->number, rot->applied, applied);
    rot->applied = applied;
    rot->was_alone |= node->common.is_alone;
    rot->has_noted = (damage_needs_store(damage) || damage->record.values.size) &&
                     !damage->saving.is_due && !damage->saving.in_flight &&
                     !damage->saving.err.code;
    count_repairs(world, rot, node);
    damage_behind_check(world, host);
    if (world->now_ns < rot->look_ns || common_is_ending(&node->common))
        return;
    rot->look_ns = world->now_ns + LOOK_NS;
    if (world->rotten & bit(host->number))
        look(world, host);
    if (world->is_healed && !rot_is_over(world, host) &&
        (!rot->token || rot->verify_ns < world->healed_ns) && !world->is_ruined)
        begin_verify(world, host);
    if (rot->token)
        poll_verify(world, host);
}

bool rot_is_over(const struct world *world, const struct sim_host *host)
{
    return !(world->rotten & bit(host->number)) &&
           (!host->node->common.repair.is_needed || world->silent & bit(host->number));
}
