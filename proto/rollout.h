/* What a cluster stores about rollouts. If a folder has a policy, its changes reach client mounts
 * in steps. In the keys below, FOLDER is the common prefix of the folder's keys, in the same form
 * as the prefix of a host: it is empty, or ends in '/'.
 *
 *     folders          the list of folders with a policy; apply marks the changes of these
 *     record/FOLDER    the policy, and the state of the rollout
 *     changed/FOLDER   the *mark*. Apply puts it in each revision that changes the folder, and the
 *                      leader deletes it when a rollout takes those changes. So its create revision
 *                      is the first change that waits, and its mod revision the last
 *     edits/FOLDER     apply records the last edits and their job (mvcc/store/rollout_edits.h)
 *     admitted/FOLDER  while a rollout runs, the hosts that may have the target; on a way back,
 *                      the hosts that still keep the target
 *     guard/FOLDER     a "publish --rollback" without a policy (cluster/fleet/rollout/guard.h)
 *
 * Members limit each feed by these keys (mvcc/history/feed_window.h), and the leader advances the
 * records (cluster/fleet/rollout). Commands make only three kinds of change, each guarded by the
 * mod revisions: they add a record together with its entry in folders, change the fields policy and
 * request of a record, and cut the output of hooks from its texts for a scrub.
 *
 * Invariants
 *   - No folder of the list lies in another one.
 *   - A folder is in the list if and only if it has a record that is not ENDED.
 *   - In a record, confirmed never decreases. Under a policy, no revision after confirmed and up to
 *     base changes the folder.
 *   - While a rollout runs, confirmed <= base < first <= target.
 *   - Fields and values marked with a feature level are stored only from that level on. An older
 *     command reads a marked value as the nearest value that it knows, and drops the marked fields
 *     when it writes the record.
 *
 * An *attempt* is one run through the steps of the policy. Its *target* is the revision that it
 * takes to the hosts. A host is *admitted* once it may have the target. The *bake* is the time for
 * which the hosts of a step must keep working before the next step begins. The *way back* is the
 * return of the admitted hosts to the confirmed files, after an attempt has ended unconfirmed.
 * Under a *limit* (max_parallel), hosts change in groups called *waves*, both when they are
 * admitted and on the way back.
 *
 * Encoding: proto/schema/rollout.proto. Decoders return false for malformed input.
 *
 * Pure.
 */
#ifndef PROTO_ROLLOUT_H
#define PROTO_ROLLOUT_H

#include "proto/author.h"
#include "proto/fleet_range.h"
#include "proto/history.h"

#define ROLLOUT_PREFIX KV_FLEET_PREFIX "rollout/"
#define ROLLOUT_END KV_FLEET_PREFIX "rollout0"
#define ROLLOUT_FOLDERS_KEY ROLLOUT_PREFIX "folders"
#define ROLLOUT_RECORD_PREFIX ROLLOUT_PREFIX "record/"
#define ROLLOUT_CHANGED_PREFIX ROLLOUT_PREFIX "changed/"
#define ROLLOUT_EDITS_PREFIX ROLLOUT_PREFIX "edits/"
#define ROLLOUT_ADMITTED_PREFIX ROLLOUT_PREFIX "admitted/"
#define ROLLOUT_GUARD_PREFIX ROLLOUT_PREFIX "guard/"

#define ROLLOUT_AUTHOR "rollout" /* the program in the notes of the leader's changes */

static inline bool rollout_is_author(const struct author *author)
{
    return !author->has_uid && strcmp(author->program, ROLLOUT_AUTHOR) == 0;
}

/* Begins the message of each rollback, before the revision that has failed. */
#define ROLLBACK_MESSAGE "rollback of revision "

/* Returns why the revision with this note has restored, also if the note is older than that field. */
enum author_restore rollout_restore_of(const struct note *note);

#define ROLLOUT_FOLDERS_MAX 256
#define ROLLOUT_STEPS_MAX 16
#define ROLLOUT_RESULTS_MAX 8
#define ROLLOUT_SAMPLES_MAX 32
#define ROLLOUT_LOSSES_MAX 4
#define ROLLOUT_HOSTS_MAX 32
#define ROLLOUT_GROUP_SIZE 65 /* as FLEET_NAME_SIZE */
#define ROLLOUT_TEXT_SIZE 400
/* The longest reason and author of an action or a pause, in bytes. Both texts fit into one struct
 * err, together with the name of the folder. */
