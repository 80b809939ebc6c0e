/* Each member has a real engine. Its writes reach the log late, after their timeout, or never, and
 * a deposed leader goes on for a while. */
#include <stdio.h>

#include "tests/sim/rollout/world.h"

static void ignore_wake(void *context)
{
    (void)context;
}

static void log_line(void *context, enum log_level level, const char *line)
{
    (void)level;
    trace(((struct engine *)context)->world, "%s", line);
}

static const struct report_table *survey(void *context, struct report_page *ret_members)
{
    struct world *world = ((struct engine *)context)->world;
    *ret_members = (struct report_page){.source_count = SOURCE_MEMBERS};
    for (size_t i = 0; i < SOURCE_MEMBERS; i++) {
        const struct engine *engine = &world->engines[i];
        ret_members->sources[i] = (struct report_source){.id = i + 1,
                                                         .complete_ms = engine->heard_ms,
                                                         .started_ms = engine->started_ms,
                                                         .heard_ms = engine->heard_ms};
    }
    return &world->reports;
}

/* ---- writes ---- */

static void respond(struct proposal *proposal, enum err_code code)
{
    struct kv_request *request = proposal->request;
    struct store_result *result = &proposal->result;
    proposal->request = NULL;
    request->owner = NULL;
    if (code) {
        err_set(&request->err, code, "%s", err_text(code));
        arena_release(&result->arena);
    } else {
        arena_release(&request->arena);
        request->arena = result->arena;
        request->result = result->result;
        request->revision = result->revision;
        request->err = result->err;
        code = result->code;
    }
    *result = (struct store_result){0};
    request->done(request, code);
}

static void lose(struct proposal *proposal)
{
    blob_unref(proposal->payload);
    proposal->payload = NULL;
}

static void commit(struct world *world, struct proposal *proposal)
{
    world->is_proposing = true;
    source_append_payload(&world->source, proposal->payload,
                          proposal->request ? &proposal->result : NULL);
    world->is_proposing = false;
    proposal->payload = NULL;
    proposal->index = world->source.count;
}

/* Gives a proposal one chance to move on. It is refused if the disks are full. If it is canceled
 * (request->state) or times out, it is either lost or may still be committed, later and without a
 * response. Otherwise it is committed, and gets its response once its member has applied it. */
static void advance(struct world *world, struct proposal *proposal)
{
    const struct kv_request *request = proposal->request;
    const struct source_member *member = &world->source.members[proposal->member];
    if (request && proposal->payload && world->is_full) {
        lose(proposal);
        respond(proposal, ERR_NO_SPACE);
    } else if (request && (request->state || (world->has_faults && below(world, 60) == 0))) {
        if (below(world, 2))
            lose(proposal);
        respond(proposal, request->state ? ERR_CANCELED : ERR_TIMEOUT);
    } else if (proposal->payload && below(world, request ? 3 : 100) == 0) {
        commit(world, proposal);
    } else if (request && !proposal->payload && member->applied >= proposal->index) {
        respond(proposal, ERR_OK);
    }
}

static void take_writes(struct world *world, size_t member)
{
    struct kv_direct *direct = &world->source.members[member].direct;
    struct proposal *proposal = world->proposals;
    LIST_FOR_EACH_SAFE(link, &direct->queue) {
        struct kv_request *request = container_of(link, struct kv_request, link);
        if (request->kind != KV_TXN && request->kind != KV_HISTORY_CHANGE)
            continue;
        CHECK(request->kind != KV_TXN || kv_validate_txn(&request->txn, NULL) == ERR_OK);
        while (proposal->request || proposal->payload)
            CHECK(++proposal < world->proposals + PROPOSALS_MAX);
        list_remove(link);
        *proposal = (struct proposal){.request = request,
                                      .payload = kv_direct_encode_write(direct, request),
                                      .member = member};
    }
}

/* ---- life ---- */

static void start_engine(struct world *world, size_t member)
{
    struct engine *engine = &world->engines[member];
    struct kv_direct *direct = &world->source.members[member].direct;
    direct->hold_writes = true;
    direct->status.member_id = member + 1;
    direct->status.leader_id = SOURCE_MEMBERS + 1;
    *engine =
        (struct engine){.world = world, .started_ms = now_ms(world), .heard_ms = now_ms(world)};
    engine->rollouts = rollouts_new(&(struct rollouts_options){.kv = &direct->kv,
                                                               .clock = &world->time.clock,
                                                               .survey = survey,
                                                               .wake = ignore_wake,
                                                               .log = log_line,
                                                               .context = engine});
}

static void stop_engine(struct world *world, size_t member)
{
    rollouts_stop(world->engines[member].rollouts);
    for (size_t i = 0; i < PROPOSALS_MAX; i++)
        if (world->proposals[i].request && world->proposals[i].member == member)
            respond(&world->proposals[i], ERR_CANCELED);
    kv_direct_turn(&world->source.members[member].direct);
    rollouts_free(world->engines[member].rollouts);
    REPORT_TABLE_FOR_EACH(link, &world->reports)
    if (report_entry_of(link)->member_id == member + 1)
        report_table_remove(&world->reports, report_entry_of(link));
}

void members_start(struct world *world)
{
    for (size_t i = 0; i < SOURCE_MEMBERS; i++)
        start_engine(world, i);
}

void members_stop(struct world *world)
{
    for (size_t i = 0; i < SOURCE_MEMBERS; i++)
        stop_engine(world, i);
    for (size_t i = 0; i < PROPOSALS_MAX; i++)
        lose(&world->proposals[i]);
}

void members_restart(struct world *world, size_t member)
{
    stop_engine(world, member);
    source_restart_member(&world->source.members[member]);
    start_engine(world, member);
    world->term += member == world->leader;
}

void members_step(struct world *world)
{
    size_t number = below(world, SOURCE_MEMBERS);
    struct source_member *member = &world->source.members[number];
    struct kv_status *status = &member->direct.status;
    if (!world->source.members[world->leader].has_quorum && member->has_quorum) {
        world->leader = number;
        world->term++;
    }
    if (below(world, 20) == 0) {
        status->leader_id = world->leader + 1;
        status->raft_term = world->term;
        status->has_quorum = member->has_quorum;
    }
    if (member->has_quorum)
        world->engines[number].heard_ms = now_ms(world);
    source_run_member(&world->source, member, member->has_quorum ? below(world, 6) : 0,
                      now_ms(world));
    (void)rollouts_turn(world->engines[number].rollouts);
    take_writes(world, number);
    for (size_t i = 0; i < PROPOSALS_MAX; i++)
        advance(world, &world->proposals[i]);
}
