/* The advice is a list of notes, each with a reason and its remedies. The state of the rollout
 * gives at most one note. A pause, a way back, an overwritten change, lost hosts and a withdrawal
 * can each add another, which makes ADVICE_NOTES_MAX. A text is built in the buffers of struct
 * adviser; add_note or add_remedy then completes the text and empties the buffers. The terms are
 * those of cluster/fleet/rollout/README.md. */
#include "cluster/command/fleet/rollout_advice.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/command/fleet/rollout_format.h"
#include "cluster/command/output/terminal.h"

struct adviser {
    const struct advice_facts *facts;
    const struct rollout_record *record;
    struct rollout_advice *advice;
    struct buf text, command; /* of the next note or remedy */
};

/* ---- notes and commands ---- */

/* Returns an escaped copy of text, and clears text. */
static const char *take_text(struct adviser *self, struct buf *text)
{
    struct buf escaped = {0};
    terminal_escape(buf_bytes(text), TERMINAL_NAME, &escaped);
    buf_append_u8(&escaped, '\0');
    struct bytes copy = arena_copy(&self->advice->arena, buf_bytes(&escaped));
    buf_release(&escaped);
    buf_clear(text);
    return (const char *)copy.data;
}

/* Adds a note whose reason is self->text followed by reason. */
static void add_note(struct adviser *self, const char *code, enum advice_level level,
                     const char *reason)
{
    CHECK(self->advice->count < ADVICE_NOTES_MAX);
    buf_append(&self->text, bytes_of_text(reason));
    self->advice->notes[self->advice->count++] =
        (struct advice_note){.code = code, .level = level, .reason = take_text(self, &self->text)};
}

/* Adds self->command as a remedy to the last note. Its purpose is self->text followed by
 * purpose. */
static void add_remedy(struct adviser *self, const char *purpose)
{
    struct advice_note *note = &self->advice->notes[self->advice->count - 1];
    CHECK(note->remedy_count < ADVICE_REMEDIES_MAX);
    buf_append_format(&self->text, "%s%s", purpose,
                      self->facts->data ? "" : " (on a member, whose mount point is MOUNT)");
    note->remedies[note->remedy_count++] =
        (struct advice_remedy){take_text(self, &self->text), take_text(self, &self->command)};
}

static void append_data(struct adviser *self)
{
    buf_append_format(&self->command, " --data");
    terminal_shell_word(self->facts->data ? self->facts->data : "MOUNT", &self->command);
}

/* Suggests "concordfs rollout ACTION FOLDER". A path in a mount also selects the member. If path is
 * NULL, the command names the folder's key instead, and needs --data to select the member. */
static void suggest_for_folder(struct adviser *self, const char *action, struct bytes folder,
                               const char *path, const char *purpose)
{
    char *key = bytes_to_text(folder);
    buf_append_format(&self->command, "concordfs rollout %s", action);
    terminal_shell_word(path ? path : key, &self->command);
    if (!path)
        append_data(self);
    free(key);
    add_remedy(self, purpose);
}

static void suggest_action(struct adviser *self, const char *action, const char *purpose)
{
    suggest_for_folder(self, action, self->facts->view->folder, self->facts->path, purpose);
}

static void suggest_command(struct adviser *self, const char *words, const char *purpose)
{
    buf_append_format(&self->command, "concordfs %s", words);
    append_data(self);
    add_remedy(self, purpose);
}

static void suggest_abort(struct adviser *self)
{
    if (!self->facts->is_undo_impossible)
        suggest_action(self, "abort", "to take all unconfirmed changes back");
}

static void suggest_promotion(struct adviser *self)
{
    suggest_action(self, "promote --force", "if the folder is right, to send it to all hosts now");
}

/* ---- harm ---- */

/* Returns true if a change that is still in the folder has failed on a healthy host, or was
 * aborted. */
static bool keeps_harmful_change(const struct rollout_record *record)
{
    for (size_t i = 0; i < record->result_count; i++) {
        const struct rollout_result *result = &record->results[i];
        if (result->outcome == ROLLOUT_FAILED && rollout_result_shows_harm(result) &&
            result->first > record->base)
            return true;
    }
    return false;
}

/* Returns true if promoting the running change must not be suggested: a host has failed with it, it
 * may repeat an attempt that has failed and was undone, or it includes a harmful change. */
static bool may_be_harmful(const struct rollout_record *record)
{
    return record->progress.failed || record->repeats.count || keeps_harmful_change(record);
}

/* ---- hosts ---- */