#define ROLLOUT_REASON_MAX 160
#define ROLLOUT_AUTHOR_MAX 100
/* Silent hosts prolong the last bake by this time. It is longer than the five minutes after which a
 * host that is cut off returns to the confirmed files by itself. */
#define ROLLOUT_SILENCE_MS 360000
#define ROLLOUT_BAKE_MAX_MS (INT64_C(7) * 24 * 3600 * 1000)

/* Appends the key of folder below one of the prefixes above. */
void rollout_key(const char *prefix, struct bytes folder, struct buf *ret);
/* Returns true if folder lies in other, or other in folder. Either may be the prefix of a host. */
bool rollout_overlaps(struct bytes folder, struct bytes other);

/* ---- the list of folders ---- */

/* Reads the next folder, which borrows from the list. Returns false at its end. */
bool rollout_folders_next(struct cursor *list, struct bytes *ret) MUST_USE;
void rollout_folders_append(struct bytes folder, struct buf *list);

/* ---- policies. The numbers of all enums are stored. ---- */

/* Which hosts a step admits, in addition to the hosts of earlier steps. */
enum rollout_step_kind {
    ROLLOUT_STEP_COUNT,   /* as many as bring the total up to number */
    ROLLOUT_STEP_PERCENT, /* likewise, to number percent of the connected hosts, rounded up */
    ROLLOUT_STEP_GROUP,   /* the connected hosts of a group */
};

struct rollout_step {
    enum rollout_step_kind kind;
    uint32_t number; /* 1 or more; of a percentage at most 100 */
    char group[ROLLOUT_GROUP_SIZE];
};

struct rollout_policy {
    struct rollout_step steps[ROLLOUT_STEPS_MAX];
    size_t step_count;     /* 1 or more; the last one is 100 % */
    int64_t bake_ms;       /* after each step, also the last one */
    uint32_t max_failures; /* hosts that may fail */
    /* A policy for one change: it ends once all changes are confirmed, or after a minute without a
     * change. */
    bool is_once;
    /* If not 0, it replaces max_failures: this percentage of the admitted hosts may fail, rounded
     * down. It is below 100. */
    uint32_t max_failures_percent;
    /* Level 9. The size of a wave: a number of hosts, or else a percentage of the connected hosts,
     * up to 100. If both are 0, there is no limit. */
    uint32_t max_parallel, max_parallel_percent;
};

static inline bool rollout_policy_has_limit(const struct rollout_policy *policy)
{
    return policy->max_parallel || policy->max_parallel_percent;
}

bool rollout_policy_is_valid(const struct rollout_policy *policy);
/* Returns how many hosts may fail, given the number of admitted hosts. */
size_t rollout_allowed_failures(const struct rollout_policy *policy, size_t admitted);
/* Returns how many hosts may change together, given the number of connected hosts: at least 1, and
 * SIZE_MAX without a limit. A percentage is rounded down. */
size_t rollout_wave_size(const struct rollout_policy *policy, size_t connected);

/* ---- records ---- */

enum rollout_state {
    ROLLOUT_IDLE, /* changes may be waiting */
    ROLLOUT_RUNNING,
    ROLLOUT_UNDOING, /* the attempt has failed, and the confirmed state is being restored */
    /* The policy is gone. The record remains, so that hosts that reconnect still skip the revisions
     * before confirmed. */
    ROLLOUT_ENDED,
};

/* What a command requests. The leader carries the request out, and resets the field to NONE. */
enum rollout_request {
    ROLLOUT_REQUEST_NONE,
    ROLLOUT_REQUEST_PROMOTE, /* confirms the folder as it is, with the changes that wait */
    ROLLOUT_REQUEST_ABORT,   /* fails the rollout that runs, or else the changes that wait */
    ROLLOUT_REQUEST_UNSET,   /* PROMOTE, and the record becomes ENDED */
    ROLLOUT_REQUEST_RETRY,   /* forgets losses and delays, and tries failed changes again */
    /* Ends the attempt that runs if edits wait behind it, and otherwise does nothing. */
    ROLLOUT_REQUEST_RESTART,
};

enum rollout_action_kind {
    ROLLOUT_ACTION_NONE,
    ROLLOUT_ACTION_PAUSE,
    ROLLOUT_ACTION_RESUME,
    ROLLOUT_ACTION_PROMOTE,
    ROLLOUT_ACTION_ABORT,
    ROLLOUT_ACTION_RETRY,
    ROLLOUT_ACTION_RESTART,
    ROLLOUT_ACTION_HURRY, /* an abort of a rollout that has ended, and is being taken back */
};

