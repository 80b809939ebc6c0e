/* The promises of README.md. The checks use what writers and services have really done, and of the
 * leader's state only what "rollout status" shows. Their times are those of the manual, and not
 * the product's constants. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/sim/service/observations.h"

#define REACTION_MS SECONDS(12) /* for a running command, a reconnect, a check and a reload */
#define LOCKOUT_MS SECONDS(30)
#define BOOT_PATIENCE_MS SECONDS(5)
#define ISOLATION_MS SECONDS(300)
#define JOB_PAUSE_MS SECONDS(15)
#define REPEAT_DELAY_MS SECONDS(60)
#define SAVED_WITHDRAWALS_MAX 2

void promises_require(const struct site *site, bool holds, const char *promise)
{
    if (holds)
        return;
    printf("after %" PRId64 " ms: %s\n", site->now_ms, promise);
    exit(1);
}

static bool was_confirmed(const struct machine *machine, struct files files)
{
    const struct observations *seen = machine->site->seen;
    for (size_t i = 0; i < seen->confirmed_count; i++)
        if (machine_sees_equal(machine, seen->confirmed[i], files))
            return true;
    return false;
}

/* ---- P1: a bad change stops at the step that detects it ---- */

/* Counts the attempts whose files have killed a service that is still dead. Two of them must not be
 * the same change, and at most BREAKING_ATTEMPTS_MAX may have come since the last confirmation. */
static void check_breaking_attempts(struct site *site)
{
    const struct attempt *killers[MACHINES_MAX];
    size_t count = 0, recent = 0;
    FOR_EACH_MACHINE(machine, site) {
        const struct attempt *killer = history_of(machine)->killer;
        bool counts = killer && !killer->is_forgiven && machine_is_dead(machine) &&
                      !machine->reload_starts_service;
        for (size_t i = 0; i < count; i++)
            counts &= killers[i] != killer;
        if (!counts)
            continue;
        for (size_t i = 0; i < count; i++) {
            const struct attempt *first = killer < killers[i] ? killer : killers[i];
            bool is_repeat = killer->changed == killers[i]->changed &&
                             !(killer->changed & differing(killer->files, killers[i]->files));
            promises_require(site, !is_repeat || first->had_no_choice,
                             "P1: a repeated change has broken a further host");
        }
        killers[count++] = killer;
        recent += killer >= &site->seen->attempts[site->seen->confirmed_attempts];
    }
    promises_require(site, recent <= BREAKING_ATTEMPTS_MAX,
                     "P1: three attempts have left hosts broken");
}

/* If the last two attempts have reached hosts and failed with the same version of a file, the next
 * must wait. A retry, or a later write of that file, ends the wait. */
static void check_repeat_delay(struct site *site, const struct attempt *attempt)
{
    if (attempt - site->seen->attempts < 2)
        return;
    const struct attempt *first = attempt - 2, *second = attempt - 1;
    unsigned shared = first->changed & second->changed & ~differing(first->files, second->files);
    bool must_wait = shared && first->has_failed && first->has_reached && second->has_failed &&
                     second->has_reached && site->seen->retried_ms < first->began_ms;
    for (size_t i = 0; i < FILE_COUNT; i++)
        must_wait &= !has_bit(shared, i) || site->seen->writes[i].revision <= second->target;
    promises_require(site, !must_wait || site->now_ms - second->ended_ms >= REPEAT_DELAY_MS,
                     "P1: files that have failed twice are tried again within a minute");
}

/* ---- P2: hosts get their confirmed files back ---- */

/* For a host that has the files of an attempt. It must return from them when it is connected and
 * the attempt has ended (or its wave has come), after ISOLATION_MS without a member, and after LOCKOUT_MS if it has had no
 * contact since the reload. Each limit is extended by REACTION_MS. */
