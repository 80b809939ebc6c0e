/* An ephemeral host is one that has enrolled with an invitation of "host invite --ephemeral". Every
 * EPHEMERAL_SWEEP_MS, a sweep reads the records of all hosts and rollouts, and collects the hosts
 * that have expired. It then removes them one at a time, and checks each again first, because it
 * may have returned meanwhile. */
#include "cluster/fleet/ephemeral.h"

#include "cluster/fleet/reports.h"
#include "cluster/fleet/rollout_overview.h"
#include "cluster/fleet/standing.h"

#define GAP_MAX_MS STANDING_RECONNECT_MS /* a shorter one, such as an election, is no outage */

struct candidate {
    struct member_key id;
    kv_rev revision; /* of its record */
    kv_time seen;    /* the last contact, as that record has it */
};

static int64_t now_ms(const struct ephemeral *ephemeral)
{
    return clock_monotonic_ns(ephemeral->options->clock) / NS_PER_MS;
}

/* ---- absence ---- */

/* Restarts serving_since_ms after a gap between ticks, in which this member could not serve hosts.
 * Restarts complete_since_ms while the reports of any member are outdated. */
static void observe_members(struct ephemeral *ephemeral, int64_t now)
{
    struct report_page members;
    (void)reports_survey(ephemeral->options->reports, &members);
    if (now - ephemeral->ticked_ms > GAP_MAX_MS || !ephemeral->ticked_ms)
        ephemeral->serving_since_ms = now;
    ephemeral->ticked_ms = now;
    for (size_t i = 0; i < members.source_count; i++)
        if (members.sources[i].complete_ms < now - GAP_MAX_MS)
            ephemeral->complete_since_ms = now;
}

/* Returns true if host is known to have been absent since limit_ms. All members must have run since
 * then. Their reports must also have been complete, or the host could be connected to a silent
 * member; that does not matter if it has reported a clean stop. */
static bool has_expired(const struct ephemeral *ephemeral, const struct candidate *host)
{
    int64_t now = now_ms(ephemeral), limit_ms = now - EPHEMERAL_ABSENCE_MS;
    if (now - ephemeral->ticked_ms > GAP_MAX_MS || ephemeral->serving_since_ms > limit_ms)
        return false;
    struct report_page members;
    const struct report_table *table = reports_survey(ephemeral->options->reports, &members);
    struct presence presence =
        presence_of_host(table, &members, bytes_of(&host->id, sizeof host->id), now);
    bool is_complete = ephemeral->complete_since_ms <= limit_ms;
    for (size_t i = 0; i < members.source_count; i++) {
        if (members.sources[i].started_ms > limit_ms)
            return false;
        is_complete &= !report_source_is_silent(&members.sources[i], now);
    }
    if (presence.entry)
        return presence.seen_ms <= limit_ms && (is_complete || presence.entry->report.has_stopped);
    /* No member has a report of the host. Its stream may have broken during a recent enrolment, so
     * its record must be old enough too. */
    kv_time age = clock_wall_ns(ephemeral->options->clock) - host->seen;
    return is_complete && age >= EPHEMERAL_ABSENCE_MS * NS_PER_MS;
}

static bool is_held_by_rollout(const struct rollout_overview *rollouts, const struct member_key *id)
{
    uint64_t number = rollout_host_number(bytes_of(id, sizeof *id));
    for (size_t i = 0; i < rollouts->count; i++) {
        const struct rollout_view *view = &rollouts->views[i];
        if (rollout_admitted_find(&view->admitted, number) ||
            rollout_losses_contain(&view->record.losses, number))
            return true;
    }
    return false;
}

/* ---- a sweep ---- */

static void remove_next(struct ephemeral *ephemeral);

/* A failure ends the sweep. The next one finds the remaining hosts again. */
static void on_removed(struct enrolment *removal, enum err_code code)
{
    struct ephemeral *ephemeral = container_of(removal, struct ephemeral, removal);
    enrolment_release(removal);
    if (code)
        buf_clear(&ephemeral->absent);
    remove_next(ephemeral);
}