/* A command that a person has given (rollout_actions.h). An action is only displayed, so it needs
 * no feature level, although a leader or command of 2.0 drops it from the record. Its texts are
 * untrusted, and may be "". */
struct rollout_action {
    enum rollout_action_kind kind;
    kv_time time;
    char author[ROLLOUT_AUTHOR_MAX + 1]; /* "user@host" */
    char reason[ROLLOUT_REASON_MAX + 1];
};

/* What the current step waits for. */
enum rollout_wait {
    ROLLOUT_WAIT_RESULTS, /* of admitted hosts */
    ROLLOUT_WAIT_BAKE,
    ROLLOUT_WAIT_HOSTS,  /* no connected host can give the step the success that it needs */
    ROLLOUT_WAIT_SPACE,  /* only UNDOING: an alarm refuses the undo */
    ROLLOUT_WAIT_TESTS,  /* hosts test the confirmed state before they are admitted */
    ROLLOUT_WAIT_OUTAGE, /* hosts may be returning after an outage of members */
    ROLLOUT_WAIT_LOST,   /* a lost host must succeed first, and none is connected */
    ROLLOUT_WAIT_DELAY,  /* the same files have failed repeatedly; until progress.baked */
    ROLLOUT_WAIT_JOB,    /* only UNDOING: the job that has failed may still be saving */
    /* The target has an unfinished file (meta.h), whose key is in cause. */
    ROLLOUT_WAIT_NEW_FILE,    /* for a limited time */
    ROLLOUT_WAIT_REPLACEMENT, /* of a confirmed file; without a limit */
    ROLLOUT_WAIT_VANISHED, /* the change affects no connected host; see rollout_record.untested */
    /* Level 9 */
    ROLLOUT_WAIT_PAUSED, /* a pause overlaps the folder; it replaces any other wait of RUNNING */
    ROLLOUT_WAIT_WAVE,   /* as RESULTS, and progress.queued hosts wait for their wave */
    /* The attempt waits for the end of rollout_record.way_back. In RUNNING, it has admitted no host
     * yet. In UNDOING, the folder is restored already, and only the result remains to be
     * recorded. */
    ROLLOUT_WAIT_WAY_BACK,
};

/* The progress of the running attempt, at most a second old. concerned, admitted, applied and
 * failed include only hosts that count, that is, neither excused nor unaffected hosts. */
struct rollout_progress {
    enum rollout_wait wait;
    kv_time baked; /* WAIT_BAKE, WAIT_DELAY: when it ends, by the leader's wall clock */
    uint32_t concerned, admitted, applied, failed;
    /* Hosts that do not count: absent before they were admitted, failing on the confirmed state,
     * unable to update their copy, or under two policies. */
    uint32_t excused;
    uint32_t unaffected; /* they have the target, but their output is unchanged */
    /* Admitted hosts that have fallen silent in the last step. They are among late_hosts.
     * WAIT_BAKE then lasts up to ROLLOUT_SILENCE_MS longer than the policy says. */
    uint32_t silent;
    uint32_t queued; /* level 9: hosts of this step that a limit or a pause still holds back */
    /* Untrusted text that names a few hosts of each kind, with reasons, or is "". */
    char failed_hosts[ROLLOUT_TEXT_SIZE], late_hosts[ROLLOUT_TEXT_SIZE];
    char excused_hosts[ROLLOUT_TEXT_SIZE];
    /* By how many bytes the shortest prefix of any of these hosts is shorter than the folder, or 0.
     * A host with a shorter prefix also has files outside the folder, which its texts may quote. So
     * a publishing credential may read the texts only if its own prefix contains that shortest
     * prefix. */
    uint32_t outer_size;
};

enum rollout_outcome {
    ROLLOUT_CONFIRMED, /* by all steps */
    ROLLOUT_PROMOTED,
    /* The attempt has failed or was aborted, and the revision rollout_result.undo has the confirmed
     * state again. */
    ROLLOUT_UNDONE,
    /* The attempt has failed or was aborted, but the folder had changed again, or could not be
     * restored. The changes of the attempt are still unconfirmed, and the next rollout includes
     * them. */
    ROLLOUT_FAILED,
    /* A command has taken the change back, in whole or in part, in the revision
     * rollout_result.undo. The next attempt includes the rest. */
    ROLLOUT_WITHDRAWN,
};

