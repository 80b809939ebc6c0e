/* Rollbacks, clones and recoveries. They break the assumptions of the other checkers. So one of
 * them comes last in a run that has made progress, with whatever members, logs and stores the
 * faults have left. An *outcast* is a host that must retire: an older disk, a clone, or a member of
 * a replaced cluster. This file checks:
 *   - an outcast sends no Raft message, ends, and does not start again;
 *   - no other member ends;
 *   - a recovered member has every confirmed write, the old file ids, and much higher revisions;
 *   - if a recovered copy meets a working old majority, exactly one side stops, and no save is
 *     lost without a report.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/peer/frame.h"
#include "cluster/start/recovery.h"
#include "mvcc/home/restore.h"
#include "proto/base/check.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "proto/level.h"
#include "tests/helpers/frame.h"
#include "tests/sim/fault/faults_internal.h"
#include "tests/sim/world/clients.h"

#define PATIENCE_NS (60 * NS_PER_S)
#define CALM_NS (8 * NS_PER_S) /* all that run have met again, and written down what they saw */

struct disaster {
    struct world *world;
    struct sim_host *voters[WORLD_HOSTS_MAX]; /* that run, in a drawn order */
    size_t count, majority;
    struct sim_host *spare;  /* no member: it holds copies */
    uint64_t outcasts, mute; /* hosts that must retire; that must not speak before. A bit each */
    uint64_t retired, with_newer_saves; /* hosts that have retired; that have said so then */
    struct kv_request request;
    struct kv_op ops[2];
    struct node_ask ask;
    bool is_answered;
    enum err_code code;
    struct datadir folder;
    struct opening opening;
};

/* ---- time, and the checker ---- */

static void check_written(void *context, uint64_t host, struct bytes bytes)
{
    struct disaster *disaster = context;
    size_t size;
    if (disaster->mute & bit(host) && frame_measure(bytes, &size))
        world_fail(disaster->world,
                   "host %" PRIu64 " is rolled back, cloned or replaced, and takes part", host);
}

static void crash(struct disaster *disaster, struct sim_host *host)
{
    if (sim_host_runs(host))
        sim_host_crash(host, faults_below(disaster->world, 2), 500, 100);
}

static void start(struct disaster *disaster, struct sim_host *host)
{
    if (host->state == HOST_DOWN && !sim_host_start(host, NULL, 0, 0))
        world_fail(disaster->world, "host %" PRIu64 " does not start: %s", host->number,
                   host->last_refusal);
}

static void check_end(struct disaster *disaster, struct sim_host *host, const struct err *err)
{
    disaster->retired |= bit(host->number);
    if (strstr(err->text, "has newer saves"))
        disaster->with_newer_saves |= bit(host->number);
    crash(disaster, host);
    if (err->code != ERR_RETIRED || !(disaster->outcasts & bit(host->number)))
        world_fail(disaster->world, "host %" PRIu64 " ends in a disaster: %s", host->number,
                   err->text);
    else if (sim_host_start(host, NULL, 0, 0))
        world_fail(disaster->world, "host %" PRIu64 " has retired, and starts again", host->number);
    disaster->outcasts &= ~bit(host->number);
}

/* Runs hosts and net for span_ns, or until *is_reached. */
static void run(struct disaster *disaster, int64_t span_ns, const bool *is_reached)
{
    struct world *world = disaster->world;
    int64_t until_ns = world->now_ns + span_ns;
    while (!world->has_failed && world->now_ns < until_ns && !(is_reached && *is_reached)) {
        struct err err;
        int64_t host_ns, next = sim_net_next_ns(world->net);
        struct sim_host *host = world_next_host(world, &host_ns);
        next = next < until_ns ? next : until_ns;
        next = next < host_ns ? next : host_ns;
        world->now_ns = next > world->now_ns ? next : world->now_ns;
        world_note(world, 3, sim_net_advance(world->net, world->now_ns));
        if (next != host_ns)
            continue;
        sim_host_advance(host);
        if (sim_host_has_failed(host, &err))
            check_end(disaster, host, &err);
    }
}

static void cast_out(struct disaster *disaster, const struct sim_host *host, bool is_mute)
{
    disaster->outcasts |= bit(host->number);
    disaster->mute |= is_mute ? bit(host->number) : 0;
}

static void crash_all(struct disaster *disaster)
{
    for (size_t i = 0; i < disaster->world->host_count; i++)
        crash(disaster, &disaster->world->hosts[i]);
}

static void start_voters(struct disaster *disaster, size_t first)
{
    for (size_t i = first; i < disaster->count; i++)
        start(disaster, disaster->voters[i]);
}

