#include "cluster/fleet/rollout/steps.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

#define NAMED_MAX 3 /* hosts in one text */

enum role {
    /* not admitted, in the order of admission */
    ROLE_BROKEN_BY_CHANGE, /* it fails on an unconfirmed state */
    ROLE_AHEAD,            /* it has one */
    ROLE_READY,
    ROLE_FAILING, /* on the confirmed state */
    ROLE_ABSENT,
    ROLE_CONTESTED, /* two policies concern it */
    /* admitted */
    ROLE_PENDING,
    ROLE_APPLIED,
    ROLE_FAILED,
    ROLE_FAILED_AGAIN, /* as on the confirmed state */
    ROLE_UNABLE,       /* to get the change, or to stay connected, as before */
    ROLE_COUNT
};

struct entry {
    const struct roster_host *host;
    enum role role;
    enum rollout_admission admission;
    const struct hook_status *failure; /* NULL: reason says why it has this role */
    const char *reason;
};

struct census {
    const struct steps_input *input;
    const struct steps_clock *clock;
    struct entry *entries; /* by number */
    size_t count, roles[ROLE_COUNT];
    size_t added;
    bool is_in_doubt; /* absent hosts may be about to return */
};

/* ---- the roles of hosts ---- */

/* A failure counts even if the host is trying again. */
static const struct hook_status *failure_of(const struct census *census,
                                            const struct roster_host *host, kv_rev revision)
{
    struct presence settled = host->presence;
    settled.is_connected = false;
    return standing_failure(
        &settled, &(struct wanted_change){census->input->roster->cluster_id, revision, false});
}

static bool is_contested(const struct steps_input *input, struct bytes prefix)
{
    struct cursor list = cursor_of(input->folders);
    struct bytes folder;
    while (prefix.size < input->folder.size && rollout_folders_next(&list, &folder))
        if (bytes_starts_with(folder, prefix) && !bytes_equal(folder, input->folder))
            return true;
    return false;
}

/* A change that has cut its host off would otherwise take a new one after each further change. */
static bool has_failed_state(const struct steps_input *input, const struct presence *presence)
{
    const struct rollout_result *failure = rollout_unconfirmed_failure(input->record);
    return failure && presence->entry &&
           presence->entry->report.cluster_id == input->roster->cluster_id &&
           presence->entry->report.revision > input->record->base;
}

static enum role examine_waiting(struct census *census, struct entry *entry)
{
    const struct roster_view *roster = census->input->roster;
    const struct rollout_record *record = census->input->record;
    const struct presence *presence = &entry->host->presence;
    if (is_contested(census->input, entry->host->prefix)) {
        entry->reason = "two policies concern it";
        return ROLE_CONTESTED;
    }
    if (!presence->is_connected) {
        if (has_failed_state(census->input, presence))
            return ROLE_BROKEN_BY_CHANGE;
        census->is_in_doubt |= presence->seen_ms > roster->now_ms - STANDING_RECONNECT_MS ||
                               presence_is_in_doubt(presence, roster->members, roster->now_ms);
        entry->reason = "absent";
        return ROLE_ABSENT;
    }
    entry->failure = failure_of(census, entry->host, record->confirmed);
    entry->reason = presence_problem(presence);
    if ((entry->failure && entry->failure->first <= record->base) || entry->reason[0])
        return ROLE_FAILING;
    const struct host_report *report = &presence->entry->report;
    if (host_report_result(report)->outcome == HOOK_FAILED)
        return ROLE_BROKEN_BY_CHANGE;
    return report->revision > record->base ? ROLE_AHEAD : ROLE_READY;
}

static enum role examine_admitted(const struct census *census, struct entry *entry)
{
    const struct presence *presence = &entry->host->presence;
    const struct roster_view *roster = census->input->roster;
    struct wanted_change change = {roster->cluster_id, census->input->record->target, false};
    bool was_failing = entry->admission == ROLLOUT_ADMITTED_FAILING;
    int64_t long_ago_ms = roster->now_ms - STEPS_PATIENCE_MS;
    entry->failure = failure_of(census, entry->host, change.revision);
    if (entry->failure)
        return was_failing ? ROLE_FAILED_AGAIN : ROLE_FAILED;
    if (!presence->is_connected) {
        bool is_lost = presence->seen_ms < long_ago_ms && census->clock->began_ms < long_ago_ms &&
                       census->clock->returning_until_ms < roster->now_ms &&
                       !MUTANT(ROLLOUT_AWAITS_ABSENT);
        entry->reason = is_lost ? "it has reached no member for 30 s" : "not connected";
        return !is_lost ? ROLE_PENDING : was_failing ? ROLE_UNABLE : ROLE_FAILED;
    }
    if (standing_of(presence, &change) == STANDING_APPLIED)
        return ROLE_APPLIED;
    entry->reason = presence_problem(presence);
    if (!entry->reason[0] || census->clock->admitted_ms >= long_ago_ms)
        return ROLE_PENDING;
    return !presence_has_change(presence, &change) ? ROLE_UNABLE
           : was_failing                           ? ROLE_FAILED_AGAIN
                                                   : ROLE_FAILED;
}

