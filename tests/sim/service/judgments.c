/* Checks each decision of the leader against what has really happened to the simulated services: a
 * bad change must stop, an undo must remove only what has failed, and a good change must go on.
 * These are the promises P1, P3 and P4 of README.md, which the messages of failures name. */
#include "tests/sim/service/observations.h"

/* Returns a bit for each enum harm that the changes of attempt do to machine. */
static unsigned harms_of(const struct machine *machine, const struct attempt *attempt)
{
    struct files changes = {0};
    for (size_t i = 0; i < FILE_COUNT; i++)
        if (has_bit(attempt->changed, i))
            changes.versions[i] = attempt->files.versions[i];
    return machine_harms(machine, changes);
}

/* Returns true if attempt has all changed files of earlier, in the same versions. */
static bool contains(const struct attempt *attempt, const struct attempt *earlier)
{
    if (!earlier->changed) /* both may have the same heartbeat */
        return !attempt->changed;
    return !(earlier->changed & differing(earlier->files, attempt->files));
}

/* Returns the last earlier attempt with changes, if attempt shares one of them; otherwise NULL. */
static const struct attempt *repeated_by(const struct site *site, const struct attempt *attempt)
{
    for (const struct attempt *earlier = attempt; earlier > site->seen->attempts;)
        if ((--earlier)->changed)
            return earlier->changed & attempt->changed & ~differing(earlier->files, attempt->files)
                       ? earlier
                       : NULL;
    return NULL;
}

/* Returns true if nothing but attempt can explain a failure of machine: its last boot, accident or
 * outage of the backend was well before the attempt began. */
static bool is_undisturbed(const struct machine *machine, const struct attempt *attempt)
{
    int64_t recovered_ms = later(machine->boot_ms, machine->site->backend_up_ms);
    return machine->state == MACHINE_RUNNING && !machine->defect &&
           later(recovered_ms, history_of(machine)->accident_ms) < attempt->began_ms - RECOVERY_MS;
}

bool has_proven_host(struct site *site, const struct attempt *attempt)
{
    FOR_EACH_MACHINE(machine, site)
        if (attempt->affected[machine->number] &&
            history_of(machine)->unfit_ms < site->now_ms - RECOVERY_MS)
            return true;
    return false;
}

/* ---- successes ---- */

void judge_passed_step(struct site *site, const struct attempt *attempt)
{
    bool has_affected = false, has_unharmed = false;
    FOR_EACH_MACHINE(machine, site) {
        if (attempt->admitted[machine->number] && attempt->affected[machine->number]) {
            has_affected = true;
            has_unharmed |= !(harms_of(machine, attempt) & ~(1U << HARM_GREED));
        }
        bool was_fair = is_undisturbed(machine, attempt) && !attempt->is_latecomer[machine->number];
        promises_require(
            site, !was_fair || history_of(machine)->killer != attempt || !machine_is_dead(machine),
            "P1: a step has passed although the change has killed a service");
    }
    promises_require(site, !attempt->changed || attempt->updates_stale_host || has_affected,
                     "P1: a step has passed without an affected host");
    promises_require(site, !has_affected || has_unharmed,
                     "P1: a change that harms all its hosts has passed a step");
}

/* Returns true for an enrolled host that is not connected, and whose last contact was not with
 * --once. A host that is just enrolling does not count, because the leader may not know of it
 * yet. */
static bool has_vanished(const struct machine *machine)
{
    bool is_new = !machine->contact_ms && machine->site->now_ms - machine->boot_ms <= SECONDS(1);
    return machine->state != MACHINE_UNENROLLED && machine->connected_ms == NEVER && !is_new &&
           history_of(machine)->once_ms < later(machine->contact_ms, 1);
}

static void check_no_effect(struct site *site, const struct attempt *attempt)
{
    bool has_effect = has_proven_host(site, attempt);
    site->totals[SITE_WITHOUT_EFFECT]++;
    FOR_EACH_MACHINE(machine, site)
        has_effect |= attempt->affected[machine->number] &&
                      (history_of(machine)->attempt == attempt || has_vanished(machine));
    promises_require(site, !has_effect, "P1: a change with an effect was confirmed untested");
}

/* A confirmed change must not starve more than a tenth of the hosts. Only a leader that has seen
 * the victims healthy before can know that, so the check is skipped after a recent election or
 * retry. */
static void check_starvation(struct site *site, const struct attempt *attempt)
{
    const struct observations *seen = site->seen;
    const struct attempt *first = attempt;
    size_t hosts = 0, victims = 0;
    /* The others may have passed their last test before it has started. */
    if (!site->greedy || site->greedy->boot_ms > attempt->began_ms)
        return;
    while (repeated_by(site, first) && first->began_ms > seen->greedy_ms - SECONDS(1))
        first = repeated_by(site, first);
    int64_t since_ms = first->began_ms - SECONDS(10);
    if (first->began_ms > seen->greedy_ms || later(seen->elected_ms, seen->retried_ms) > since_ms)
        return;
    FOR_EACH_MACHINE(machine, site) {
        hosts += machine->state != MACHINE_UNENROLLED &&
                 machine->contact_ms > attempt->began_ms - RECOVERY_MS;
        victims += machine_is_starved(machine) && attempt->affected[machine->number] &&
                   history_of(machine)->unsound_ms < since_ms;
    }
    promises_require(site, victims * 10 <= hosts,
                     "P1: a change that starves the other hosts was confirmed");
}