/* ---- requests ---- */

static void on_put(struct kv_request *request, enum err_code code)
{
    struct disaster *disaster = container_of(request, struct disaster, request);
    disaster->is_answered = true;
    disaster->code = code;
    kv_request_release(request);
}

static void on_asked(struct node_ask *ask, enum err_code code)
{
    struct disaster *disaster = container_of(ask, struct disaster, ask);
    disaster->is_answered = true;
    disaster->code = code;
}

static void await(struct disaster *disaster, const struct sim_host *host)
{
    disaster->is_answered = false;
    run(disaster, PATIENCE_NS, &disaster->is_answered);
    if (!disaster->is_answered || (disaster->code && disaster->code != ERR_SESSION_LOST))
        world_stuck(disaster->world, "host %" PRIu64 " does not serve in a disaster: %s",
                    host->number, err_name(disaster->code));
}

/* A full quota admits it: it does not make the files larger, and its deletion opens the reserve. */
static void submit_put(struct disaster *disaster, struct sim_host *host)
{
    disaster->ops[0] = (struct kv_op){.kind = KV_OP_PUT, .put.key = CLIENTS_STEADY_KEY};
    disaster->ops[1] = (struct kv_op){.kind = KV_OP_DELETE, .del.key = BYTES_LITERAL("/missing")};
    disaster->request = (struct kv_request){.kind = KV_TXN,
                                            .txn = {.success = disaster->ops, .success_count = 2},
                                            .timeout_ms = PATIENCE_NS / NS_PER_MS / 2,
                                            .done = on_put};
    kv_submit(node_kv(host->node), &disaster->request);
}

/* Asks again if a leader whose clock is far ahead has ended the session. */
static void put(struct disaster *disaster, struct sim_host *host)
{
    for (disaster->code = ERR_SESSION_LOST; disaster->code && !disaster->world->has_failed;) {
        submit_put(disaster, host);
        await(disaster, host);
    }
}

/* Sends a request about a member through host. An update names the address of host. */
static void ask(struct disaster *disaster, struct sim_host *host, enum node_ask_kind kind,
                raft_id id)
{
    if (disaster->world->has_failed)
        return;
    disaster->ask = (struct node_ask){
        .kind = kind, .member.id = id, .timeout_ms = PATIENCE_NS / NS_PER_MS / 2, .done = on_asked};
    memcpy(disaster->ask.member.address, host->address, sizeof host->address);
    node_ask(host->node, &disaster->ask);
    await(disaster, host);
}

/* Does what the program does after a start at a new address. */
static void announce(struct disaster *disaster, struct sim_host *host)
{
    ask(disaster, host, NODE_ASK_UPDATE, host->identity.member_id);
}

/* ---- rollbacks and clones: of the first voter ---- */

/* Copies the disk of the first voter, lets it go on, and then puts the copy back. The second voter
 * has seen the later state, but its messages to the first are delayed. The voters beyond a majority
 * were down meanwhile, and know nothing. */
static void roll_back(struct disaster *disaster)
{
    struct world *world = disaster->world;
    struct sim_host *host = disaster->voters[0], *witness = disaster->voters[1];
    for (size_t i = disaster->majority; i < disaster->count; i++)
        crash(disaster, disaster->voters[i]);
    sim_host_copy(disaster->spare, host);
    for (uint64_t starts = faults_below(world, 2) * faults_below(world, LINEAGE_STARTS + 3);
         starts > 0; starts--) {
        crash(disaster, host);
        start(disaster, host);
        put(disaster, host);
    }
    put(disaster, host);
    run(disaster, CALM_NS, NULL);
    crash(disaster, host);
    if (faults_below(world, 2))
        crash_all(disaster);
    sim_host_copy(host, disaster->spare);
    /* its log grows past what was seen */
    for (uint64_t starts = faults_below(world, 20); starts > 0; starts--) {
        start(disaster, host);
        crash(disaster, host);
    }
    cast_out(disaster, host, true);
    start_voters(disaster, 0);
    sim_net_cut(world->net, witness->number, host->number);
    run(disaster, faults_ms(world, 0, 400), NULL);
    world_refresh_cuts(world);
    faults_count(world, WORLD_rollbacks);
}

/* Models a virtual machine that is resumed from a snapshot of its memory. Its log has grown past
 * what the others have seen, so only the old beat in its rollback detection reveals it. */