/* How the rollout of the changes from first to target has ended. */
struct rollout_result {
    enum rollout_outcome outcome;
    kv_rev first, target;
    kv_rev undo;
    kv_time time;
    uint32_t step; /* from 0 */
    uint32_t concerned, admitted, applied, failed, excused, outer_size;
    uint32_t unaffected; /* as in rollout_progress */
    uint32_t departed;   /* as in rollout_record; admitted does not include them */
    uint32_t silent;     /* CONFIRMED: as in rollout_progress; cause names them */
    /* FAILED: no healthy host has failed with the change, so it was not undone, and an
     * operator may want to promote it. */
    bool is_inconclusive;
    /* With is_inconclusive: an earlier attempt with these files had failed on healthy hosts. */
    bool repeats_harm;
    char cause[ROLLOUT_TEXT_SIZE]; /* of the failure; untrusted text */
    struct rollout_action action;  /* the abort or promotion behind this result, if any */
};

/* For a failure. Returns false if nothing speaks against promoting its change. */
static inline bool rollout_result_shows_harm(const struct rollout_result *result)
{
    return !result->is_inconclusive || result->repeats_harm;
}

/* One file that differs from the confirmed state, as hashes. */
struct rollout_sample {
    uint64_t path, content; /* content also covers the attributes, or the file's removal */
};

/* What an attempt has changed, in a bounded size. count 0: unknown. */
struct rollout_change {
    uint64_t count, digest; /* of all its files */
    /* The files with the lowest path hashes, in ascending order. */
    struct rollout_sample samples[ROLLOUT_SAMPLES_MAX];
    size_t sample_count;
};

struct rollout_hosts {
    uint64_t numbers[ROLLOUT_HOSTS_MAX]; /* rollout_host_number */
    size_t count;
};

bool rollout_hosts_contain(const struct rollout_hosts *hosts, uint64_t number);

/* A loss: an attempt that has ended unconfirmed before its last step, and those of its hosts that
 * have not recovered since. These "lost" hosts may have to succeed before others are admitted, so
 * that a repeated change does not break one more host each time. */
struct rollout_loss {
    kv_rev target;
    struct rollout_change change;
    struct rollout_hosts hosts; /* 1 or more */
    bool is_unattributed;       /* its hosts were failing before, or change has no file */
    bool is_old;                /* another change has been confirmed since */
};

/* cluster/fleet/rollout/losses.h has the rules. */
struct rollout_losses {
    struct rollout_loss attempts[ROLLOUT_LOSSES_MAX]; /* oldest first */
    size_t count;
    /* Hosts that have failed since the last confirmation; they are admitted first. */
    struct rollout_hosts canaries;
    uint32_t retries; /* uses of "rollout retry" since the last confirmation */
    /* For display: the hosts that are failing or unreachable, and a few of their names. */
    uint32_t lost;
    char lost_hosts[ROLLOUT_TEXT_SIZE];
    uint32_t outer_size; /* as in rollout_progress */
};

bool rollout_losses_contain(const struct rollout_losses *losses, uint64_t number);

/* A series of failed attempts that have changes in common (cluster/fleet/rollout/repeats.h). An
 * attempt counts only if a host may have shown its files, and not if all its hosts rejected them
 * beforehand. */
struct rollout_repeats {
    uint32_t count;
    kv_time until; /* the next attempt waits until this time of the leader's wall clock */
    struct rollout_change last;
    uint64_t shared; /* bit i: the attempt before last also had last.samples[i] */
};

/* Level 9. Under a limit, the hosts of an attempt that has ended unconfirmed return in waves. Until
 * its wave, a host stays in admitted/FOLDER, and keeps the target. A way back can last through any
 * state but ENDED. Meanwhile base is set, no host is admitted, and nothing is confirmed. */
struct rollout_way_back {
    /* The revision of the attempt's last list of admitted hosts. An older copy of that list may
     * lack hosts. 0: there is no way back, and the other fields are 0 too. */
    kv_rev listed;
    uint32_t total; /* hosts that the attempt had admitted */
    uint32_t left;  /* hosts that wait for their wave, or are in the current wave */
    kv_rev undo;    /* UNDOING with WAIT_WAY_BACK: rollout_result.undo of the result to come */
};

