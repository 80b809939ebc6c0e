#include "fs/host/report.h"

#include <stdio.h>

#include "cluster/mirror/self_test.h"
#include "config.h"
#include "fs/host/host.h"
#include "proto/base/mutant.h"

/* ---- sending ---- */

static void pass_to_feeder(const struct host *host)
{
    if (host->feeder && host->feeder->report)
        host->feeder->report(host->feeder, &host->report.sent);
}

void report_hello(struct host *host)
{
    host->report.sent = (struct host_report){
        .version = PACKAGE_VERSION, .takes_tests = true, .is_one_shot = host->options.is_once};
    pass_to_feeder(host);
}

static void send_built(struct host *host)
{
    struct host_output *output = host->options.output;
    struct host_report report = host->report.built;
    const char *problem = output->problem(output);
    if (problem && !MUTANT(REPORT_HIDES_PROBLEM))
        snprintf(report.problem, sizeof report.problem, "%s", problem);
    report.has_stopped = host->report.sent.has_stopped;
    host->report.sent = report;
    host->report.is_settling = false;
    if (host->feeder && mirror_note_report(host_fed_mirror(host), &report) &&
        !MUTANT(REPORT_SKIPS_RECONNECT))
        host->feeder->reconnect(host->feeder);
    pass_to_feeder(host);
}

void report_send(struct host *host)
{
    host_wake(host); /* there may be a newer one */
    send_built(host);
}

void report_add_rejection(struct host *host)
{
    const struct gate_state gate = host_gate_state(host);
    host->report.sent.rejection = gate.rejection;
    host->report.sent.rejected_cluster_id = gate.rejected_cluster_id;
}

void report_goodbye(struct host *host)
{
    host->report.sent.has_stopped = true;
    pass_to_feeder(host);
}

/* ---- building ---- */

/* That warning comes first, so that it has room. */
static void add_invitation_warning(struct host_warnings *warnings)
{
    struct host_warnings all = {0};
    struct host_warning warning = {.kind = HOST_WARNING_INVITATION, .last = HOST_WARNING_STANDING};
    struct cursor others = cursor_of(host_warnings_bytes(warnings));
    while (host_warnings_add(&all, &warning) && host_warnings_next(&others, &warning))
        continue;
    *warnings = all;
}

static struct output_position locate(const struct host *host, const struct gate_state *gate)
{
    struct host_output *output = host->options.output;
    const struct mirror_state *shown = &gate->mirror;
    struct output_position position = {.cluster_id = shown->source.cluster_id,
                                       .revision = shown->durable,
                                       .through = shown->durable_through,
                                       .returned_to = shown->durable_return,
                                       .oldest_stored = shown->oldest_stored,
                                       .rejection = gate->rejection,
                                       .rejected_cluster_id = gate->rejected_cluster_id};
    if (output->locate)
        output->locate(output, &position);
    if (host_ignores_invitation(host))
        add_invitation_warning(&position.warnings);
    return position;
}

static const char *problem_of(const struct gate_state *gate)
{
    return gate->mirror.problem ? gate->mirror.problem : "";
}

static bool is_same_rejection(const struct hook_status *left, const struct hook_status *right)
{
    return left->outcome == right->outcome && left->first == right->first &&
           left->last == right->last && left->is_running == right->is_running &&
           strcmp(left->message, right->message) == 0;
}

/* Returns true if a report is due although the revision is the same. */
static bool has_new_status(const struct report_state *self, const struct gate_state *gate,
                           const struct output_position *position)
{
    const struct host_report *last = &self->built;
    bool has_test_news = (gate->mirror.test && gate->mirror.test != last->tested) ||
                         !is_same_rejection(&self->test_failure, &gate->test_failure);
    bool has_moved = last->through != position->through ||
                     last->oldest_stored != position->oldest_stored ||
                     last->next_erasure != position->next_erasure;
    bool has_new_failure = !is_same_rejection(&last->rejection, &position->rejection) ||
                           strncmp(last->problem, problem_of(gate), sizeof last->problem - 1) != 0;
    bool has_new_warnings = !bytes_equal(host_warnings_bytes(&last->warnings),
                                         host_warnings_bytes(&position->warnings));
    return self->is_stale || has_test_news || has_moved || has_new_failure || has_new_warnings;
}

static void build(struct host *host, const struct gate_state *gate,
                  const struct output_position *position)
{
    struct hook *hook = host->options.output->hook(host->options.output);
    struct host_report *report = &host->report.built;
    *report = (struct host_report){.cluster_id = position->cluster_id,
                                   .revision = position->revision,
                                   .through = position->through,
                                   .oldest_stored = position->oldest_stored,
                                   .next_erasure = position->next_erasure,
                                   .output_changed = position->output_changed,
                                   .version = PACKAGE_VERSION,
                                   .has_probe = host->options.has_probe,
                                   .is_one_shot = host->options.is_once,
                                   .tested = report->tested,
                                   .warnings = position->warnings,
                                   .rejection = position->rejection,
                                   .rejected_cluster_id = position->rejected_cluster_id};
    snprintf(report->problem, sizeof report->problem, "%.*s", HOST_REPORT_TEXT_SIZE - 1,
             problem_of(gate));
    host->report.is_stale = false;
    host->report.test_failure = gate->test_failure;
    hook_status_get(hook, &report->hook);
    if (host->gate && hook && !MUTANT(REPORT_SKIPS_GATE))
        gate_note_hook(host->gate, &report->hook);
    self_test_report(gate, hook_is_testing(hook), report);
    report->returned_to = position->returned_to; /* the output may be behind shown */
}

void report_invalidate(struct host *host)
{
    host->report.is_stale = true;
    host_wake(host);
}

void report_update(struct host *host)
{
    struct report_state *self = &host->report;
    struct host_output *output = host->options.output;
    if (self->is_settling)
        return;
    struct gate_state gate = host_gate_state(host);
    const struct output_position position = locate(host, &gate);
    if (gate.test_failure.outcome != HOOK_FAILED && position.failure.outcome == HOOK_FAILED)
        gate.test_failure = position.failure;
    bool is_new_revision =
        self->built.revision != position.revision || self->built.cluster_id != position.cluster_id;
    if (!is_new_revision && !has_new_status(self, &gate, &position))
        return;
    build(host, &gate, &position);
    if (is_new_revision)
        host_note_work(host);
    self->is_settling = is_new_revision && output->settle;
    if (!self->is_settling || !output->settle(output))
        send_built(host);
}