static void check_lockouts(struct site *site, const struct attempt *attempt)
{
    if (later(site->seen->member_down_ms, site->seen->elected_ms) > attempt->began_ms - RECOVERY_MS)
        return;
    FOR_EACH_MACHINE(machine, site) {
        bool is_cut_off =
            attempt->admitted[machine->number] && has_bit(harms_of(machine, attempt), HARM_NETWORK);
        promises_require(site,
                         !is_cut_off || !is_undisturbed(machine, attempt) ||
                             machine->cut_until_ms > attempt->began_ms || attempt->had_no_choice,
                         "P1: a change that has cut off a host was confirmed");
    }
}

void judge_confirmation(struct site *site, const struct attempt *attempt)
{
    const struct rollout_result *result = &site->record.results[0];
    site->totals[SITE_CONFIRMED]++;
    site->totals[SITE_WITH_SILENT] += result->silent != 0;
    promises_require(site, !attempt->withdrawn, "P5: a withdrawn change was confirmed");
    promises_require(site, !result->silent || strstr(result->cause, "host"),
                     "P6: the result does not name the silent hosts");
    if (result->unaffected && !result->applied) {
        check_no_effect(site, attempt);
        return;
    }
    judge_passed_step(site, attempt);
    check_starvation(site, attempt);
    check_lockouts(site, attempt);
}

/* ---- failures ---- */

static bool repeats_unconfirmed(const struct site *site, const struct attempt *attempt)
{
    for (const struct attempt *earlier = site->seen->attempts; earlier < attempt; earlier++)
        if (earlier->may_have_harmed && contains(attempt, earlier))
            return true;
    return false;
}

/* Returns true if the accidents of its hosts are a reason for a good change to fail. Any accident
 * of an admitted host during the attempt is one, except in the last step for hosts that have only
 * crashed: those must be at least as many as the hosts that still serve. */
static bool has_decisive_accident(struct site *site, const struct attempt *attempt)
{
    size_t serving = 0, crashed = 0;
    FOR_EACH_MACHINE(machine, site) {
        const struct host_history *host = history_of(machine);
        if (!attempt->admitted[machine->number])
            continue;
        if (host->accident_ms < attempt->began_ms)
            serving += attempt->affected[machine->number] && machine->connected_ms != NEVER &&
                       machine->state == MACHINE_RUNNING;
        else if (machine->state == MACHINE_OFF && host->earlier_accident_ms < attempt->began_ms &&
                 machine->contact_ms <= host->accident_ms)
            crashed++;
        else
            return true;
    }
    return crashed && (!attempt->has_reached_all || crashed >= serving);
}

/* Returns true if over a tenth have begun to fail since the first attempt with this change. */
static bool has_suspected_victims(struct site *site, const struct attempt *attempt)
{
    const struct attempt *first = attempt;
    size_t connected = 0, failing = 0;
    while (repeated_by(site, first))
        first = repeated_by(site, first);
    FOR_EACH_MACHINE(machine, site) {
        const struct host_history *host = history_of(machine);
        connected += machine->connected_ms != NEVER;
        failing += host->passed_ms >= first->began_ms && host->unfit_ms >= attempt->began_ms;
    }
    return failing * 10 > connected && strstr(site->record.cause, "began to fail");
}

void judge_failure(struct site *site, const struct attempt *attempt)
{
    bool will_be_undone = site->record.state == ROLLOUT_UNDOING;
    site->totals[SITE_FAILED]++;
    site->totals[SITE_INCONCLUSIVE] += !will_be_undone;
    promises_require(
        site, !will_be_undone || !attempt->is_in_incident || repeats_unconfirmed(site, attempt),
        "P3: a change is undone for a failure that the hosts had before");
    FOR_EACH_MACHINE(machine, site)
        if (attempt->admitted[machine->number] && harms_of(machine, attempt))
            return;
    bool is_third_shutdown = !will_be_undone && site->seen->deserted_attempts >= SHUTDOWNS_MAX;
    promises_require(site,
                     attempt->had_no_choice || is_third_shutdown ||
                         has_decisive_accident(site, attempt) ||
                         has_suspected_victims(site, attempt),
                     "P4: a good change has failed without a reason");
    site->totals[SITE_EXCUSED]++;
}

void judge_blockade(struct site *site, const struct attempt *attempt)
{
    const struct observations *seen = site->seen;
    size_t harmful = 0;
    for (size_t i = seen->confirmed_attempts; i < seen->attempt_count; i++)
        harmful += seen->attempts[i].may_have_harmed;
    promises_require(site, harmful >= BREAKING_ATTEMPTS_MAX || repeats_unconfirmed(site, attempt),
                     "P4: a change waits for a lost host without a reason");
}