static void check_return(const struct machine *machine)
{
    const struct site *site = machine->site;
    const struct host_history *host = history_of(machine);
    int64_t overdue_ms = site->now_ms - REACTION_MS;
    int64_t alone_ms = later(later(machine->contact_ms, machine->boot_ms), host->reloaded_ms);
    promises_require(site,
                     later(host->attempt->ended_ms, machine->connected_ms) > overdue_ms ||
                         waves_may_hold(machine),
                     "P2: a connected host keeps the files of an attempt that has ended");
    promises_require(site, alone_ms + ISOLATION_MS > overdue_ms,
                     "P2: a host without a network keeps unconfirmed files");
    bool is_locked_out = machine->contact_ms <= host->reloaded_ms;
    promises_require(site, !is_locked_out || alone_ms + LOCKOUT_MS > overdue_ms,
                     "P2: a host keeps the files that have cut it off");
}

/* ---- P3: an undo removes only the job that has failed ---- */

static void check_undo(struct site *site, struct files restored)
{
    const struct observations *seen = site->seen;
    const struct attempt *failed = &seen->attempts[seen->attempt_count - 1];
    unsigned job = 0;
    site->totals[SITE_UNDONE]++;
    promises_require(site, files_equal(restored, site->confirmed),
                     "P3: an undo has not restored the confirmed files");
    for (size_t i = 0; i < FILE_COUNT; i++) {
        const struct last_write *write = &seen->writes[i];
        if (!has_bit(differing(restored, site->folder), i))
            continue;
        promises_require(site, !job || job == write->job, "P3: an undo has removed several jobs");
        promises_require(site, write->revision <= failed->target,
                         "P3: an undo has removed a change that no host has tried");
        promises_require(
            site, write->origin != ORIGIN_SAVE || site->now_ms - write->time_ms >= JOB_PAUSE_MS,
            "P3: an undo has interrupted a job");
        job = write->job;
    }
}

static void check_missing_undo(const struct site *site)
{
    const struct observations *seen = site->seen;
    bool is_one_job = seen->other_job_revision <= site->record.confirmed &&
                      seen->newest.revision <= site->record.results[0].target;
    promises_require(site, !is_one_job || files_equal(site->folder, site->confirmed),
                     "P4: a single job has failed, and stays in the folder");
}

/* ---- P4: a good change is confirmed ---- */

static bool is_sound(const struct machine *machine)
{
    bool fails_on_confirmed = has_bit(machine_harms(machine, machine->site->confirmed), HARM_TYPO);
    return machine->state == MACHINE_RUNNING && !machine->defect && machine->dies_ms == NEVER &&
           !fails_on_confirmed && machine->site->now_ms - machine->contact_ms <= SECONDS(1) &&
           machine->site->now_ms >= machine->site->backend_up_ms;
}

bool is_fit(const struct machine *machine)
{
    return is_sound(machine) && machine_has_backend(machine);
}

bool promises_may_need_retry(struct site *site)
{
    FOR_EACH_MACHINE(machine, site)
        if (history_of(machine)->may_be_lost)
            return true;
    return false;
}

/* ---- P5: a change that was taken back reaches no further host ---- */

/* Updates which files of the running attempt count as taken back, after a write of the files in
 * written. Taking back all of it always counts. A part does not count in the last step, or if it is
 * made by saves and SAVED_WITHDRAWALS_MAX attempts have already had such a withdrawal. */
static void note_withdrawal(struct site *site, enum origin origin, unsigned written)
{
    struct observations *seen = site->seen;
    struct attempt *attempt = seen->running;
    unsigned pending = differing(site->folder, site->confirmed);
    unsigned reverted = written & attempt->changed & ~pending;
    bool is_whole = !(attempt->changed & pending);
    bool undoes_target = origin == ORIGIN_UNDO && site->last_edit <= attempt->target;
    if (undoes_target)
        reverted |= written & attempt->changed;
    if (attempt->is_withdrawn_only_as_whole && !is_whole)
        attempt->withdrawn = 0;
    attempt->withdrawn &= ~(written & pending);
    attempt->has_saved_withdrawal |=
        attempt->changed & ~pending && !is_whole && origin == ORIGIN_SAVE;
    attempt->was_withdrawn |= is_whole;
    bool part_counts = !attempt->is_in_last_step &&
                       (origin != ORIGIN_SAVE || seen->saved_withdrawals < SAVED_WITHDRAWALS_MAX);
    if (part_counts || is_whole)
        attempt->withdrawn |= reverted;
    attempt->is_withdrawn_only_as_whole = is_whole && !part_counts;
}

