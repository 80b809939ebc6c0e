/* Overlapping publishes with waits and guards, in a folder without a policy; see README.md.
 *
 * The folder has one file of one byte, and each host's command fails on some of its values. Several
 * jobs publish it and wait, most of them with a guard, as "publish --rollback" does. Both a job and
 * the leader may then roll the change back. Each struct version notes what the hosts have really
 * done with it, and the verdicts and rollbacks are checked against that.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/fleet/fleet_txn.h"
#include "cluster/fleet/rollout/rollback.h"
#include "cluster/fleet/rollout/rollouts.h"
#include "cluster/fleet/rollout/verdict.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "proto/history_edit.h"
#include "proto/meta.h"
#include "tests/sim/door/kv_direct.h"
#include "tests/sim/mirror/scenario.h"

#define FOLDER BYTES_LITERAL("/app/")
#define FILE_KEY "/app/a"

enum { HOSTS = 4, JOBS = 3, STEPS = 1500, STEP_MS = 100, CONTENTS = 4, VERSIONS_MAX = STEPS };
enum total { TOTAL_APPLIED, TOTAL_EXCUSED, TOTAL_SUPERSEDED, TOTAL_BY_COMMAND, TOTAL_BY_LEADER };

/* A state of the folder. */
struct version {
    kv_rev revision;
    kv_time time;
    uint8_t content;
    bool has_succeeded[HOSTS];
    bool has_failed; /* on any host */
    bool is_rolled_back;
};

struct machine {
    struct fleet_host record;
    struct report_entry *entry;
    struct version *shown;   /* for which its command runs, or has last run */
    bool fails_on[CONTENTS]; /* content 0 fails on every host */
};

/* A "publish" that waits. With a guard, it concludes by rolling back a failed change, and by
 * removing the guard. */
struct job {
    enum { JOB_ENDED, JOB_WAITING, JOB_CONCLUDING } state;
    struct version *version;
    bool ignores_absent;
    struct verdict verdict;
    struct guard_record guard;
    struct guard_host guarded[HOSTS];
};

struct run {
    struct scenario_clock time;
    struct rand rand;
    uint64_t *totals;
    bool is_verbose;
    struct kv_direct direct;
    struct rollouts *leader;
    struct report_table reports;
    struct report_page members;
    struct roster_host viewed[HOSTS];
    struct roster_view view;
    struct machine machines[HOSTS];
    struct job jobs[JOBS];
    struct version versions[VERSIONS_MAX], *newest; /* the first is a placeholder, of revision 0 */
};

static bool one_in(struct run *run, uint64_t count)
{
    return rand_below(&run->rand, count) == 0;
}

static void require(bool holds, const struct version *version, const char *violation)
{
    if (holds)
        return;
    printf("revision %" PRId64 ": %s\n", version->revision, violation);
    exit(1);
}

/* ---- the folder ---- */

/* Returns true if the folder has a new version. */
static bool note_version(struct run *run, const char *cause)
{
    struct buf value = {0};
    CHECK(kv_direct_value(&run->direct, FILE_KEY, &value));
    uint8_t content = value.data[0];
    buf_release(&value);
    if (run->newest->revision && content == run->newest->content)
        return false;
    CHECK(run->newest + 1 < run->versions + VERSIONS_MAX);
    *++run->newest = (struct version){.revision = store_revision(run->direct.store),
                                      .time = clock_wall_ns(&run->time.clock),
                                      .content = content};
    if (run->is_verbose)
        printf("revision %" PRId64 ": %s, content %d\n", run->newest->revision, cause, content);
    return true;
}

/* Checks an attempt to roll back the revision published, if it has changed the folder. A host must
 * have failed on that version or a later one. */
static void note_rollback(struct run *run, kv_rev published, enum total total)
{
    if (!note_version(run, "rollback"))
        return;
    bool has_failed = false;
    struct version *version = run->newest;
    while (version->revision > published)
        has_failed |= (--version)->has_failed;
    require(has_failed, version, "it was rolled back, but no host has failed");
    require(!version->is_rolled_back, version, "it was rolled back twice");
    version->is_rolled_back = true;
    run->totals[total]++;
}