static bool is_lost(const struct adviser *self, const struct roster_host *host)
{
    return rollout_losses_contain(&self->record->losses, host->number);
}

/* Returns true for a host of the folder that is not connected, but is expected to return. A
 * member's own mount has the number 0. */
static bool has_vanished(const struct adviser *self, const struct roster_host *host)
{
    bool is_expected = host->number && !host->presence.has_left && !host->is_ephemeral;
    return is_expected && !host->presence.is_connected &&
           rollout_overlaps(self->facts->view->folder, host->prefix);
}

/* Suggests a command for each selected host. It names the host by its number, the beginning of its
 * id, because a replacement often has the same name. */
static void suggest_for_hosts(struct adviser *self, bool (*selects)(const struct adviser *self,
                                                                    const struct roster_host *host))
{
    const struct roster_view *hosts = self->facts->hosts;
    for (size_t i = 0, count = 0; hosts && i < hosts->count && count < ADVICE_HOSTS_MAX; i++) {
        const struct roster_host *host = &hosts->hosts[i];
        bool is_connected = host->presence.is_connected;
        if (!selects(self, host))
            continue;
        buf_append_format(&self->command, "concordfs host %s %016" PRIx64,
                          is_connected ? "retry" : "forget", host->number);
        append_data(self);
        buf_append_format(&self->text, "if %s", host->name);
        add_remedy(self, is_connected ? " is repaired" : " is gone for good");
        count++;
    }
}

static void explain_losses(struct adviser *self)
{
    const struct rollout_losses *losses = &self->record->losses;
    buf_append_format(&self->text, "earlier rollouts have lost %" PRIu32 " host%s: ", losses->lost,
                      losses->lost == 1 ? "" : "s");
    add_note(self, "lost", ADVICE_URGENT, losses->lost_hosts);
    suggest_for_hosts(self, is_lost);
    if (self->record->progress.wait != ROLLOUT_WAIT_LOST) /* else the note "lost_first" has it */
        suggest_action(self, "retry", "to let the same files reach other hosts, at their risk");
}

/* ---- states ---- */

static void explain_no_hosts(struct adviser *self)
{
    const struct rollout_record *record = self->record;
    const struct rollout_policy *policy = &record->policy;
    buf_append_format(&self->text, "no connected host");
    bool is_group =
        record->step < policy->step_count && policy->steps[record->step].kind == ROLLOUT_STEP_GROUP;
    if (is_group)
        buf_append_format(&self->text, " of the group \"%s\"", policy->steps[record->step].group);
    add_note(self, "no_hosts", ADVICE_BLOCKING,
             " can try the change; the rollout continues when one connects");
    /* If hosts have succeeded and the step still waits, it needs a host that shows the change
     * (steps.h, S17), and forgetting the vanished hosts ends the wait. That would not help the step
     * of a group, which also waits if the group has no hosts. */
    if (record->progress.applied && !is_group)
        suggest_for_hosts(self, has_vanished);
    if (!may_be_harmful(record))
        suggest_promotion(self);
}

static void explain_silence(struct adviser *self)
{
    const struct rollout_progress *progress = &self->record->progress;
    buf_append_format(&self->text, "%" PRIu32 " host%s fallen silent in the last step (%s)",
                      progress->silent, progress->silent == 1 ? " has" : "s have",
                      progress->late_hosts);
    add_note(self, "silent", ADVICE_NOTABLE,
             "; the bake lasts up to six minutes longer, in case the change is the cause");
    /* may_be_harmful is too strict here: the change has passed the other steps, so the failures of
     * earlier attempts say nothing. */
    if (!progress->failed)
        suggest_promotion(self);
}

static void explain_wave(struct adviser *self)
{
    const struct rollout_progress *progress = &self->record->progress;
    buf_append_format(&self->text, "hosts change in waves%s",
                      progress->late_hosts[0] ? ", and the next one waits for these: " : "");
    add_note(self, "wave", ADVICE_ROUTINE, progress->late_hosts);
    if (self->record->is_promoted && !may_be_harmful(self->record))
        suggest_action(self, "promote --force --at-once", "to send it to all other hosts now");
}