/* ---- P7: "rollout restart" stops only an attempt behind which an edit waits ---- */

/* The leader has carried the request out, with the write that leads from old to site->record. It
 * may or may not have seen an edit that came after the request. */
static void check_restart(struct site *site, const struct rollout_record *old)
{
    const struct rollout_record *record = &site->record;
    kv_rev edit = record->state == old->state ? site->seen->edit_at_request : site->last_edit;
    bool was_needed = old->state == ROLLOUT_RUNNING && edit > old->target;
    site->totals[was_needed ? SITE_RESTARTS : SITE_NEEDLESS_RESTARTS]++;
    promises_require(
        site, record->confirmed == old->confirmed && record->failed_total == old->failed_total,
        "P7: a restart has confirmed or failed a change");
    if (was_needed) {
        promises_require(site, record->state == ROLLOUT_IDLE && record->restarted == old->target,
                         "P7: a restart has not stopped the rollout");
        site->seen->running->has_ended_by_request = true;
    } else {
        promises_require(site,
                         record->state == old->state && record->target == old->target &&
                             record->step == old->step && record->restarted == old->restarted,
                         "P7: a restart has had an effect although no edit was waiting");
    }
}

/* ---- attempts ---- */

/* An attempt ends without a confirmation by a failure, a withdrawal or "rollout restart", or
 * because the leader begins another one at once (is_restart). The last counts as harmless only if
 * no member was down, and each admitted host has stopped cleanly or is unaffected and fit. */
static void end_unconfirmed(struct site *site, struct attempt *attempt)
{
    struct observations *seen = site->seen;
    bool has_stops = false, has_only_stops = true;
    FOR_EACH_MACHINE(machine, site) {
        struct host_history *host = history_of(machine);
        if (!attempt->admitted[machine->number])
            continue;
        bool has_stopped = machine->state != MACHINE_RUNNING ||
                           daemon_report(machine->daemon)->is_one_shot ||
                           machine->boot_ms > site->now_ms - SECONDS(2);
        bool is_clean = has_stopped && host->accident_ms < attempt->began_ms;
        has_stops |= has_stopped;
        /* An attempt without files has a heartbeat, which only a renderer leaves out. */
        bool has_reloaded = attempt->affected[machine->number] ||
                            (!attempt->changed && machine->kind != CLIENT_RENDERER);
        /* The leader knows that a host is unaffected only from its report. */
        bool is_spared = !has_reloaded && is_fit(machine);
        has_only_stops &= (is_clean && !attempt->had_no_choice) || is_spared;
        if (has_stopped && host->accident_ms < machine->contact_ms && host->killer == attempt)
            host->killer = NULL;
        host->may_be_lost = true;
    }
    bool is_restart = site->record.state == ROLLOUT_RUNNING;
    attempt->has_ended_by_withdrawal =
        !is_restart && !attempt->has_failed && !attempt->has_ended_by_request;
    attempt->may_have_harmed =
        !is_restart || !has_only_stops || seen->member_down_ms > attempt->began_ms;
    seen->deserted_attempts += has_stops;
    seen->halting_attempts += is_restart && attempt->has_halted_host && !attempt->may_have_harmed;
    promises_require(site, seen->halting_attempts < SHUTDOWNS_MAX,
                     "P1: a change goes on after it has shut down its hosts three times");
    promises_require(site,
                     !attempt->has_ended_by_withdrawal || !attempt->has_reached_all ||
                         attempt->was_withdrawn,
                     "P4: all hosts lose a change of which only a part was taken back");
    if (attempt->has_failed && !attempt->withdrawn)
        judge_failure(site, attempt);
    FOR_EACH_MACHINE(machine, site)
        if (attempt->admitted[machine->number])
            history_of(machine)->unfit_ms = site->now_ms;
}