static void apply(struct run *run, struct history_change change)
{
    struct kv_request request = {.kind = KV_HISTORY_CHANGE, .change = &change, .privileged = true};
    struct store_result result = {0};
    change.scope = history_scope_of_directory(FOLDER);
    kv_direct_apply(&run->direct, kv_direct_encode_write(&run->direct, &request), &result);
    require(result.code == ERR_OK || result.code == ERR_CONFLICT, run->newest, result.err.text);
    arena_release(&result.arena);
}

/* Publishes a content that differs from the current one. guard is empty or an encoded
 * guard_record. */
static void publish(struct run *run, struct bytes guard)
{
    uint8_t content = (run->newest->content + 1 + rand_below(&run->rand, CONTENTS - 1)) % CONTENTS;
    struct buf record = {0}, edits = {0};
    meta_encode(
        &(struct meta){
            .has_owner = true, .has_mode = true, .mode = 0644, .has_mtime = true, .mtime = 1},
        &record);
    history_edit_append(&(struct history_edit){.key = BYTES_LITERAL(FILE_KEY),
                                               .kind = HISTORY_EDIT_BYTES,
                                               .record = buf_bytes(&record),
                                               .data = bytes_of(&content, 1)},
                        &edits);
    apply(run, (struct history_change){.action = HISTORY_PUBLISH,
                                       .unchanged_since = run->newest->revision,
                                       .edits = buf_bytes(&edits),
                                       .guard = guard});
    CHECK(note_version(run, guard.size ? "guarded publish" : "publish"));
    buf_release(&record);
    buf_release(&edits);
}

/* ---- hosts ---- */

static void enrol(struct run *run, size_t index)
{
    struct machine *machine = &run->machines[index];
    struct fleet_host *record = &machine->record;
    char space[FLEET_RECORD_KEY_SIZE];
    struct fleet_txn txn = {0};
    struct buf value = {0};
    *record = (struct fleet_host){
        .id.bytes = {index + 1}, .name = "host", .group = "web", .prefix = FOLDER};
    fleet_host_encode(record, &value);
    fleet_txn_put(&txn, fleet_host_key(FLEET_HOST_PREFIX, &record->id, space), buf_bytes(&value));
    kv_direct_other_txn(&run->direct, &txn.txn);
    fleet_txn_release(&txn);
    buf_release(&value);
    machine->entry = report_table_change(&run->reports, run->members.sources[0].id,
                                         bytes_of(&record->id, sizeof record->id));
    machine->entry->report =
        (struct host_report){.cluster_id = run->view.cluster_id, .hook.outcome = HOOK_SUCCEEDED};
    for (size_t content = 0; content < CONTENTS; content++)
        machine->fails_on[content] = content == 0 || one_in(run, 12);
}

/* A host skips the versions that come while its command runs. */
static void step_host(struct run *run, size_t index)
{
    struct machine *machine = &run->machines[index];
    struct report_entry *entry = machine->entry;
    struct host_report *report = &entry->report;
    if (one_in(run, entry->is_connected ? 400 : 40))
        entry->is_connected = !entry->is_connected;
    if (!entry->is_connected)
        return;
    entry->seen_ms = run->view.now_ms;
    if (report->hook.is_running && one_in(run, 4)) {
        bool fails = machine->fails_on[machine->shown->content];
        report->hook = (struct hook_status){.outcome = fails ? HOOK_FAILED : HOOK_SUCCEEDED,
                                            .first = report->revision,
                                            .last = report->revision};
        machine->shown->has_succeeded[index] = !fails;
        machine->shown->has_failed |= fails;
    } else if (!report->hook.is_running && machine->shown != run->newest && one_in(run, 3)) {
        machine->shown = run->newest;
        report->revision = report->through = run->newest->revision;
        report->hook.is_running = true;
    }
}

/* ---- commands ---- */