static void resume_machine(struct disaster *disaster)
{
    struct sim_host *host = disaster->voters[0];
    uint64_t beat = host->node->witness.own.beat;
    put(disaster, host);
    run(disaster, CALM_NS, NULL);
    if (disaster->world->has_failed)
        return;
    sim_net_reset(disaster->world->net, host->number, 0);
    host->node->witness.own.beat = beat;
    cast_out(disaster, host, false);
    faults_count(disaster->world, WORLD_resumed_machines);
}

/* Some of the others start at the same time, and may meet the clone first. */
static void clone_running(struct disaster *disaster)
{
    sim_host_copy(disaster->spare, disaster->voters[0]);
    for (size_t i = 1 + faults_below(disaster->world, disaster->count); i < disaster->count; i++)
        crash(disaster, disaster->voters[i]);
    cast_out(disaster, disaster->spare, true);
    start(disaster, disaster->spare);
    start_voters(disaster, 1);
    run(disaster, CALM_NS, NULL);
    if (!disaster->outcasts) /* else a write would hide it, by making the clone older */
        put(disaster, disaster->voters[0]);
    faults_count(disaster->world, WORLD_clones);
}

/* The copy of a stopped member is that member. The old disk is older from then on. */
static void move_disk(struct disaster *disaster)
{
    struct sim_host *host = disaster->voters[0];
    crash(disaster, host);
    sim_host_copy(disaster->spare, host);
    start(disaster, disaster->spare);
    announce(disaster, disaster->spare);
    run(disaster, CALM_NS, NULL);
    if (faults_below(disaster->world, 2))
        crash(disaster, disaster->spare);
    cast_out(disaster, host, true);
    start(disaster, host);
    faults_count(disaster->world, WORLD_moved_disks);
}

/* ---- recoveries ---- */

/* Runs the command once. A folder that is recovered already is fine. */
static enum err_code try_recovery(struct disaster *disaster, struct sim_host *host, struct err *err)
{
    struct recovery_summary summary;
    struct opening_options options = {.folder = &disaster->folder,
                                      .clock = &host->clock,
                                      .seed = rand_u64(&host->rand),
                                      .level = host->level,
                                      .segment_size = SEGMENT_SIZE_MIN};
    enum err_code code = datadir_read_identity(&disaster->folder, err);
    if (!code)
        code = opening_begin(&disaster->opening, &options, err);
    if (code || disaster->folder.identity.cluster_id != host->identity.cluster_id)
        return code;
    code = recovery_look(&disaster->opening, host->home, &summary, err);
    return code ? code : recovery_run(&disaster->opening, host->home, err);
}

static void recover_folder(struct disaster *disaster, struct sim_host *host)
{
    static char nowhere[] = "";
    struct world *world = disaster->world;
    struct err err = {0};
    disaster->folder =
        (struct datadir){.path = nowhere, .lock_fd = -1, .disk = sim_disk_door(host->disk)};
    CHECK(datadir_set_identity(&disaster->folder, &host->identity, &err) == ERR_OK);
    for (uint64_t deaths = faults_below(world, 6); deaths > 0; deaths--) {
        sim_disk_stop(host->disk, sim_disk_calls(host->disk) + 1 + faults_below(world, 150));
        if (try_recovery(disaster, host, &err) != ERR_OK)
            faults_count(world, WORLD_deaths_recovering);
        sim_host_disks_crash(host, true, 500, 100);
    }
    if (try_recovery(disaster, host, &err) != ERR_OK)
        world_fail(world, "host %" PRIu64 " is not recovered: %s", host->number, err.text);
    sim_host_disks_crash(host, true, 0, 0);
    host->identity = disaster->folder.identity;
    host->former = &disaster->opening.former;
}