static void end_attempt(struct site *site, const struct rollout_record *old)
{
    struct observations *seen = site->seen;
    const struct rollout_record *record = &site->record;
    struct attempt *attempt = seen->running;
    seen->running = NULL;
    seen->saved_withdrawals += attempt->has_saved_withdrawal;
    attempt->ended_ms = site->now_ms;
    attempt->has_failed =
        record->state == ROLLOUT_UNDOING ||
        (record->failed_total > old->failed_total && record->results[0].outcome == ROLLOUT_FAILED);
    site->totals[SITE_WITHDRAWN] += attempt->withdrawn != 0;
    if (record->confirmed_total == old->confirmed_total) {
        end_unconfirmed(site, attempt);
        return;
    }
    promises_require(site, !site->is_paused, "P9: a change was confirmed during a pause");
    seen->saved_withdrawals = 0;
    attempt->is_confirmed = attempt->is_forgiven = true;
    if (record->results[0].applied)
        seen->confirmed_attempts = seen->attempt_count;
    judge_confirmation(site, attempt);
}

static void begin_attempt(struct site *site)
{
    struct observations *seen = site->seen;
    struct files files = folder_files_at(site->store.store, site->record.target);
    promises_require(site, seen->attempt_count < ATTEMPTS_MAX, "P4: attempts do not end");
    promises_require(site, !site->is_paused, "P9: an attempt was started during a pause");
    bool follows_restart =
        seen->attempt_count && seen->attempts[seen->attempt_count - 1].has_ended_by_request;
    promises_require(site,
                     !follows_restart || (files_equal(files, site->folder) && !site->record.step),
                     "P7: after a restart, the newest files do not begin at the first step");
    site->totals[SITE_ATTEMPTS]++;
    seen->running = &seen->attempts[seen->attempt_count++];
    *seen->running = (struct attempt){.target = site->record.target,
                                      .files = files,
                                      .changed = differing(files, site->confirmed),
                                      .began_ms = site->now_ms,
                                      .is_in_incident = site->now_ms < site->backend_up_ms,
                                      .ended_ms = NEVER};
    FOR_EACH_MACHINE(machine, site)
        seen->running->affected[machine->number] =
            machine_is_affected(machine, site->confirmed, files);
}

static void admit(struct machine *machine, struct attempt *attempt)
{
    struct site *site = machine->site;
    struct host_history *host = history_of(machine);
    promises_require(site, !attempt->withdrawn, "P5: a host was admitted to a withdrawn change");
    check_repeat_delay(site, attempt);
    waves_note_admission(machine, attempt);
    site_trace(site, "host%zu is admitted", machine->number);
    attempt->admitted[machine->number] = true;
    attempt->affected[machine->number] =
        machine_is_affected(machine, site->confirmed, attempt->files);
    attempt->is_latecomer[machine->number] = attempt->has_bake_begun;
    attempt->updates_stale_host |= machine->kind != CLIENT_MOUNT &&
                                   !has_proven_host(site, attempt) &&
                                   machine_is_affected(machine, machine->loaded, site->confirmed);
    bool was_tested_in_outage = site->backend_up_ms > site->now_ms - SECONDS(2);
    attempt->had_no_choice |= (!is_fit(machine) || was_tested_in_outage) &&
                              (host->may_be_lost || !has_proven_host(site, attempt));
    site->totals[SITE_UNAFFECTED] += !attempt->affected[machine->number];
    if (host->attempt && machine_sees_equal(machine, machine->loaded, attempt->files))
        host->attempt = attempt;
}