static void begin_job(struct run *run, struct job *job)
{
    struct buf guard = {0};
    verdict_release(&job->verdict);
    job->ignores_absent = one_in(run, 2);
    job->guard = (struct guard_record){.base = run->newest->revision,
                                       .prefix = BYTES_LITERAL("/"),
                                       .hosts = job->guarded,
                                       .host_count = HOSTS};
    for (size_t i = 0; i < HOSTS; i++) {
        const struct roster_host *host = &run->viewed[i];
        bool is_ignored =
            job->ignores_absent && roster_view_is_offline(&run->view, &host->presence);
        job->guarded[i] = (struct guard_host){host->number, is_ignored ? GUARD_HOST_WAS_ABSENT : 0};
        guard_host_observe(&job->guarded[i], &job->guard, &host->presence, run->view.cluster_id);
    }
    if (!one_in(run, 3)) {
        CHECK(guard_record_encode(&job->guard, &guard));
        job->verdict.guard = &job->guard;
    }
    publish(run, buf_bytes(&guard));
    job->state = JOB_WAITING;
    job->version = run->newest;
    /* The store has set these two fields in the stored guard, so the job's copy follows. */
    job->guard.revision = job->version->revision;
    job->guard.base = job->guard.revision - 1;
    buf_release(&guard);
}

/* Checks that the leader's rules blame the same host as the command's, in the same view. */
static void compare_with_leader(const struct run *run, struct job *job)
{
    struct verdict leader = {.guard = &job->guard};
    verdict_judge(&leader, &run->view, &(struct judged_change){.folder = FOLDER},
                  VERDICT_RULES_STORED_GUARD);
    require(leader.culprit == job->verdict.culprit, job->version,
            "the command and the leader disagree on a rollback");
    verdict_release(&leader);
}

static void poll_job(struct run *run, struct job *job)
{
    const struct version *version = job->version;
    struct verdict *verdict = &job->verdict;
    struct judged_prefix prefix = {
        .wanted = {.cluster_id = run->view.cluster_id, .revision = version->revision},
        .time = version->time};
    const struct judged_prefix *prefixes[HOSTS];
    struct judged_change change = {.prefixes = prefixes,
                                   .rollouts = &(struct rollout_overview){0},
                                   .ignores_absent = job->ignores_absent,
                                   .now = clock_wall_ns(&run->time.clock)};
    for (size_t i = 0; i < HOSTS; i++)
        prefixes[i] = &prefix;
    /* Look for the next version when the verdict needs it, and sometimes also when it does not. */
    if (verdict_needs_successors(verdict, &run->view, &change) || one_in(run, 4))
        prefix.successor = version < run->newest ? version[1].revision : 0;
    verdict_judge(verdict, &run->view, &change,
                  verdict->guard ? VERDICT_RULES_GUARD : VERDICT_RULES_WAIT);
    if (verdict->guard)
        compare_with_leader(run, job);
    if (!verdict->is_decided)
        return;
    for (size_t i = 0; i < HOSTS && verdict->outcome == VERDICT_APPLIED; i++)
        require(version->has_succeeded[i] || verdict->hosts[i].reason == VERDICT_HOST_IGNORED,
                version,
                "its wait has succeeded, but a host has only applied its undo or successor");
    run->totals[TOTAL_APPLIED] += verdict->outcome == VERDICT_APPLIED;
    run->totals[TOTAL_EXCUSED] += verdict->outcome == VERDICT_EXCUSED;
    run->totals[TOTAL_SUPERSEDED] += verdict->outcome == VERDICT_SUPERSEDED;
    job->state = verdict->guard ? JOB_CONCLUDING : JOB_ENDED;
}

static void conclude_job(struct run *run, struct job *job)
{
    /* The publish has excluded no files, so the rollback is ready without any query. */
    struct rollback rollback = {.published = job->guard.revision,
                                .base = job->guard.base,
                                .is_guarded = true,
                                .stage = ROLLBACK_READY};
    if (job->verdict.outcome == VERDICT_FAILED) {
        apply(run, rollback_change(&rollback));
        note_rollback(run, rollback.published, TOTAL_BY_COMMAND);
    }
    apply(run, (struct history_change){.action = HISTORY_UNGUARD,
                                       .unchanged_since = rollback.published});
    job->state = JOB_ENDED;
}