struct rollout_record {
    struct rollout_policy policy;
    enum rollout_request request;
    struct rollout_action requested; /* who made the request; cleared together with it */
    struct rollout_action ending;    /* the abort or promotion whose result is still missing */
    /* Level 9. The request, which is ABORT or PROMOTE, ignores max_parallel. During a way back, an
     * ABORT with this flag only releases the remaining hosts, unless a promotion is waiting for
     * that way back to end. The flag is cleared together with the request. UNSET always ignores the
     * limit. */
    bool is_at_once;
    enum rollout_state state;
    /* No host is sent a state older than this revision. In a new record, confirmed is the cluster's
     * newest revision, policy is set, and all other fields are zero. */
    kv_rev confirmed;
    /* The last revision with the confirmed state. It stays set after ROLLOUT_FAILED, also in IDLE.
     * If it is 0, the base is the revision before changed/FOLDER was created, or without that key
     * the newest revision. */
    kv_rev base;
    /* RUNNING, UNDOING: the range of the changes that have no result yet. first stays set in IDLE
     * if an attempt has ended without a result, or if a retry waits for its attempt. */
    kv_rev first, target;
    uint32_t step; /* from 0 */
    struct rollout_progress progress;
    /* UNDOING: why the attempt failed. RUNNING: the key of an unfinished file (rollout_wait). */
    char cause[ROLLOUT_TEXT_SIZE];
    struct rollout_result results[ROLLOUT_RESULTS_MAX]; /* newest first */
    size_t result_count;
    uint64_t confirmed_total, failed_total; /* of results */
    /* The revision under which hosts get the confirmed files back: rollout_reserved_revision of the
     * last attempt that had admitted hosts and ended unconfirmed; or 0. */
    kv_rev returned;
    /* Attempts since the last confirmation that ended because plain saves took a part of their
     * change back. */
    uint32_t withdrawals;
    /* A revision after base. The edits up to this revision have cancelled each other, so their jobs
     * do not prevent an undo. 0: none. */
    kv_rev reverted;
    kv_rev ignored;  /* while changed/FOLDER has this mod revision, its changes need no rollout */
    bool is_aborted; /* UNDOING: undo the changes even if several jobs have made them */
    /* The last attempt that had reached hosts when plain saves took its change back; otherwise
     * target is 0. This field is only displayed: "concordfs wait" follows the next attempt
     * instead. */
    struct rollout_result withdrawn;
    /* The number of admitted hosts that have left without a verdict, summed over the attempts that
     * have restarted or failed since the last result. */
    uint32_t departed;
    /* Attempts since the last result that ended because their hosts stopped cleanly. */
    uint32_t shutdowns;
    /* RUNNING: the last attempt that has reached ROLLOUT_WAIT_VANISHED, with the vanished hosts in
     * its cause; otherwise target is 0. The field survives a restart of the attempt. Each write of
     * a heartbeat key in the folder restarts such an attempt and resets progress, so "concordfs
     * wait" could otherwise miss the state. */
    struct rollout_result untested;
    struct rollout_repeats repeats;
    struct rollout_losses losses;
    /* The target of the last attempt that ROLLOUT_REQUEST_RESTART has ended, or 0. It
     * tells the command whether its request had an effect. */
    kv_rev restarted;
    /* Level 9, RUNNING: PROMOTE was requested under a limit. The attempt admits all hosts in waves,
     * without bakes and whatever hosts fail, and then ends as ROLLOUT_PROMOTED. An abort or a
     * withdrawal can end it earlier. */
    bool is_promoted;
    /* If the attempt was promoted during pauses: the time at which the newest of them began;
     * otherwise 0. The promotion overrides those pauses, but a pause that begins later stops it. */
    uint64_t overridden_pauses;
    struct rollout_way_back way_back;
};

static inline bool rollout_is_going_back(const struct rollout_record *record)
{
    return record->way_back.listed != 0;
}

static inline bool rollout_has_target(const struct rollout_record *record)
{
    return record->state == ROLLOUT_RUNNING || record->state == ROLLOUT_UNDOING;
}

/* step may lie beyond the last step, because "rollout set" can shorten the policy during an
 * attempt. */
static inline bool rollout_is_in_last_step(const struct rollout_record *record)
{
    return record->step + 1 >= record->policy.step_count;
}

/* Returns true if the running attempt has no further host to admit. */
static inline bool rollout_has_reached_all(const struct rollout_record *record)
{
    return rollout_is_in_last_step(record) && !record->progress.queued;
}

/* Returns the revision under which a host that leaves the target gets the confirmed files back (a
 * return, feed.h). No other state of the folder can have this number: after the target, the leader
 * writes once to start the attempt and once more to admit a host. So the next change of the folder
 * and the next target both have higher revisions. */
static inline kv_rev rollout_reserved_revision(const struct rollout_record *record)
{
    return record->target + 1;
}