/* Updates site->record, and finds the admitted machines. */
static void read_rollout(struct site *site, bool ret[MACHINES_MAX])
{
    struct buf value = {0};
    struct rollout_admitted admitted = {0};
    if (kv_direct_value(&site->store, ROLLOUT_RECORD_PREFIX FOLDER, &value))
        CHECK(rollout_record_decode(buf_bytes(&value), &site->record));
    buf_clear(&value);
    if (site->record.state == ROLLOUT_RUNNING &&
        kv_direct_value(&site->store, ROLLOUT_ADMITTED_PREFIX FOLDER, &value))
        CHECK(rollout_admitted_decode(buf_bytes(&value), &admitted));
    if (admitted.target != site->record.target) /* the list of a way back */
        admitted = (struct rollout_admitted){0};
    FOR_EACH_MACHINE(machine, site)
        ret[machine->number] = rollout_admitted_find(
            &admitted, rollout_host_number(bytes_of(&machine->id, sizeof machine->id)));
    buf_release(&value);
}

/* Makes a confirmed version harmless if it starves, halts or cuts off hosts, as an operator would
 * repair that by hand. Such a version can be confirmed legitimately: if the hosts that it cuts off
 * are absent and another host has succeeded, if they run with --once (check_no_effect), or if a
 * firewall spares the first step. No correction could reach those hosts. */
static void lift_lockouts(struct site *site)
{
    for (size_t i = 0; i < FILE_COUNT; i++) {
        struct version *version = &site->versions[site->confirmed.versions[i]];
        if (version->harm >= HARM_GREED)
            version->victims = 0;
    }
}

static void note_confirmation(struct site *site)
{
    struct observations *seen = site->seen;
    CHECK(seen->confirmed_count < ATTEMPTS_MAX);
    site->confirmed = folder_files_at(site->store.store, site->record.confirmed);
    seen->confirmed[seen->confirmed_count++] = site->confirmed;
    seen->confirmed_ms = site->now_ms;
    lift_lockouts(site);
    FOR_EACH_MACHINE(machine, site)
        if (machine_sees_equal(machine, machine->loaded, site->confirmed))
            history_of(machine)->attempt = NULL;
}

static void follow_attempt(struct site *site, bool has_new_step, const bool admitted[MACHINES_MAX])
{
    const struct rollout_record *record = &site->record;
    if (!site->seen->running)
        begin_attempt(site);
    struct attempt *attempt = site->seen->running;
    CHECK(attempt);
    if (has_new_step) {
        judge_passed_step(site, attempt);
        attempt->has_bake_begun = false;
        memset(attempt->is_latecomer, 0, sizeof attempt->is_latecomer);
    }
    FOR_EACH_MACHINE(machine, site)
        if (admitted[machine->number] && !attempt->admitted[machine->number])
            admit(machine, attempt);
    waves_follow_attempt(site, attempt);
    attempt->is_forgiven |= attempt->is_in_last_step;
    attempt->has_bake_begun |= record->progress.wait == ROLLOUT_WAIT_BAKE;
    if (record->progress.wait == ROLLOUT_WAIT_LOST)
        judge_blockade(site, attempt);
}

static void follow_rollout(struct site *site)
{
    struct observations *seen = site->seen;
    const struct rollout_record old = site->record, *record = &site->record;
    bool admitted[MACHINES_MAX] = {0};
    read_rollout(site, admitted);
    bool is_running = record->state == ROLLOUT_RUNNING;
    site_trace(site,
               "revision %" PRId64 ": %s, confirmed %" PRId64 ", target %" PRId64
               ", step %u; late: %s; excused: %s; %s",
               seen->revision, rollout_phase_name(rollout_phase_of(record, false)),
               record->confirmed, record->target, record->step, record->progress.late_hosts,
               record->progress.excused_hosts, record->cause);
    if (!old.request && record->request)
        seen->edit_at_request = site->last_edit;
    if (old.request == ROLLOUT_REQUEST_RESTART && !record->request)
        check_restart(site, &old);
    if (seen->running && (!is_running || record->target != old.target))
        end_attempt(site, &old);
    if (record->confirmed_total + record->failed_total != old.confirmed_total + old.failed_total)
        seen->deserted_attempts = seen->halting_attempts = 0;
    if (record->confirmed != old.confirmed)
        note_confirmation(site);
    if (old.state == ROLLOUT_UNDOING && record->state != ROLLOUT_UNDOING)
        check_missing_undo(site);
    if (is_running)
        follow_attempt(site, record->step > old.step, admitted);
}