static void explain_running(struct adviser *self)
{
    const struct rollout_record *record = self->record;
    switch (record->progress.wait) {
    case ROLLOUT_WAIT_BAKE:
        if (!record->progress.silent)
            return;
        explain_silence(self);
        break;
    case ROLLOUT_WAIT_RESULTS:
        if (!record->progress.late_hosts[0])
            return;
        buf_append_format(&self->text, "the step needs the results of these hosts: ");
        add_note(self, "results", ADVICE_ROUTINE, record->progress.late_hosts);
        break;
    case ROLLOUT_WAIT_WAVE:
        explain_wave(self);
        break;
    case ROLLOUT_WAIT_TESTS:
        add_note(self, "tests", ADVICE_ROUTINE,
                 "hosts first test the confirmed files, to show whether they were healthy before");
        break;
    case ROLLOUT_WAIT_OUTAGE:
        add_note(self, "outage", ADVICE_NOTABLE,
                 "a member was down, so absent hosts get up to two minutes to reconnect");
        break;
    case ROLLOUT_WAIT_HOSTS:
        explain_no_hosts(self);
        break;
    case ROLLOUT_WAIT_VANISHED:
        add_note(self, "untested", ADVICE_NOTABLE,
                 "the change affects no connected host, so it stays unconfirmed until an absent "
                 "one returns and tries it");
        suggest_for_hosts(self, has_vanished);
        if (!may_be_harmful(record))
            suggest_promotion(self);
        break;
    case ROLLOUT_WAIT_LOST:
        add_note(self, "lost_first", ADVICE_BLOCKING,
                 "the change must first succeed on a host that an earlier failure has left broken");
        suggest_action(self, "retry", "to try it on other hosts, at their risk");
        break;
    case ROLLOUT_WAIT_DELAY:
        add_note(self, "delay", ADVICE_BLOCKING,
                 "some of these changes have failed repeatedly, so they wait; their correction "
                 "does not");
        suggest_action(self, "retry", "to try them again now");
        break;
    case ROLLOUT_WAIT_NEW_FILE:
        buf_append_format(&self->text, "the new file \"%s\"", record->cause);
        add_note(self, "new_file", ADVICE_NOTABLE,
                 " is unfinished, so the other changes wait up to a minute for its writer");
        break;
    case ROLLOUT_WAIT_REPLACEMENT:
        buf_append_format(&self->text, "the unfinished file \"%s\"", record->cause);
        add_note(self, "replacement", ADVICE_BLOCKING,
                 " would replace a whole one, so all changes wait until it is written completely");
        break;
    case ROLLOUT_WAIT_PAUSED: /* these two have their notes in any state */
    case ROLLOUT_WAIT_WAY_BACK:
    case ROLLOUT_WAIT_SPACE: /* these two occur only while undoing */
    case ROLLOUT_WAIT_JOB:
        return;
    }
    suggest_abort(self);
}

/* An alarm for space can also keep the leader from storing ROLLOUT_WAIT_SPACE. So the remedies for
 * space are given even if the record does not show that wait. */
static void explain_undoing(struct adviser *self)
{
    enum rollout_wait wait = self->record->progress.wait;
    if (wait == ROLLOUT_WAIT_WAY_BACK)
        return;
    if (wait == ROLLOUT_WAIT_JOB) {
        add_note(self, "job", ADVICE_ROUTINE,
                 "the change has failed, but the job that made it may still be saving");
        suggest_abort(self);
        return;
    }
    add_note(self, "undo", wait == ROLLOUT_WAIT_SPACE ? ADVICE_BLOCKING : ADVICE_ROUTINE,
             "the change has failed, and is undone as soon as no alarm for space refuses that");
    suggest_command(self, "status", "to see whether a disk is full");
    suggest_command(self, "alarm disarm", "if a client has raised the alarm");
}

static void explain_failure(struct adviser *self)
{
    if (keeps_harmful_change(self->record)) {
        add_note(
            self, "failed", ADVICE_BLOCKING,
            "changes that have failed or were aborted are still in the folder, and every "
            "rollout includes them until they are corrected, or undone with \"concordfs undo\"");
    } else {
        add_note(self, "inconclusive", ADVICE_BLOCKING,
                 "no healthy host has given the change a result, so it stays in the folder, and "
                 "hosts keep the confirmed files");
        suggest_promotion(self);
    }
    suggest_action(self, "retry", "to roll the folder out again as it is");
    suggest_abort(self);
}

/* The note is only ADVICE_NOTABLE, so the summary and the web page do not list it as a problem.
 * They already show the pause as a part of the member's status. */
