/* Connects the parts of a client mount or sync client, and gives each its turn. host.h has a
 * picture of them. The *owner* is the program or simulator that runs this loop, and the *output*
 * presents the files: as a mount, or in a directory (output.h). */
#include "fs/host/host.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/base/mutant.h"

/* ---- calls of the owner and the output ---- */

void host_wake(void *context)
{
    const struct host *host = context;
    host->options.owner->wake(host->options.context);
}

void host_say(void *context, enum log_level level, const char *line)
{
    const struct host *host = context;
    host->options.owner->say(host->options.context, level, line);
}

static void notify(const struct host *host, void (*call)(void *context))
{
    if (call)
        call(host->options.context);
}

void host_note_work(const struct host *host)
{
    notify(host, host->options.owner->worked);
}

static struct bytes get_prefix(void *context)
{
    const struct host *host = context;
    return host->options.owner->prefix(host->options.context);
}

static void begin_check(void *context, kv_rev revision)
{
    const struct host *host = context;
    host->options.output->check(host->options.output, revision, !host_gate_state(host).is_checking);
}

/* ---- the source ---- */

struct mirror *host_fed_mirror(const struct host *host)
{
    return host->gate ? host->received : host->shown;
}

struct gate_state host_gate_state(const struct host *host)
{
    struct gate_state state = {0};
    if (host->gate)
        gate_state_get(host->gate, &state);
    else
        mirror_state_get(host->shown, &state.mirror);
    return state;
}

/* The gate marks shown as connected only after it has accepted the present state of the source. */
bool host_has_verdict(const struct host *host)
{
    struct mirror_state shown;
    mirror_state_get(host->shown, &shown);
    return shown.is_connected || host_gate_state(host).rejection.outcome == HOOK_FAILED;
}

static int64_t trial_patience_end_ns(const struct host *host)
{
    return host->started_ns + HOST_TRIAL_PATIENCE_MS * NS_PER_MS;
}

bool host_awaits_trial_result(const struct host *host)
{
    struct mirror_state shown;
    mirror_state_get(host->shown, &shown);
    return host->feeder && shown.is_on_trial && !shown.is_connected &&
           clock_monotonic_ns(host->options.clock) < trial_patience_end_ns(host) &&
           !MUTANT(MOUNT_STARTS_ON_TRIAL);
}

static enum feeder_invitation invitation_of(const struct host *host)
{
    struct feeder *feeder = host->feeder;
    return feeder && feeder->invitation ? feeder->invitation(feeder) : FEEDER_INVITATION_SETTLED;
}

bool host_awaits_welcome(const struct host *host)
{
    return invitation_of(host) == FEEDER_INVITATION_NEW && !host->outage.code &&
           clock_monotonic_ns(host->options.clock) < trial_patience_end_ns(host);
}

bool host_ignores_invitation(const struct host *host)
{
    return invitation_of(host) == FEEDER_INVITATION_IGNORED;
}

void host_note_source(struct host *host)
{
    const struct gate_state state = host_gate_state(host);
    if (state.mirror.is_connected)
        host->refusal.code = host->outage.code = ERR_OK;
    if (host->options.owner->observe)
        host->options.owner->observe(host->options.context, &state);
}

/* Any failure is an outage. One that no retry can end is also a refusal, which is logged once. */
void host_note_outage(struct host *host, const struct err *why)
{
    host->outage = *why;
    host_wake(host);
    if (why->code != ERR_DENIED && why->code != ERR_CONFLICT && why->code != ERR_OUTDATED)
        return;
    if (why->code != host->refusal.code) {
        char *line = mem_xformat("the copy cannot be updated from this source: %s", why->text);
        host_say(host, LOG_LEVEL_ERROR, line);
        free(line);
    }
    host->refusal = *why;
}

void host_abandon_source(struct host *host, const struct err *why)
{
    mirror_disconnect(host_fed_mirror(host), why->text);
    host->refusal = host->outage = *why;
}

enum err_code host_adopt(struct host *host, struct err *err)
{
    if (!host->feeder)
        return err_set(err, ERR_INVALID, "the client has no source; see \"concordfs status\"");
    mirror_adopt(host_fed_mirror(host));
    host->feeder->reconnect(host->feeder);
    host_say(host, LOG_LEVEL_NOTICE, "the next copy is accepted, whatever its revision");
    return ERR_OK;
}

static void on_received_adopted(void *context)
{
    gate_adopt(((struct host *)context)->gate);
}

static void on_shown_adopted(void *context)
{
    const struct host *host = context;
    notify(host, host->options.owner->adopted);
}

/* ---- the turn ---- */

static int64_t earlier(int64_t left_ns, int64_t right_ns)
{
    return left_ns < right_ns ? left_ns : right_ns;
}