/* ---- events ---- */

void promises_note_write(struct site *site, enum origin origin, unsigned job, unsigned written)
{
    static const char *const names[] = {"rollback", "save", "publish", "undo"};
    struct observations *seen = site->seen;
    if (seen->revision == store_revision(site->store.store))
        return;
    seen->revision = store_revision(site->store.store);
    struct files files = folder_files_at(site->store.store, 0);
    struct last_write write = {origin, job, seen->revision, site->now_ms};
    written |= differing(files, site->folder);
    if (!written) {
        follow_rollout(site);
        return;
    }
    CHECK(origin != ORIGIN_OTHER);
    site_trace(site, "revision %" PRId64 ": %s of job %u: " FILES_FORMAT, seen->revision,
               names[origin], job, FILES_ARGUMENTS(files));
    if (origin == ORIGIN_LEADER)
        check_undo(site, files);
    site->folder = files;
    if (job != seen->newest.job)
        seen->other_job_revision = seen->newest.revision;
    seen->newest = write;
    for (size_t i = 0; i < FILE_COUNT; i++)
        if (has_bit(written, i))
            seen->writes[i] = write;
    if (seen->running)
        note_withdrawal(site, origin, written);
    site->last_edit = seen->revision;
    if (origin == ORIGIN_PUBLISH)
        pipelines_note_publish(site, seen->revision);
}

static struct attempt *find_admission(const struct machine *machine, struct files files)
{
    struct observations *seen = machine->site->seen;
    for (size_t i = seen->attempt_count; i-- > 0;)
        if (seen->attempts[i].admitted[machine->number] &&
            machine_sees_equal(machine, seen->attempts[i].files, files))
            return &seen->attempts[i];
    return NULL;
}

void promises_note_reload(struct machine *machine, struct files files)
{
    struct site *site = machine->site;
    struct host_history *host = history_of(machine);
    site_trace(site, "host%zu loads " FILES_FORMAT, machine->number, FILES_ARGUMENTS(files));
    /* A repair reloads files that have passed, and that have not cut the host off. */
    bool is_repair = machine->contact_ms > host->reloaded_ms &&
                     machine_sees_equal(machine, machine->loaded, files) &&
                     machine_sees_equal(machine, host->applied, files);
    if (!is_repair)
        host->reloaded_ms = site->now_ms;
    if (!machine_sees_equal(machine, machine->loaded, files))
        waves_note_change(machine);
    if (was_confirmed(machine, files)) {
        if (host->attempt)
            site->totals[machine_is_reachable(machine, true) ? SITE_RETURNS : SITE_LONE_RETURNS]++;
        host->attempt = NULL;
        return;
    }
    struct attempt *attempt = find_admission(machine, files);
    promises_require(site, attempt, "P1: a host has files to which it was not admitted");
    promises_require(site,
                     host->attempt == attempt ||
                         later(attempt->ended_ms, machine->boot_ms) > site->now_ms - REACTION_MS,
                     "P5: a change has reached a host after the end of its attempt");
    attempt->has_reached |= attempt->affected[machine->number];
    host->attempt = attempt;
    if (machine->dies_ms == NEVER && !machine->defect)
        host->killer = attempt;
}

void promises_note_mounted(struct machine *machine)
{
    const struct attempt *attempt = history_of(machine)->attempt;
    promises_require(machine->site,
                     !attempt || attempt->ended_ms >= machine->boot_ms || waves_may_hold(machine) ||
                         machine->site->now_ms - machine->boot_ms >= BOOT_PATIENCE_MS,
                     "P2: a service starts with the files of an attempt that has ended");
}

void promises_note_passed_probe(struct machine *machine)
{
    history_of(machine)->applied = machine->loaded;
    history_of(machine)->passed_ms = machine->site->now_ms;
}

void promises_note_failed_check(struct machine *machine, struct files files)
{
    if (machine->kind != CLIENT_RENDERER || directory_has_edit(machine->daemon))
        return;
    bool is_undo = files_equal(files, history_of(machine)->applied) &&
                   !files_equal(files, directory_files(machine->daemon));
    promises_require(machine->site, !is_undo, "S4: a check rejects the output that last worked");
}