/* Commands are slow, so that the leader may act first, and some are killed. */
static void step_job(struct run *run, struct job *job)
{
    if (job->state == JOB_ENDED && one_in(run, 80))
        begin_job(run, job);
    else if (job->state == JOB_WAITING && one_in(run, 5))
        poll_job(run, job);
    else if (job->state == JOB_CONCLUDING && one_in(run, 40))
        conclude_job(run, job);
    else if (one_in(run, 200))
        job->state = JOB_ENDED;
}

/* ---- the leader ---- */

static const struct report_table *survey(void *context, struct report_page *ret_members)
{
    struct run *run = context;
    *ret_members = run->members;
    return &run->reports;
}

static void ignore_wake(void *context)
{
    (void)context;
}

static void log_line(void *context, enum log_level level, const char *line)
{
    (void)level;
    if (((struct run *)context)->is_verbose)
        puts(line);
}

/* Applies the writes that the leader has submitted in its last step, and runs its next turn. Some
 * responses are lost, and now and then a new term begins. A restore among the writes is a rollback,
 * whose unchanged_since names the publish. */
static void step_leader(struct run *run)
{
    kv_rev published = 0;
    LIST_FOR_EACH_SAFE(link, &run->direct.queue) {
        const struct kv_request *request = container_of(link, struct kv_request, link);
        if (request->kind == KV_HISTORY_CHANGE && request->change->action == HISTORY_RESTORE)
            published = request->change->unchanged_since;
    }
    run->direct.lose_answers = one_in(run, 3) ? ERR_TIMEOUT : ERR_OK;
    run->direct.status.raft_term += one_in(run, 300);
    kv_direct_turn(&run->direct);
    if (published)
        note_rollback(run, published, TOTAL_BY_LEADER);
    (void)rollouts_turn(run->leader);
}

/* ---- a run ---- */

static void start(struct run *run)
{
    struct kv_status status;
    kv_direct_init(&run->direct);
    scenario_clock_init(&run->time, run->direct.clock);
    run->direct.status.member_id = run->direct.status.leader_id = run->direct.status.raft_term = 1;
    kv_status_get(&run->direct.kv, &status);
    run->members = (struct report_page){.source_count = 1, .sources[0].id = status.member_id};
    run->view = (struct roster_view){run->viewed, HOSTS, &run->members, status.cluster_id, 0};
    report_table_init(&run->reports, 1);
    for (size_t i = 0; i < HOSTS; i++)
        enrol(run, i);
    run->newest = run->versions;
    kv_direct_other_put(&run->direct, FILE_KEY, "\1");
    CHECK(note_version(run, "start"));
    run->leader = rollouts_new(&(struct rollouts_options){.kv = &run->direct.kv,
                                                          .clock = &run->time.clock,
                                                          .survey = survey,
                                                          .wake = ignore_wake,
                                                          .log = log_line,
                                                          .context = run});
}

static void step(struct run *run)
{
    run->time.now_ns += STEP_MS * NS_PER_MS;
    run->view.now_ms += STEP_MS;
    run->members.sources[0].complete_ms = run->members.sources[0].heard_ms = run->view.now_ms;
    for (size_t i = 0; i < HOSTS; i++) {
        step_host(run, i);
        run->viewed[i] = roster_view_host(&run->view, &run->reports, &run->machines[i].record);
    }
    for (size_t i = 0; i < JOBS; i++)
        step_job(run, &run->jobs[i]);
    step_leader(run);
}

static void run_seed(uint64_t seed, uint64_t *totals, bool is_verbose)
{
    struct run *run = mem_xzalloc(sizeof *run);
    run->totals = totals;
    run->is_verbose = is_verbose;
    rand_init(&run->rand, seed);
    start(run);
    for (int i = 0; i < STEPS; i++)
        step(run);
    rollouts_stop(run->leader);
    kv_direct_turn(&run->direct);
    rollouts_free(run->leader);
    for (size_t i = 0; i < JOBS; i++)
        verdict_release(&run->jobs[i].verdict);
    report_table_release(&run->reports);
    kv_direct_release(&run->direct);
    free(run);
}

const struct scenario verdict_scenario = {
    .run = run_seed,
    .totals = {"applied", "excused", "superseded", "rolled back by a command", "by the leader"},
    .mutants = {VERDICT_MUTANTS(SCENARIO_MUTANT)}};