static void remove_next(struct ephemeral *ephemeral)
{
    struct buf *absent = &ephemeral->absent;
    while (absent->size && !ephemeral->is_stopping) {
        struct candidate host;
        absent->size -= sizeof host;
        memcpy(&host, absent->data + absent->size, sizeof host);
        if (!has_expired(ephemeral, &host))
            continue;
        ephemeral->state = EPHEMERAL_REMOVING;
        ephemeral->removal = (struct enrolment){.kv = ephemeral->options->kv,
                                                .id = host.id,
                                                .hello.withdraws = true,
                                                .withdrawn_revision = host.revision,
                                                .done = on_removed};
        enrolment_start(&ephemeral->removal);
        return;
    }
    buf_release(absent);
    ephemeral->state = EPHEMERAL_IDLE;
    ephemeral->options->wake(ephemeral->options->context);
}

/* Fills ephemeral->absent. stored has the records of the hosts, and at its end those of the
 * rollouts. A record that is newer than the previous sweep is skipped, because the report of its
 * host may not have arrived yet. */
static void find_absent(struct ephemeral *ephemeral, const struct kv_range_result *stored)
{
    struct rollout_overview rollouts = {0};
    size_t end = 0;
    while (end < stored->count &&
           !bytes_starts_with(stored->items[end].key, BYTES_LITERAL(ROLLOUT_PREFIX)))
        end++;
    if (end < stored->count)
        rollout_overview_set(&rollouts, stored->items + end, stored->count - end);
    ephemeral->has_hosts = false;
    for (size_t i = 0; i < end; i++) {
        struct fleet_host record;
        if (!fleet_host_decode(&stored->items[i], &record) || !record.is_ephemeral)
            continue;
        ephemeral->has_hosts = true;
        struct candidate host = {record.id, stored->items[i].mod_revision, record.seen};
        if (host.revision <= ephemeral->swept && has_expired(ephemeral, &host) &&
            !is_held_by_rollout(&rollouts, &host.id))
            buf_append(&ephemeral->absent, bytes_of(&host, sizeof host));
    }
    rollout_overview_release(&rollouts);
}

static void on_read(struct kv_request *read, enum err_code code)
{
    struct ephemeral *ephemeral = container_of(read, struct ephemeral, read);
    CHECK(ephemeral->state == EPHEMERAL_READING);
    if (code || ephemeral->is_stopping) {
        ephemeral->is_current = false;
    } else {
        find_absent(ephemeral, &read->result.range);
        ephemeral->swept = read->revision;
    }
    kv_request_release(read);
    remove_next(ephemeral);
}

void ephemeral_tick(struct ephemeral *ephemeral)
{
    int64_t now = now_ms(ephemeral);
    CHECK(!ephemeral->is_stopping);
    if (ephemeral->has_hosts)
        observe_members(ephemeral, now);
    bool may_have_hosts = ephemeral->has_hosts || !ephemeral->is_current;
    if (!may_have_hosts || ephemeral->state != EPHEMERAL_IDLE || now < ephemeral->sweep_ms)
        return;
    ephemeral->state = EPHEMERAL_READING;
    ephemeral->is_current = true;
    ephemeral->sweep_ms = now + EPHEMERAL_SWEEP_MS;
    /* One read has the hosts and the rollouts of the same revision. */
    ephemeral->read = (struct kv_request){
        .kind = KV_RANGE,
        .range = {.key = BYTES_LITERAL(FLEET_HOST_PREFIX), .range_end = BYTES_LITERAL(ROLLOUT_END)},
        .timeout_ms = GAP_MAX_MS,
        .privileged = true,
        .done = on_read};
    kv_submit(ephemeral->options->kv, &ephemeral->read);
}

void ephemeral_note_change(struct ephemeral *ephemeral)
{
    ephemeral->is_current = false;
}

void ephemeral_stop(struct ephemeral *ephemeral)
{
    ephemeral->is_stopping = true;
    if (ephemeral->state == EPHEMERAL_READING)
        kv_cancel(ephemeral->options->kv, &ephemeral->read);
    else if (ephemeral->state == EPHEMERAL_REMOVING)
        enrolment_cancel(&ephemeral->removal);
}

bool ephemeral_is_idle(const struct ephemeral *ephemeral)
{
    return ephemeral->state == EPHEMERAL_IDLE;
}
