#include "cluster/mirror/self_test.h"

void self_test_report(const struct gate_state *state, bool is_probing, struct host_report *report)
{
    const struct hook_status hook = report->hook;
    bool has_hook = hook.outcome != HOOK_NONE;
    bool is_current =
        report->through >= state->mirror.revision && (!has_hook || hook.last >= report->revision);
    report->takes_tests = true;
    report->returned_to = state->mirror.durable_return;
    if (state->mirror.test && is_current && !state->is_testing && !is_probing)
        report->tested = state->mirror.test;
    /* A check that fails on the shown files is reported in place of the result of the hook, unless
     * that has failed too. */
    if (state->test_failure.outcome != HOOK_FAILED || hook.outcome == HOOK_FAILED)
        return;
    report->hook = state->test_failure;
    if (!hook_command_rejects(report->hook.command))
        report->hook.command = HOOK_CHECK;
    report->hook.first = has_hook ? hook.first : report->revision;
    report->hook.last = has_hook ? hook.last : report->through;
    report->hook.passes = hook.passes;
}