void promises_note_sync_end(struct machine *machine, bool is_once, bool has_succeeded)
{
    struct site *site = machine->site;
    const struct files files = directory_files(machine->daemon);
    site->totals[is_once ? SITE_ONE_SHOTS : SITE_SYNC_STOPS]++;
    promises_require(site, is_once || machine->state == MACHINE_OFF, "S1: a daemon ends by itself");
    promises_require(site, was_confirmed(machine, files) || files_equal(files, (struct files){0}),
                     "S2: a sync client leaves unconfirmed files behind");
    if (!is_once || !has_succeeded)
        return;
    bool is_current = machine_sees_equal(machine, files, site->confirmed) ||
                      site->seen->confirmed_ms >= machine->boot_ms;
    promises_require(site, is_current && files_equal(files, machine->loaded),
                     "S3: --once succeeds before the service has the confirmed files");
}

void promises_note_accident(struct machine *machine)
{
    history_of(machine)->earlier_accident_ms = history_of(machine)->accident_ms;
    history_of(machine)->accident_ms = machine->site->now_ms;
}

void promises_note_halt(struct machine *machine)
{
    struct attempt *attempt = machine->site->seen->running;
    /* A failure that it has reported before counts instead. */
    bool has_failed = host_report_result(daemon_report(machine->daemon))->outcome == HOOK_FAILED;
    if (attempt && attempt == history_of(machine)->attempt && !has_failed)
        attempt->has_halted_host = true;
}

void promises_note_once(struct machine *machine)
{
    history_of(machine)->once_ms = machine->site->now_ms;
}

void promises_note_retry(struct site *site)
{
    site->totals[SITE_RETRIES]++;
    site->seen->retried_ms = site->now_ms;
    for (size_t i = 0; i < site->seen->attempt_count; i++)
        site->seen->attempts[i].is_forgiven = true;
}

static void observe_site(struct site *site)
{
    struct observations *seen = site->seen;
    if (seen->term != site->store.status.raft_term)
        seen->elected_ms = seen->term ? site->now_ms : 0;
    seen->term = site->store.status.raft_term;
    if (site->greedy && seen->starved_ms < site->now_ms - RECOVERY_MS)
        seen->greedy_ms = site->now_ms;
    if (site->greedy)
        seen->starved_ms = site->now_ms;
    if (seen->running && site->now_ms >= site->backend_up_ms)
        seen->running->is_in_incident = false;
    for (size_t i = 0; i < MEMBER_COUNT; i++)
        if (!cluster_has_member(site, i))
            seen->member_down_ms = site->now_ms;
}

void promises_tick(struct site *site)
{
    observe_site(site);
    waves_tick(site);
    FOR_EACH_MACHINE(machine, site) {
        struct host_history *host = history_of(machine);
        if (machine->state == MACHINE_UNENROLLED) {
            host->attempt = host->killer = NULL;
            host->applied = (struct files){0};
        }
        if (machine->dies_ms == NEVER)
            host->killer = NULL;
        bool dies_now = machine_is_dead(machine) && site->now_ms - machine->dies_ms < TICK_MS;
        /* No test before the admission can foresee a crash. */
        if (dies_now && has_bit(machine_harms(machine, site->confirmed), HARM_CRASH))
            promises_note_accident(machine);
        if (!is_sound(machine) || site->now_ms < machine->ready_ms)
            host->unsound_ms = site->now_ms;
        if (!is_fit(machine))
            host->unfit_ms = site->now_ms;
        host->may_be_lost &= host->unfit_ms >= site->now_ms - RECOVERY_MS;
        if (host->attempt && machine->state == MACHINE_RUNNING)
            check_return(machine);
    }
    check_breaking_attempts(site);
    pipelines_tick(site);
}

void promises_init(struct site *site)
{
    site->seen = mem_xzalloc(sizeof *site->seen);
}
