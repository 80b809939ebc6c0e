/* One real store with its feeds and the leader's engine. Members differ only in the reports that
 * they have. A write of the leader takes one tick, so those of users can overtake it. */
#include "tests/sim/service/site.h"

#define ENGINE_POLL_MS 750 /* less often than in a member, which makes a run cheaper */
#define RECONNECT_MAX_MS SECONDS(5)
#define STAMPEDE_MAX_MS SECONDS(60) /* as if thousands of hosts reconnected */

static void wake(void *context)
{
    ((struct site *)context)->wants_turn = true;
}

static void log_line(void *context, enum log_level level, const char *line)
{
    (void)level;
    site_trace(context, "%s", line);
}

bool cluster_has_member(const struct site *site, size_t member)
{
    return site->members[member].started_ms <= site->now_ms;
}

static const struct report_table *survey(void *context, struct report_page *ret_members)
{
    struct site *site = context;
    ret_members->source_count = MEMBER_COUNT;
    for (size_t i = 0; i < MEMBER_COUNT; i++) {
        const struct site_member *member = &site->members[i];
        ret_members->sources[i] = (struct report_source){
            .id = i + 1,
            .complete_ms = member->heard_ms,
            .started_ms = cluster_has_member(site, i) ? member->started_ms : REPORT_NEVER,
            .heard_ms = member->heard_ms};
    }
    return &site->reports;
}

static void start_engine(struct site *site)
{
    site->store.status.raft_term++;
    site->engine = rollouts_new(&(struct rollouts_options){.kv = &site->store.kv,
                                                           .clock = &site->time.clock,
                                                           .survey = survey,
                                                           .wake = wake,
                                                           .log = log_line,
                                                           .context = site});
}

static void commit_writes(struct site *site)
{
    LIST_FOR_EACH_SAFE(link, &site->store.queue) {
        struct kv_request *request = container_of(link, struct kv_request, link);
        if (request->kind == KV_HISTORY_CHANGE) /* as a member does */
            ((struct history_change *)request->change)->skips_leases = true;
    }
    site->store.hold_writes = false;
    kv_direct_turn(&site->store);
    site->store.hold_writes = true;
    promises_note_write(site, ORIGIN_LEADER, 0, 0);
}

static void stop_engine(struct site *site)
{
    if (!site->engine)
        return;
    rollouts_stop(site->engine);
    commit_writes(site);
    rollouts_free(site->engine);
    site->engine = NULL;
    LIST_FOR_EACH_SAFE(link, &site->reports.entries)
        report_table_remove(&site->reports, report_entry_of(link));
}

void cluster_stop_member(struct site *site, size_t member, int64_t duration_ms)
{
    int64_t pause_max_ms = draw(site, 2) ? RECONNECT_MAX_MS : STAMPEDE_MAX_MS;
    site->members[member].started_ms = site->now_ms + duration_ms;
    bool is_last = !cluster_has_member(site, (member + 1) % MEMBER_COUNT);
    FOR_EACH_MACHINE(machine, site)
        if (machine->daemon)
            daemon_lose_member(machine->daemon, member,
                               (is_last ? duration_ms : 0) + draw(site, pause_max_ms));
    if (is_last)
        stop_engine(site);
}

/* Notes that a member is up. If it has just restarted, its hosts' connections count as ended. The
 * engine starts again with the first member that returns. */
static void hear_member(struct site *site, size_t number)
{
    struct site_member *member = &site->members[number];
    if (member->heard_ms < member->started_ms) {
        LIST_FOR_EACH(link, &site->reports.entries) {
            struct report_entry *entry = report_entry_of(link);
            if (entry->member_id == number + 1 && entry->is_connected) {
                entry->is_connected = false;
                entry->seen_ms = member->started_ms;
            }
        }
    }
    member->heard_ms = site->now_ms;
    if (!site->engine)
        start_engine(site);
}

void cluster_tick(struct site *site)
{
    for (size_t i = 0; i < MEMBER_COUNT; i++)
        if (cluster_has_member(site, i))
            hear_member(site, i);
    if (!site->engine)
        return;
    site->store.clock = clock_wall_ns(&site->time.clock);
    commit_writes(site);
    site->wants_turn |= site->now_ms % ENGINE_POLL_MS == 0;
    do {
        while (site->wants_turn) {
            site->wants_turn = false;
            if (rollouts_turn(site->engine) == 0)
                site->wants_turn = true;
        }
        do
            (void)feeds_turn(site->feeds, site->now_ms);
        while (kv_direct_turn(&site->store));
    } while (site->wants_turn);
}

static void ignore_wake(void *context)
{
    (void)context;
}

void cluster_init(struct site *site)
{
    struct kv_status *status = &site->store.status;
    kv_direct_init(&site->store);
    status->cluster_id = status->member_id = status->leader_id = 1;
    status->has_quorum = true;
    scenario_clock_init(&site->time, site->store.clock);
    report_table_init(&site->reports, 1);
    site->feeds = feeds_new(&site->store.kv, ignore_wake, NULL);
}

void cluster_release(struct site *site)
{
    stop_engine(site);
    feeds_stop(site->feeds);
    while (!feeds_is_idle(site->feeds)) {
        (void)feeds_turn(site->feeds, site->now_ms);
        kv_direct_turn(&site->store);
    }
    feeds_free(site->feeds);
    report_table_release(&site->reports);
    kv_direct_release(&site->store);
}