static void explain_pause(struct adviser *self)
{
    const struct rollout_pause *pause = self->facts->pause;
    const char *path = self->facts->pause_path;
    struct bytes key = history_scope_of_directory(pause->folder).key;
    buf_append_u8(&self->text, '"');
    buf_append(&self->text, path ? bytes_of_text(path) : key.size ? key : pause->folder);
    buf_append_format(&self->text, "\" is ");
    rollout_pause_format(pause, &self->text);
    add_note(self, "paused", ADVICE_NOTABLE, "");
    suggest_for_folder(self, "resume", pause->folder, path,
                       "to let pipelines and rollouts continue");
    if (self->record->state == ROLLOUT_RUNNING ||
        (self->record->state == ROLLOUT_IDLE && self->facts->view->waiting_last))
        suggest_abort(self);
    /* A waiting change may be the repair, so its promotion is suggested. A running change may be
     * the reason for the pause, so its promotion is not. */
    if (self->record->state == ROLLOUT_IDLE && self->facts->view->waiting_last &&
        !rollout_is_going_back(self->record) && !may_be_harmful(self->record))
        suggest_promotion(self);
}

static void explain_way_back(struct adviser *self)
{
    add_note(self, "way_back", ADVICE_NOTABLE,
             "until its wave, a host keeps the change that was stopped, and no other change goes "
             "out");
    if (self->record->is_promoted)
        suggest_action(self, "abort", "to end the promotion, and undo all unconfirmed changes");
    else
        suggest_action(self, "abort --at-once", "to send all those hosts back now");
}

static void explain_overwriting(struct adviser *self)
{
    buf_append_format(&self->text, "a later change overwrites files of ");
    rollout_format_revisions(self->record->first, self->record->target, &self->text);
    add_note(self, "overwritten", ADVICE_NOTABLE,
             ", but that earlier version goes on to all hosts first");
    suggest_action(self, "restart", "to stop it, and send the new one instead");
}

/* Returns the last withdrawal, or NULL. A withdrawal by a command is among the results. It is no
 * longer returned once a later change has reached hosts and has a result. A withdrawal by plain
 * saves is in record->withdrawn. */
static const struct rollout_result *find_withdrawal(const struct rollout_record *record)
{
    kv_rev reached = 0; /* the target of the newest result that has reached hosts */
    for (size_t i = 0; i < record->result_count; i++) {
        const struct rollout_result *result = &record->results[i];
        bool is_last = result->undo >= reached && result->target > record->withdrawn.target;
        if (result->outcome == ROLLOUT_WITHDRAWN && is_last)
            return result;
        if (!reached && (result->admitted || result->outcome == ROLLOUT_PROMOTED))
            reached = result->target;
    }
    return record->withdrawn.target ? &record->withdrawn : NULL;
}

/* ---- all notes ---- */

bool rollout_advice_needs_hosts(const struct rollout_view *view)
{
    enum rollout_phase phase = rollout_view_phase(view);
    return view->record.losses.lost || phase == ROLLOUT_PHASE_UNTESTED ||
           (phase == ROLLOUT_PHASE_NO_HOSTS && view->record.progress.applied);
}

void rollout_advise(const struct advice_facts *facts, struct rollout_advice *ret)
{
    const struct rollout_record *record = &facts->view->record;
    const struct rollout_result *withdrawal = find_withdrawal(record);
    struct adviser self = {.facts = facts, .record = record, .advice = ret};
    *ret = (struct rollout_advice){0};
    if (facts->pause)
        explain_pause(&self);
    if (rollout_is_going_back(record))
        explain_way_back(&self);
    if (record->state == ROLLOUT_RUNNING)
        explain_running(&self);
    else if (record->state == ROLLOUT_UNDOING)
        explain_undoing(&self);
    else if (!facts->view->waiting_last && rollout_unconfirmed_failure(record))
        explain_failure(&self);
    if (facts->is_overwritten)
        explain_overwriting(&self);
    if (record->losses.lost)
        explain_losses(&self);
    if (withdrawal) {
        rollout_format_withdrawal(withdrawal, &self.text);
        add_note(&self, "withdrawn", ADVICE_ROUTINE, "");
    }
    buf_release(&self.text);
    buf_release(&self.command);
}

void rollout_advice_format(const struct rollout_advice *advice, enum advice_level least,
                           struct buf *ret)
{
    for (size_t i = 0; i < advice->count; i++) {
        const struct advice_note *note = &advice->notes[i];
        if (note->level < least)
            continue;
        buf_append_format(ret, "note: %s\n", note->reason);
        for (size_t k = 0; k < note->remedy_count; k++)
            buf_append_format(ret, "  %s: %s\n", note->remedies[k].purpose,
                              note->remedies[k].command);
    }
}

void rollout_advice_release(struct rollout_advice *advice)
{
    arena_release(&advice->arena);
    *advice = (struct rollout_advice){0};
}