static void take_census(struct census *census)
{
    const struct steps_input *input = census->input;
    census->entries = mem_xalloc((input->roster->count + 1) * sizeof *census->entries);
    for (size_t i = 0; i < input->roster->count; i++) {
        const struct roster_host *host = &input->roster->hosts[i];
        if (!host->number || !rollout_overlaps(input->folder, host->prefix))
            continue;
        struct entry entry = {.host = host,
                              .admission = rollout_admitted_find(&input->admitted, host->number),
                              .reason = ""};
        if (!entry.admission && !extent_touches(input->extent, host->prefix))
            continue;
        entry.role =
            entry.admission ? examine_admitted(census, &entry) : examine_waiting(census, &entry);
        census->roles[entry.role]++;
        census->entries[census->count++] = entry;
    }
}

/* Thousands of hosts that have lost their member need longer than STEPS_PATIENCE_MS to reach
 * another one. Only a new minimum counts, so a host that comes and goes hides no other's loss. */
static void note_returns(const struct census *census, struct steps_clock *clock)
{
    size_t away = 0;
    for (size_t i = 0; i < census->count; i++)
        away += census->entries[i].admission && !census->entries[i].host->presence.is_connected;
    if (!away || away > clock->most_away) {
        clock->most_away = clock->fewest_away = away;
    } else if (away < clock->fewest_away) {
        clock->fewest_away = away;
        clock->returning_until_ms = census->input->roster->now_ms + STANDING_RECONNECT_MS;
    }
}

/* Counts the roles from first to last; with a group, only among its hosts. */
static size_t count_roles(const struct census *census, enum role first, enum role last,
                          const char *group)
{
    size_t count = 0;
    for (enum role role = first; !group && role <= last; role++)
        count += census->roles[role];
    for (size_t i = 0; group && i < census->count; i++) {
        const struct entry *entry = &census->entries[i];
        count += entry->role >= first && entry->role <= last && !strcmp(entry->host->group, group);
    }
    return count;
}

/* ---- admission ---- */

/* How much the success of a connected host proves. */
enum rigor { RIGOR_PROBE, RIGOR_ON_CHANGE, RIGOR_NONE, RIGOR_COUNT };

static enum rigor rigor_of(const struct roster_host *host)
{
    const struct host_report *report = &host->presence.entry->report;
    return report->has_probe                   ? RIGOR_PROBE
           : report->hook.outcome != HOOK_NONE ? RIGOR_ON_CHANGE
                                               : RIGOR_NONE;
}

/* Admits up to wanted hosts that have role and rigor. Returns how many are still wanted. */
static size_t admit_alike(struct census *census, enum role role, enum rigor rigor,
                          const char *group, size_t wanted)
{
    for (size_t i = 0; wanted && census->roles[role] && i < census->count; i++) {
        struct entry *entry = &census->entries[i];
        if (entry->role != role || rigor_of(entry->host) != rigor ||
            (group && strcmp(entry->host->group, group) != 0))
            continue;
        *entry = (struct entry){.host = entry->host,
                                .role = ROLE_PENDING,
                                .admission = role == ROLE_FAILING ? ROLLOUT_ADMITTED_FAILING
                                                                  : ROLLOUT_ADMITTED,
                                .reason = ""};
        census->roles[role]--;
        census->roles[ROLE_PENDING]++;
        census->added++;
        wanted--;
    }
    return wanted;
}

/* Admits up to wanted hosts that have one of the roles from first to last. */
static void admit(struct census *census, enum role first, enum role last, const char *group,
                  size_t wanted)
{
    CHECK(last <= ROLE_FAILING);
    for (enum role role = first; role <= last; role++)
        for (enum rigor rigor = 0; rigor < RIGOR_COUNT; rigor++)
            wanted = admit_alike(census, role, rigor, group, wanted);
}

/* Returns the group that must have a success in step, or NULL. If the change touches no host of a
 * group that exists, its step is one of a single host. */