/* Returns the last failure whose changes are still in the folder and unconfirmed, or NULL. */
const struct rollout_result *rollout_unconfirmed_failure(const struct rollout_record *record);
/* Returns the result that the running rollout has so far, without outcome, undo and time. */
struct rollout_result rollout_result_so_far(const struct rollout_record *record);

/* The state as users see it. */
enum rollout_phase {
    ROLLOUT_PHASE_CONFIRMED,
    ROLLOUT_PHASE_PENDING, /* changes wait for a rollout to begin */
    ROLLOUT_PHASE_RUNNING,
    ROLLOUT_PHASE_BAKING,
    ROLLOUT_PHASE_NO_HOSTS,
    ROLLOUT_PHASE_UNDOING,
    ROLLOUT_PHASE_FAILED,   /* the folder keeps changes that have failed */
    ROLLOUT_PHASE_BLOCKED,  /* by lost hosts, a delay, or an unfinished replacement */
    ROLLOUT_PHASE_UNTESTED, /* the change is held only for hosts that have vanished */
    ROLLOUT_PHASE_PAUSED,   /* the attempt is in ROLLOUT_WAIT_PAUSED */
    /* The attempt is in ROLLOUT_WAIT_WAY_BACK. */
    ROLLOUT_PHASE_GOING_BACK,
    ROLLOUT_PHASE_ENDED,
};

/* has_changes: changed/FOLDER exists. In IDLE, neither a pause nor a way back affects the
 * result. */
enum rollout_phase rollout_phase_of(const struct rollout_record *record, bool has_changes);
const char *rollout_phase_name(enum rollout_phase phase);

void rollout_record_encode(const struct rollout_record *record, struct buf *ret);
bool rollout_record_decode(struct bytes from, struct rollout_record *ret) MUST_USE;
/* Removes the output of the hosts' hooks (hook_output.h). Returns true if record had any. */
bool rollout_record_cut_output(struct rollout_record *record);
/* Returns the result of the change at revision. Returns NULL if the change has no result yet, or if
 * newer results have displaced it. */
const struct rollout_result *rollout_result_of(const struct rollout_record *record,
                                               kv_rev revision);

/* Appends the name of the pin that keeps the folder's state of revision. */
void rollout_pin_name(kv_rev revision, struct buf *ret);
/* Returns the revision in a name made by rollout_pin_name, or 0 for any other name. */
kv_rev rollout_pin_revision(struct bytes name);

/* ---- guards ---- */

/* The value of a guard is its base, the revision that a rollback restores, followed by
 * history_change.guard. Its mod revision is the publish. */
#define ROLLOUT_GUARD_BASE_SIZE 8

void rollout_guard_key(const struct history_scope *scope, struct buf *ret);
void rollout_guard_value(kv_rev base, struct bytes guard, struct buf *ret);
/* Returns the base in a guard's value, or 0 if it is missing or is not before mod_revision. */
kv_rev rollout_guard_base(struct bytes value, kv_rev mod_revision);

/* ---- admitted hosts ---- */

/* A host is known by the first 8 bytes of its id. The list is sorted by them. */
#define ROLLOUT_ADMISSION_SIZE 9

enum rollout_admission {
    ROLLOUT_NOT_ADMITTED,
    ROLLOUT_ADMITTED,
    ROLLOUT_ADMITTED_FAILING, /* it had failed on the confirmed state: only its success counts */
};

struct rollout_admitted {
    kv_rev target;
    struct bytes hosts; /* each: the number, big-endian, and enum rollout_admission */
    /* The number of the test that hosts are to run (host_report.h). It rises at the beginning of an
     * attempt, while the list of hosts is still empty, after each bake, and at times on a way
     * back. */
    uint64_t test;
    /* Level 9, under a limit: the hosts that were last admitted or released together, in the format
     * of hosts. */
    struct bytes wave;
};

/* id has at least 8 bytes. */
uint64_t rollout_host_number(struct bytes id);
void rollout_admitted_encode(const struct rollout_admitted *admitted, struct buf *ret);
/* ret borrows from from. */
bool rollout_admitted_decode(struct bytes from, struct rollout_admitted *ret) MUST_USE;
enum rollout_admission rollout_admitted_find(const struct rollout_admitted *admitted,
                                             uint64_t host);
/* Appends host to the list. Its number must be higher than all numbers in hosts. */
void rollout_admitted_append(uint64_t host, enum rollout_admission admission, struct buf *hosts);

#endif
