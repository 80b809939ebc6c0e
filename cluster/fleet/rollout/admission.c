#include "cluster/fleet/rollout/admission.h"

#include "cluster/fleet/rollout/waves.h"
#include "proto/base/mutant.h"

bool pool_contains(struct pool pool, const struct census_entry *entry)
{
    return (!pool.is_of_lost || entry->is_lost) && entry->exposure >= pool.exposure &&
           (!pool.group || strcmp(entry->host->group, pool.group) == 0);
}

size_t pool_count(const struct census *census, enum role first, enum role last, struct pool pool)
{
    bool is_all = !pool.group && !pool.is_of_lost && !pool.exposure;
    size_t count = 0;
    for (enum role role = first; is_all && role <= last; role++)
        count += census->roles[role];
    for (size_t i = 0; !is_all && i < census->count; i++) {
        const struct census_entry *entry = &census->entries[i];
        count += entry->role >= first && entry->role <= last && pool_contains(pool, entry);
    }
    return count;
}

/* How much the success of a connected host proves. */
enum rigor { RIGOR_PROBE, RIGOR_ON_CHANGE, RIGOR_NONE, RIGOR_COUNT };

static enum rigor rigor_of(const struct roster_host *host)
{
    const struct host_report *report = &host->presence.entry->report;
    return report->has_probe                   ? RIGOR_PROBE
           : report->hook.outcome != HOOK_NONE ? RIGOR_ON_CHANGE
                                               : RIGOR_NONE;
}

#define RANK_COUNT (2 * RIGOR_COUNT)

/* Returns the order of admission among hosts of one role, lowest first. Within a rigor, a sync
 * client comes first: it may render the files, and a mount's success says nothing about that. */
static unsigned rank_of(const struct roster_host *host)
{
    bool is_mount = !host->presence.entry->report.output_changed;
    return 2 * rigor_of(host) + is_mount;
}

/* Returns true if the admission of a host must wait for its test of the confirmed files. This holds
 * for a failing host too, since its failure may be older than the test. The host may have recovered
 * since. Or it may still show an earlier failed change, and would then get the target without first
 * returning to the confirmed files. */
static bool awaits_test(const struct census *census, const struct census_entry *entry)
{
    if (!census_is_testing(census, entry->host) || census_is_test_overdue(census, entry->host))
        return false;
    /* A lost sync client is awaited even if it has a problem. If it skipped the return, and the
     * target gave the same output as the failed change, its output would not change, and it would
     * look unaffected. */
    bool must_return = entry->host->presence.entry->report.output_changed &&
                       rollout_losses_contain(&census->input->record->losses, entry->host->number);
    return must_return || census_may_answer(census, entry->host);
}

/* Returns how many hosts may be admitted now. */
static size_t find_wave_room(const struct census *census)
{
    const struct steps_input *input = census->input;
    bool is_promoted = input->record->is_promoted;
    if (input->is_paused && !MUTANT(ROLLOUT_IGNORES_PAUSE))
        return 0;
    if (!rollout_policy_has_limit(&input->record->policy) ||
        (is_promoted && MUTANT(ROLLOUT_PROMOTES_ALL)) ||
        (!is_promoted && MUTANT(ROLLOUT_IGNORES_LIMIT)))
        return SIZE_MAX;
    /* A host of an earlier wave is pending again if the change has cut it off. */
    if (census->roles[ROLE_PENDING] && !is_promoted)
        return 0;
    struct wave_times times = {census->clock->began_ms, census->clock->admitted_ms,
                               census->clock->troubled_ms};
    return waves_count_changing(input, times) ? 0 : waves_size(input);
}

struct admission admission_begin(struct census *census)
{
    return (struct admission){.census = census,
                              .awaits_health = health_is_awaited(census),
                              .wave_room = find_wave_room(census)};
}

static void add_host(struct admission *admission, struct census_entry *entry)
{
    entry->admission = entry->role == ROLE_FAILING ? ROLLOUT_ADMITTED_FAILING : ROLLOUT_ADMITTED;
    census_set_role(admission->census, entry, ROLE_PENDING, "");
    admission->added++;
}

/* Admits a host, or reserves a place for it while tests or a wave are awaited. Without the
 * reservation, the place would go to the host that answers first, which is the host with the fewest
 * commands to test. */
static void give_place(struct admission *admission, struct census_entry *entry)
{
    const struct census *census = admission->census;
    if (!admission->wave_room || (!census->input->record->is_promoted &&
                                  (admission->awaits_health || awaits_test(census, entry)))) {
        admission->reserved++;
        return;
    }
    add_host(admission, entry);
    entry->is_in_new_wave = rollout_policy_has_limit(&census->input->record->policy);
    admission->wave_room--;
}

static bool is_candidate(const struct census_entry *entry, enum role role, unsigned rank,
                         struct pool pool)
{
    return entry->role == role && rank_of(entry->host) == rank && pool_contains(pool, entry);
}

/* Chooses up to wanted hosts that have role and rank. Returns how many are still wanted. */
static size_t choose_alike(struct admission *admission, enum role role, unsigned rank,
                           struct pool pool, size_t wanted)
{
    const struct census *census = admission->census;
    for (size_t i = 0; wanted && census->roles[role] && i < census->count; i++) {
        struct census_entry *entry = &census->entries[i];
        if (!is_candidate(entry, role, rank, pool))
            continue;
        give_place(admission, entry);
        wanted--;
    }
    return wanted;
}

bool admission_choose(struct admission *admission, enum role last, struct pool pool, size_t wanted)
{
    CHECK(last <= ROLE_FAILING);
    for (enum role role = ROLE_BROKEN_BY_CHANGE; role <= last; role++)
        for (unsigned rank = 0; rank < RANK_COUNT; rank++)
            wanted = choose_alike(admission, role, rank, pool, wanted);
    return !wanted;
}

/* Each attempt chooses the same failing host, so a repeated bad change harms no further host. But
 * that host may be beyond repair, so each "rollout retry" moves on to the next host. */
bool admission_choose_failing(struct admission *admission, struct pool pool)
{
    const struct census *census = admission->census;
    size_t count = pool_count(census, ROLE_FAILING, ROLE_FAILING, pool), position = 0;
    for (unsigned rank = 0; count && rank < RANK_COUNT; rank++) {
        for (size_t i = 0; i < census->count; i++) {
            struct census_entry *entry = &census->entries[i];
            if (!is_candidate(entry, ROLE_FAILING, rank, pool))
                continue;
            if (position++ == census->input->record->losses.retries % count) {
                give_place(admission, entry);
                return true;
            }
        }
    }
    return false;
}

void admission_add_all_failing(struct admission *admission)
{
    struct census *census = admission->census;
    for (size_t i = 0; i < census->count; i++)
        if (census->entries[i].role == ROLE_FAILING && census->entries[i].failure)
            add_host(admission, &census->entries[i]);
}

void admission_list(const struct admission *admission, struct buf *hosts, struct buf *wave)
{
    const struct census *census = admission->census;
    for (size_t i = 0; i < census->count; i++) {
        const struct census_entry *entry = &census->entries[i];
        if (entry->admission)
            rollout_admitted_append(entry->host->number, entry->admission, hosts);
        if (entry->is_in_new_wave)
            rollout_admitted_append(entry->host->number, entry->admission, wave);
    }
    if (!admission->added)
        buf_append(wave, census->input->admitted.wave);
}