static const char *group_of(const struct census *census, const struct rollout_step *step)
{
    const struct roster_view *roster = census->input->roster;
    if (step->kind != ROLLOUT_STEP_GROUP)
        return NULL;
    if (count_roles(census, ROLE_BROKEN_BY_CHANGE, ROLE_UNABLE, step->group))
        return step->group;
    for (size_t i = 0; i < roster->count; i++)
        if (roster->hosts[i].number && strcmp(roster->hosts[i].group, step->group) == 0)
            return NULL;
    return step->group;
}

static void fill_step(struct census *census, const struct rollout_step *step, const char *group)
{
    size_t admitted = count_roles(census, ROLE_PENDING, ROLE_FAILED, NULL);
    size_t all = admitted + count_roles(census, ROLE_BROKEN_BY_CHANGE, ROLE_READY, NULL);
    size_t goal = group                                ? all
                  : step->kind == ROLLOUT_STEP_PERCENT ? (all * step->number + 99) / 100
                  : step->kind == ROLLOUT_STEP_COUNT   ? step->number
                                                       : 1;
    goal += MUTANT(ROLLOUT_STEP_TOO_WIDE);
    if (goal > admitted)
        admit(census, ROLE_BROKEN_BY_CHANGE, ROLE_READY, group, goal - admitted);
}

/* A host that is failing anyway may still serve, so the policy limits how many are tried. */
static void seek_success(struct census *census, const char *group)
{
    size_t failures = count_roles(census, ROLE_FAILED, ROLE_FAILED_AGAIN, group);
    admit(census, ROLE_BROKEN_BY_CHANGE, ROLE_READY, group, 1);
    if (!census->added && failures <= census->input->record->policy.max_failures)
        admit(census, ROLE_FAILING, ROLE_FAILING, group, 1);
}

static void list_admitted(const struct census *census, struct buf *ret)
{
    for (size_t i = 0; i < census->count; i++)
        if (census->entries[i].admission)
            rollout_admitted_append(census->entries[i].host->number, census->entries[i].admission,
                                    ret);
}

/* ---- texts ---- */

static void append_entry(const struct entry *entry, struct buf *text)
{
    buf_append_format(text, "%s%s%s", text->size ? "; " : "", entry->host->name,
                      entry->failure || entry->reason[0] ? ": " : "");
    if (entry->failure)
        hook_failure_format(entry->failure, text);
    else
        buf_append(text, bytes_of_text(entry->reason));
    if (entry->role == ROLE_FAILED_AGAIN)
        buf_append_format(text, " (it was failing before)");
}

#define ROLE_BIT(role) (1U << (role))

/* The result is one line, so that it can be logged. */
static void name_hosts(const struct census *census, unsigned roles, char ret[ROLLOUT_TEXT_SIZE])
{
    struct buf text = {0};
    char more[32] = "";
    size_t found = 0, named = 0;
    for (size_t i = 0; i < census->count; i++) {
        if (!(roles & ROLE_BIT(census->entries[i].role)))
            continue;
        found++;
        if (named < NAMED_MAX && text.size < ROLLOUT_TEXT_SIZE / 4) {
            append_entry(&census->entries[i], &text);
            named++;
        }
    }
    if (found > named)
        (void)snprintf(more, sizeof more, "; and %zu more", found - named);
    size_t size =
        text.size < ROLLOUT_TEXT_SIZE - sizeof more ? text.size : ROLLOUT_TEXT_SIZE - sizeof more;
    while (size && size < text.size && (text.data[size] & 0xc0) == 0x80)
        size--;
    for (size_t i = 0; i < size; i++)
        ret[i] = (char)(text.data[i] < ' ' || text.data[i] == 0x7f ? ' ' : text.data[i]);
    memcpy(ret + size, more, sizeof more);
    buf_release(&text);
}

static void describe(const struct census *census, struct rollout_progress *ret)
{
    size_t admitted = count_roles(census, ROLE_PENDING, ROLE_FAILED, NULL);
    ret->admitted = (uint32_t)admitted;
    ret->concerned =
        (uint32_t)(admitted + count_roles(census, ROLE_BROKEN_BY_CHANGE, ROLE_READY, NULL));
    ret->applied = (uint32_t)census->roles[ROLE_APPLIED];
    ret->failed = (uint32_t)census->roles[ROLE_FAILED];
    ret->excused = (uint32_t)census->count - ret->concerned;
    for (size_t i = 0; i < census->count; i++) {
        size_t size = census->entries[i].host->prefix.size;
        if (size + ret->outer_size < census->input->folder.size)
            ret->outer_size = (uint32_t)(census->input->folder.size - size);
    }
    name_hosts(census, ROLE_BIT(ROLE_FAILED), ret->failed_hosts);
    name_hosts(census, ROLE_BIT(ROLE_PENDING), ret->late_hosts);
    name_hosts(census,
               ROLE_BIT(ROLE_FAILING) | ROLE_BIT(ROLE_ABSENT) | ROLE_BIT(ROLE_CONTESTED) |
                   ROLE_BIT(ROLE_FAILED_AGAIN) | ROLE_BIT(ROLE_UNABLE),
               ret->excused_hosts);
}