static int64_t turn_received(struct host *host)
{
    struct mirror_state state;
    mirror_state_get(host->received, &state);
    if (!state.has_copy && !state.is_seeding)
        notify(host, host->options.owner->prepare_seed);
    return mirror_turn(host->received);
}

static int64_t turn_gate(struct host *host, bool may_check)
{
    int64_t due_ns = gate_turn(host->gate, may_check);
    uint64_t unapplied = host_gate_state(host).unapplied;
    if (unapplied != host->unapplied)
        host->options.owner->store_unapplied(host->options.context, unapplied);
    host->unapplied = unapplied;
    return due_ns;
}

/* The output is called between the parts, so that it can keep the shown files still, and keep the
 * gate from running or from beginning a check. */
int64_t host_turn(struct host *host)
{
    struct host_output *output = host->options.output;
    mirror_hold(host->shown, output->begin_turn(output));
    int64_t due_ns = mirror_turn(host->shown);
    if (host->gate) {
        due_ns = earlier(due_ns, turn_received(host));
        const struct output_turn turn = output->before_gate(output);
        due_ns = earlier(due_ns, turn.due_ns);
        if (turn.gate != OUTPUT_SKIPS_GATE)
            due_ns = earlier(due_ns, turn_gate(host, turn.gate == OUTPUT_ALLOWS_CHECK));
    }
    if (host_awaits_trial_result(host) || host_awaits_welcome(host))
        due_ns = earlier(due_ns, trial_patience_end_ns(host));
    if (!output->after_gate(output))
        return due_ns;
    report_update(host);
    if (output->after_report)
        output->after_report(output);
    return due_ns;
}

/* ---- life ---- */

static struct mirror_options mirror_options_of(struct host *host, struct mirror_slots *slots,
                                               void (*adopted)(void *context))
{
    return (struct mirror_options){.slots = slots,
                                   .worker = host->options.worker,
                                   .clock = host->options.clock,
                                   .arrivals = host->options.arrivals,
                                   .wake = host_wake,
                                   .say = host_say,
                                   .adopted = adopted,
                                   .context = host};
}

enum err_code host_open(struct host *host, const struct host_options *options, struct err *err)
{
    *host = (struct host){.options = *options};
    struct mirror_options shown = mirror_options_of(host, options->slots, on_shown_adopted);
    shown.is_strict = options->is_strict;
    shown.avoids_gaps = !options->is_strict;
    shown.is_behind_gate = host_needs_gate(host);
    shown.saves_at_once = options->is_sync;
    shown.timeo_ms = options->timeo_ms;
    return mirror_open(&host->shown, &shown, err);
}

bool host_needs_gate(const struct host *host)
{
    return host->options.has_check || host->options.is_sync;
}

enum err_code host_open_gate(struct host *host, struct mirror_slots *slots, uint64_t unapplied,
                             struct err *err)
{
    const struct host_options *options = &host->options;
    const struct mirror_options received = mirror_options_of(host, slots, on_received_adopted);
    enum err_code code = mirror_open(&host->received, &received, err);
    if (code)
        return code;
    host->unapplied = unapplied;
    host->gate =
        gate_new(&(struct gate_options){.received = host->received,
                                        .shown = host->shown,
                                        .patience_ms = options->timeo_ms / 2,
                                        .is_prompt = !options->has_check && !options->has_render,
                                        .unapplied = unapplied,
                                        .prefix = get_prefix,
                                        .check = begin_check,
                                        .context = host});
    /* Tells the gate that there are commands. This status covers no revision, so no files count as
     * applied before the first real result. */
    if (options->has_on_change || options->has_probe)
        gate_note_hook(host->gate, &(struct hook_status){.outcome = HOOK_SUCCEEDED});
    return ERR_OK;
}

void host_start(struct host *host, struct feeder *feeder)
{
    host->feeder = feeder;
    host->started_ns = clock_monotonic_ns(host->options.clock);
    report_hello(host);
    host_wake(host);
}

static void on_feeder_closed(void *context)
{
    ((struct host *)context)->stage = HOST_STOPPED;
    host_wake(context);
}

void host_stop(struct host *host, bool says_goodbye)
{
    struct feeder *feeder = host->feeder;
    if (says_goodbye)
        report_goodbye(host);
    host->feeder = NULL;
    host->stage = feeder ? HOST_CLOSING_FEEDER : HOST_STOPPED;
    if (feeder)
        feeder->close(feeder, on_feeder_closed, host);
    mirror_stop(host->shown);
}

bool host_is_idle(const struct host *host)
{
    return host->stage == HOST_STOPPED && mirror_is_idle(host->shown) &&
           (!host->received || mirror_is_idle(host->received));
}

void host_close(struct host *host)
{
    gate_free(host->gate);
    mirror_close(host->received);
    mirror_close(host->shown);
}