/* Returns a hash of all keys without a lease, with their values and revisions. */
static uint64_t hash_keys(struct store *store)
{
    struct kv_range all = {.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0")};
    struct kv_range_result found;
    struct arena arena = {0};
    struct err err;
    kv_rev revision;
    uint64_t hash = 0;
    CHECK(store_range(store, &all, &arena, &found, &revision, &err) == ERR_OK);
    for (size_t i = 0; i < found.count; i++)
        if (!found.items[i].lease)
            hash = hash_bytes(
                hash_bytes(hash + (uint64_t)found.items[i].mod_revision, found.items[i].key),
                found.items[i].value);
    arena_release(&arena);
    return hash;
}

/* All hosts die in the instant of an answer. The old ones come back; a survivor that has moved
 * reaches them a little late, and if they have moved, only they can reach it. */
static void recover(struct disaster *disaster)
{
    struct world *world = disaster->world;
    struct sim_host *host = disaster->voters[0];
    bool moves = faults_below(world, 3) == 0;
    bool others_move = !moves && faults_below(world, 2);
    put(disaster, host);
    if (world->has_failed)
        return;
    uint64_t hash = hash_keys(node_store(host->node)), origin = host->identity.cluster_id;
    kv_rev revision = store_revision(node_store(host->node));
    crash_all(disaster);
    recover_folder(disaster, host);
    if (moves)
        snprintf(host->address, sizeof host->address, "h:99");
    start(disaster, host);
    if (world->has_failed)
        return;
    struct store *store = node_store(host->node);
    if (hash_keys(store) != hash)
        world_fail(world, "host %" PRIu64 " is recovered, and has lost a confirmed write",
                   host->number);
    if (store_client_floor(store) < revision + RESTORE_REVISION_GAP ||
        store_origin(store) != origin)
        world_fail(world, "host %" PRIu64 " is recovered with old revisions, or new file ids",
                   host->number);
    for (size_t i = 1; i < disaster->count; i++) {
        struct sim_host *old = disaster->voters[i];
        cast_out(disaster, old, !moves);
        if (others_move)
            snprintf(old->address, sizeof old->address, "h:%zu", 80 + i);
    }
    start_voters(disaster, 1);
    put(disaster, host);
    faults_count(world, WORLD_recoveries);
}

/* Writes without expecting success: the host may stop meanwhile. Returns true if it is confirmed.
 */
static bool try_put(struct disaster *disaster, struct sim_host *host)
{
    if (!host->node || disaster->world->has_failed)
        return false;
    submit_put(disaster, host);
    disaster->is_answered = false;
    run(disaster, PATIENCE_NS, &disaster->is_answered);
    return disaster->is_answered && disaster->code == ERR_OK;
}

/* Restarts the copy with the verdict that is on its disk. It may refuse to start. */
static void restart_copy(struct disaster *disaster, struct sim_host *copy)
{
    struct err err = {0};
    if (!sim_host_runs(copy))
        return;
    crash(disaster, copy);
    CHECK(former_read(&disaster->folder, copy->former, &err) == ERR_OK);
    if (!sim_host_start(copy, NULL, 0, 0))
        check_end(disaster, copy,
                  &(struct err){.code = former_stops_copy(copy->former) ? ERR_RETIRED : ERR_IO,
                                .text = "no start"});
}

/* Which side has confirmed saves: the old one before the copy starts, or either one at any time. */
struct meeting {
    bool old_saved_before, old_saved, copy_saved, copy_tried;
};

/* Writes on the copy before it reaches anybody. */
static void save_apart(struct disaster *disaster, struct sim_host *copy, struct meeting *meeting)
{
    for (size_t i = 1; i < disaster->count; i++) {
        sim_net_cut(disaster->world->net, copy->number, disaster->voters[i]->number);
        sim_net_cut(disaster->world->net, disaster->voters[i]->number, copy->number);
    }
    meeting->copy_tried = true;
    meeting->copy_saved = try_put(disaster, copy);
    if (faults_below(disaster->world, 2))
        restart_copy(disaster, copy);
    world_refresh_cuts(disaster->world);
}

static void disturb_meeting(struct disaster *disaster, struct sim_host *copy,
                            struct meeting *meeting)
{
    struct world *world = disaster->world;
    struct sim_host *old = disaster->voters[1 + faults_below(world, disaster->count - 1)];
    run(disaster, faults_below(world, 2) ? faults_ms(world, 0, 5) : faults_ms(world, 0, 2500),
        NULL);
    switch (faults_below(world, 4)) {
    case 0:
        meeting->copy_tried = true;
        meeting->copy_saved |= try_put(disaster, copy);
        break;
    case 1:
        meeting->old_saved |= try_put(disaster, old);
        break;
    case 2:
        restart_copy(disaster, copy);
        break;
    default:
        sim_net_reset(world->net, copy->number, 0);
    }
}

static void check_meeting(struct disaster *disaster, const struct sim_host *copy, uint64_t old,
                          const struct meeting *meeting)
{
    struct world *world = disaster->world;
    bool copy_stopped = disaster->retired == bit(copy->number);
    if (!copy_stopped && disaster->retired != old)
        world_fail(world, "a recovered copy met its cluster, and hosts %" PRIx64 " have stopped",
                   disaster->retired);
    else if (copy_stopped && meeting->copy_saved)
        world_fail(world, "a recovered copy has stopped with a confirmed write");
    else if (!copy_stopped && meeting->old_saved_before && !meeting->copy_tried)
        world_fail(world, "a majority with newer saves has stopped for an unused copy");
    else if (!copy_stopped && meeting->old_saved && !disaster->with_newer_saves)
        world_fail(world, "a majority has stopped, and has not reported its newer saves");
}

/* Changes the membership so that the others have a quorum without the first voter. */
static void make_first_dispensable(struct disaster *disaster)
{
    struct sim_host *second = disaster->voters[1];
    for (raft_id id = 1; id <= disaster->world->host_count && !disaster->world->has_failed; id++)
        if (!world_host(disaster->world, id)->node &&
            membership_find(node_membership(second->node), id))
            ask(disaster, second, NODE_ASK_REMOVE, id);
    run(disaster, CALM_NS, NULL);
    if (disaster->count == 2)
        ask(disaster, second, NODE_ASK_DEMOTE, disaster->voters[0]->number);
    run(disaster, CALM_NS, NULL);
}

/* A stopped member is recovered while the others go on. Both sides write, or do not, before and
 * while they meet. */
static void recover_beside_majority(struct disaster *disaster)
{
    struct world *world = disaster->world;
    struct sim_host *copy = disaster->voters[0];
    struct meeting meeting = {0};
    uint64_t old = 0;
    make_first_dispensable(disaster);
    if (world->has_failed)
        return;
    crash(disaster, copy);
    recover_folder(disaster, copy);
    if (faults_below(world, 2))
        snprintf(copy->address, sizeof copy->address, "h:99");
    run(disaster, CALM_NS, NULL);
    meeting.old_saved = meeting.old_saved_before =
        faults_below(world, 3) && try_put(disaster, disaster->voters[1]);
    for (size_t i = 1; i < disaster->count; i++)
        old |= bit(disaster->voters[i]->number);
    disaster->outcasts = old | bit(copy->number);
    start(disaster, copy);
    if (faults_below(world, 2))
        save_apart(disaster, copy, &meeting);
    for (uint64_t count = faults_below(world, 4); count > 0; count--)
        disturb_meeting(disaster, copy, &meeting);
    run(disaster, 2 * CALM_NS, NULL);
    disaster->outcasts = 0;
    if (!world->has_failed)
        check_meeting(disaster, copy, old, &meeting);
    if (!world->has_failed)
        put(disaster, copy->node ? copy : disaster->voters[1]);
    faults_count(world, copy->node ? WORLD_stopped_majorities : WORLD_stopped_copies);
}

/* ---- the phase ---- */

/* Lists the voters of the core, and ends all other hosts. Returns false if they are too few, or if one
 * has an older program. */
static bool gather(struct disaster *disaster)
{
    struct world *world = disaster->world;
    const struct membership *membership = world_membership(world);
    struct raft_id_set voters = membership->configuration.voters;
    bool is_fit = !world->folder && !membership->configuration.voters_outgoing.count;
    disaster->majority = voters.count / 2 + 1;
    for (size_t i = 0; i < world->host_count; i++) {
        struct sim_host *host = &world->hosts[i];
        if (!host->node || !(world->core & bit(host->number)) ||
            !raft_id_set_contains(&voters, host->number)) {
            crash(disaster, host);
            continue;
        }
        size_t place = faults_below(world, ++disaster->count);
        disaster->voters[disaster->count - 1] = disaster->voters[place];
        disaster->voters[place] = host;
        is_fit &= host->level == LEVEL_KNOWN;
    }
    disaster->spare = world_new_host(world);
    return is_fit && disaster->spare && disaster->count >= 2;
}

void disaster_run(struct world *world)
{
    static void (*const kinds[])(struct disaster *) = {
        roll_back, roll_back, resume_machine,          clone_running,
        move_disk, recover,   recover_beside_majority, recover_beside_majority};
    struct disaster *disaster = mem_xzalloc(sizeof *disaster);
    disaster->world = world;
    sim_net_on_written(world->net, check_written, disaster);
    bool is_fit = gather(disaster);
    for (size_t i = 0; is_fit && i < disaster->count; i++)
        announce(disaster, disaster->voters[i]);
    run(disaster, is_fit ? CALM_NS : 0, NULL);
    size_t kind = faults_below(world, ARRAY_COUNT(kinds));
    TRACE(world->trace, "disaster kind=%zu", kind);
    if (is_fit && !world->has_failed)
        kinds[kind](disaster);
    run(disaster, disaster->outcasts ? CALM_NS : 0, NULL);
    if (disaster->outcasts)
        world_fail(world, "host %d is rolled back, cloned or replaced, and runs on",
                   __builtin_ctzll(disaster->outcasts));
    crash_all(disaster);
    sim_net_on_written(world->net, NULL, NULL);
    free(disaster);
}