/* ---- steps ---- */

static bool is_baking(const struct census *census, struct steps_clock *clock,
                      struct steps_decision *ret)
{
    const struct steps_input *input = census->input;
    int64_t bake_ms = input->record->policy.bake_ms;
    if (clock->baking != ret->step + 1) {
        clock->baking = ret->step + 1;
        clock->bake_began_ms = input->roster->now_ms;
        clock->bake_began = input->now;
    }
    if (input->roster->now_ms - clock->bake_began_ms >= bake_ms || MUTANT(ROLLOUT_SKIPS_BAKE))
        return false;
    ret->progress.wait = ROLLOUT_WAIT_BAKE;
    ret->progress.baked = clock->bake_began + bake_ms * NS_PER_MS;
    return true;
}

/* A probe that hangs has not failed yet. Returns true if a host is awaited for that reason. */
static bool await_probes(struct census *census, const struct steps_clock *clock)
{
    int64_t since_ms =
        clock->bake_began_ms + census->input->record->policy.bake_ms - STEPS_PROBE_AGE_MS;
    for (size_t i = 0; i < census->count; i++) {
        struct entry *entry = &census->entries[i];
        const struct report_entry *reported = entry->host->presence.entry;
        if (entry->role != ROLE_APPLIED || !reported->report.hook.passes ||
            reported->probed_ms >= since_ms)
            continue;
        entry->role = ROLE_PENDING;
        entry->reason = "its probe has not ended";
        census->roles[ROLE_APPLIED]--;
        census->roles[ROLE_PENDING]++;
    }
    return census->roles[ROLE_PENDING] > 0;
}

/* Returns true if all that the step admits have a result, and one has succeeded. */
static bool run_step(struct census *census, struct steps_decision *ret)
{
    const struct rollout_step *step = &census->input->record->policy.steps[ret->step];
    const char *group = group_of(census, step);
    fill_step(census, step, group);
    if (census->roles[ROLE_PENDING])
        return false;
    if (count_roles(census, ROLE_APPLIED, ROLE_APPLIED, group) || MUTANT(ROLLOUT_NEEDS_NO_SUCCESS))
        return true;
    seek_success(census, group);
    if (census->added)
        return false;
    if (count_roles(census, ROLE_FAILED, ROLE_FAILED_AGAIN, group))
        ret->verdict = STEPS_FAIL;
    else
        ret->progress.wait = ROLLOUT_WAIT_HOSTS;
    return false;
}

static void advance(struct census *census, struct steps_clock *clock, struct steps_decision *ret)
{
    const struct rollout_policy *policy = &census->input->record->policy;
    if (!census->roles[ROLE_APPLIED])
        clock->baking = 0;
    if (!run_step(census, ret) || is_baking(census, clock, ret) || await_probes(census, clock) ||
        census->is_in_doubt)
        return;
    while (ret->step + 1 < policy->step_count) {
        ret->step++;
        if (!run_step(census, ret))
            return;
    }
    ret->verdict = STEPS_CONFIRM;
}

void steps_decide(const struct steps_input *input, struct steps_clock *clock,
                  struct steps_decision *ret)
{
    const struct rollout_policy *policy = &input->record->policy;
    struct census census = {.input = input, .clock = clock};
    uint32_t last = (uint32_t)policy->step_count - 1; /* the policy may have been changed */
    CHECK(input->record->state == ROLLOUT_RUNNING && rollout_policy_is_valid(policy));
    *ret = (struct steps_decision){.step = input->record->step < last ? input->record->step : last};
    take_census(&census);
    note_returns(&census, clock);
    if (census.roles[ROLE_FAILED] > policy->max_failures)
        ret->verdict = STEPS_FAIL;
    else if (input->extent->kind == EXTENT_NOTHING)
        ret->verdict = STEPS_CONFIRM;
    else
        advance(&census, clock, ret);
    CHECK(ret->verdict == STEPS_CONTINUE || !census.added);
    if (census.added) {
        clock->admitted_ms = input->roster->now_ms;
        list_admitted(&census, &ret->hosts);
    }
    if (ret->verdict == STEPS_FAIL)
        name_hosts(&census, ROLE_BIT(census.roles[ROLE_FAILED] ? ROLE_FAILED : ROLE_FAILED_AGAIN),
                   ret->cause);
    describe(&census, &ret->progress);
    free(census.entries);
}
