/* What a cluster stores about rollouts. A folder with a policy has its
 * changes reach client mounts in steps. FOLDER is the beginning of its keys, like a host's prefix.
 *
 *     folders          the folders whose changes apply notes: those with a policy
 *     record/FOLDER    the policy, and the state of the rollout
 *     changed/FOLDER   apply puts it in each revision that changes the folder, and the leader
 *                      deletes it when a rollout takes those changes. So its create revision is the
 *                      first change that waits, and its mod revision the last
 *     edits/FOLDER     apply records the last edits and their job (rollout_edits.h)
 *     admitted/FOLDER  the hosts that may have the target, while a rollout runs; and those that
 *                      still keep it, on a way back
 *     guard/FOLDER     a "publish --rollback" without a policy (cluster/fleet/rollout/guard.h)
 *
 * Members limit each feed by these keys (mvcc/history/feed_window.h), and the leader advances the
 * records (cluster/fleet/rollout). Commands only add a record together with its entry in folders,
 * change policy and request, and cut texts for a scrub, each guarded by the mod revisions.
 *
 * Invariants
 *   - No folder of the list lies in another one.
 *   - A folder is in the list if and only if it has a record that is not ENDED.
 *   - confirmed never decreases. Under a policy, the folder does not change after it up to base.
 *   - While a rollout runs, confirmed <= base < first <= target.
 *   - Fields and values marked with a level are stored only from that level on. Older commands
 *     read such a value as the nearest one that they know, and drop such fields when they write.
 *
 * An attempt is one run of the steps for one target, the revision that it takes to the hosts. A
 * host is admitted when it may have the target. The bake is the time for which a step must work
 * before the next begins. Under a limit (max_parallel), hosts change in waves: when they are
 * admitted, and on the way back from an attempt that has ended unconfirmed.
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

/* Returns true if the revision with this note took a failed change back, in a rollout or for
 * "publish --rollback". Notes up to release 2.0 lack the field, so only the leader's are known. */
static inline bool rollout_is_rollback(const struct note *note)
{
    return note->action == HISTORY_RESTORE &&
           (note->author.rollback || rollout_is_author(&note->author));
}

#define ROLLOUT_FOLDERS_MAX 256
#define ROLLOUT_STEPS_MAX 16
#define ROLLOUT_RESULTS_MAX 8
#define ROLLOUT_SAMPLES_MAX 32
#define ROLLOUT_LOSSES_MAX 4
#define ROLLOUT_HOSTS_MAX 32
#define ROLLOUT_GROUP_SIZE 65 /* as FLEET_NAME_SIZE */
#define ROLLOUT_TEXT_SIZE 400
/* Of an action or a pause, in bytes. Both fit into one struct err, together with the folder. */
#define ROLLOUT_REASON_MAX 160
#define ROLLOUT_AUTHOR_MAX 100
#define ROLLOUT_SILENCE_MS                                                                         \
    360000 /* a host that is cut off returns by itself after five minutes                          \
            */
#define ROLLOUT_BAKE_MAX_MS (INT64_C(7) * 24 * 3600 * 1000)

/* Appends the key of folder below one of the prefixes above. */
void rollout_key(const char *prefix, struct bytes folder, struct buf *ret);
/* Returns true if one of two folders, or a folder and a host's prefix, lies in the other. */
bool rollout_overlaps(struct bytes folder, struct bytes other);

/* ---- the list of folders ---- */

/* Reads the next folder, which borrows from the list. Returns false at its end. */
bool rollout_folders_next(struct cursor *list, struct bytes *ret) MUST_USE;
void rollout_folders_append(struct bytes folder, struct buf *list);

/* ---- policies. The numbers of all enums are stored. ---- */

/* The admitted hosts after a step: those of earlier steps, and */
enum rollout_step_kind {
    ROLLOUT_STEP_COUNT,   /* others, until they are so many */
    ROLLOUT_STEP_PERCENT, /* others, until they are this share of the connected ones, rounded up */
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
    bool is_once;          /* it ends once all is confirmed, or after a minute without a change */
    /* Instead of max_failures: this share of the admitted hosts, rounded down. Below 100.
     */
    uint32_t max_failures_percent;
    /* Level 9. The hosts of one wave: a number, or else a share of the connected hosts, up to 100.
     * Both 0: there is no limit. */
    uint32_t max_parallel, max_parallel_percent;
};

static inline bool rollout_policy_has_limit(const struct rollout_policy *policy)
{
    return policy->max_parallel || policy->max_parallel_percent;
}

bool rollout_policy_is_valid(const struct rollout_policy *policy);
/* Returns how many of so many admitted hosts may fail. */
size_t rollout_allowed_failures(const struct rollout_policy *policy, size_t admitted);
/* Returns how many of so many connected hosts may change together: at least 1, and SIZE_MAX without
 * a limit. A share is rounded down. */
size_t rollout_wave_size(const struct rollout_policy *policy, size_t connected);

/* ---- records ---- */

enum rollout_state {
    ROLLOUT_IDLE, /* changes may be waiting */
    ROLLOUT_RUNNING,
    ROLLOUT_UNDOING, /* it has failed, and the confirmed state is being restored */
    ROLLOUT_ENDED,   /* the policy is gone. Returning hosts still skip what lies before confirmed */
};

/* From a command. The leader carries it out and sets it back to NONE. */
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
    ROLLOUT_ACTION_HURRY, /* an abort of a rollout that has ended already, and is being taken back */
};

/* A command that a person has given (rollout_actions.h). It is only displayed, so it needs no level:
 * a leader or command of 2.0 drops it from the record. Its texts are untrusted, and may be "". */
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
    ROLLOUT_WAIT_HOSTS,  /* no connected host can give it the one success that it needs */
    ROLLOUT_WAIT_SPACE,  /* only UNDOING: an alarm refuses the undo */
    ROLLOUT_WAIT_TESTS,  /* hosts test the confirmed state before they are admitted */
    ROLLOUT_WAIT_OUTAGE, /* hosts may be returning after an outage of members */
    ROLLOUT_WAIT_LOST,   /* a lost host must succeed first, and none is connected */
    ROLLOUT_WAIT_DELAY,  /* the same files have failed repeatedly; until progress.baked */
    ROLLOUT_WAIT_JOB,    /* only UNDOING: the job that has failed may still be saving */
    /* The target has an unfinished file (meta.h), whose key is in cause. */
    ROLLOUT_WAIT_NEW_FILE,    /* for a limited time */
    ROLLOUT_WAIT_REPLACEMENT, /* of a confirmed file; without a limit */
    ROLLOUT_WAIT_VANISHED,    /* it has no effect on connected hosts; see rollout_record.untested */
    /* Level 9 */
    ROLLOUT_WAIT_PAUSED, /* a pause overlaps the folder; it replaces any other wait of RUNNING */
    ROLLOUT_WAIT_WAVE,   /* as RESULTS, and progress.queued hosts wait for their wave */
    /* For the end of rollout_record.way_back. RUNNING: before the first host is admitted. UNDOING:
     * the folder is restored, and only the result is missing. */
    ROLLOUT_WAIT_WAY_BACK,
};

/* At most a second old. Only hosts that count are included. */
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
    /* The shortest prefix of these hosts is so many bytes shorter than the folder, or 0. It decides
     * which publishing credentials may read the texts. */
    uint32_t outer_size;
};

enum rollout_outcome {
    ROLLOUT_CONFIRMED, /* by all steps */
    ROLLOUT_PROMOTED,
    ROLLOUT_UNDONE, /* it has failed or was aborted, and the revision undo has the confirmed state
                     */
    /* It has failed or was aborted, but the folder had changed again, or could not be restored. Its
     * changes are still unconfirmed, and the next rollout includes them. */
    ROLLOUT_FAILED,
    /* The command at undo has taken a change back. The next attempt has the rest. */
    ROLLOUT_WITHDRAWN,
};

/* The end of the changes from first to target. */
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
    bool repeats_harm; /* but an earlier attempt with these files had failed on healthy hosts */
    char cause[ROLLOUT_TEXT_SIZE]; /* of the failure; untrusted text */
    struct rollout_action action;  /* the abort or promotion that has led to it, if any */
};

/* For a failure. Returns false if nothing speaks against promoting its change. */
static inline bool rollout_result_shows_harm(const struct rollout_result *result)
{
    return !result->is_inconclusive || result->repeats_harm;
}

/* One file that differs from the confirmed state, as hashes. */
struct rollout_sample {
    uint64_t path, content; /* content also stands for its attributes, or for its removal */
};

/* What an attempt has changed, in a bounded size. count 0: unknown. */
struct rollout_change {
    uint64_t count, digest;                             /* of all its files */
    struct rollout_sample samples[ROLLOUT_SAMPLES_MAX]; /* those with the lowest path, ascending */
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
    struct rollout_hosts canaries; /* have failed since the last confirmation, and go first */
    uint32_t retries;              /* uses of "rollout retry" since then */
    /* For display: the hosts that are failing or unreachable, and a few of their names. */
    uint32_t lost;
    char lost_hosts[ROLLOUT_TEXT_SIZE];
    uint32_t outer_size; /* as in rollout_progress */
};

bool rollout_losses_contain(const struct rollout_losses *losses, uint64_t number);

/* Failed attempts in a row that hosts have shown, and that share changes. */
struct rollout_repeats {
    uint32_t count;
    kv_time until; /* the next attempt waits so long, by the leader's wall clock */
    struct rollout_change last;
    uint64_t shared; /* a bit for each sample of last that the attempt before it had too */
};

/* Level 9. Under a limit, the hosts of an attempt that has ended unconfirmed return in waves. Until
 * its wave, a host stays in admitted/FOLDER, and keeps the target. A way back can last through any
 * state but ENDED. Meanwhile base is set, no host is admitted, and nothing is confirmed. */
struct rollout_way_back {
    /* The revision of the attempt's last list of admitted hosts. An older copy of that list may
     * lack hosts. 0: there is no way back, and the other fields are 0 too. */
    kv_rev listed;
    uint32_t total; /* hosts that the attempt had admitted */
    uint32_t left;  /* those that wait for their wave, or are in the current one */
    kv_rev undo;    /* UNDOING with WAIT_WAY_BACK: as in the coming result */
};

struct rollout_record {
    struct rollout_policy policy;
    enum rollout_request request;
    struct rollout_action requested; /* it ends with the request */
    struct rollout_action ending;    /* the abort or promotion whose result is still missing */
    /* Level 9. The request, ABORT or PROMOTE, ignores the limit. During a way back, such an ABORT
     * only releases the remaining hosts, unless a promotion waits for them. It ends with the
     * request. UNSET is always at once. */
    bool is_at_once;
    enum rollout_state state;
    /* No host is sent an older state. A new record has the cluster's newest revision here, its
     * policy, and zeros in all other fields. */
    kv_rev confirmed;
    /* The last revision with the confirmed state. It stays set after ROLLOUT_FAILED, also in IDLE.
     * 0: the revision before changed/FOLDER, or the newest. */
    kv_rev base;
    /* RUNNING, UNDOING: the changes that have no result yet. first stays set in IDLE if an attempt
     * has ended without one, or a retry waits for its attempt. */
    kv_rev first, target;
    uint32_t step; /* from 0 */
    struct rollout_progress progress;
    char cause[ROLLOUT_TEXT_SIZE];                      /* UNDOING; or see rollout_wait */
    struct rollout_result results[ROLLOUT_RESULTS_MAX]; /* newest first */
    size_t result_count;
    uint64_t confirmed_total, failed_total; /* of results */
    kv_rev returned;      /* reserved by the last attempt that hosts must return from; or 0 */
    uint32_t withdrawals; /* partial ones by plain saves, since the last confirmation */
    kv_rev reverted;      /* after base: the edits up to it have left no difference; 0: none */
    kv_rev ignored;  /* while changed/FOLDER has this mod revision, its changes need no rollout */
    bool is_aborted; /* UNDOING: whichever jobs have made the changes */
    /* The last attempt that plain saves have ended after it had reached hosts; or target is 0. It
     * is only displayed: waits follow the next attempt. */
    struct rollout_result withdrawn;
    /* Hosts that restarted or failed attempts since the last result have admitted, and that have
     * left without a verdict. */
    uint32_t departed;
    uint32_t shutdowns; /* attempts since the last result that clean stops have ended */
    /* RUNNING: the last attempt that has reached ROLLOUT_WAIT_VANISHED, with those hosts in cause;
     * or target is 0. It outlasts restarts, or heartbeats would hide it from waits. */
    struct rollout_result untested;
    struct rollout_repeats repeats;
    struct rollout_losses losses;
    /* The target of the last attempt that ROLLOUT_REQUEST_RESTART has ended, or 0. It
     * tells the command whether its request had an effect. */
    kv_rev restarted;
    /* Level 9, RUNNING: PROMOTE has met a limit. The attempt admits all hosts in waves, without
     * bakes or failures, and then ends as ROLLOUT_PROMOTED. An abort or a withdrawal can end it. */
    bool is_promoted;
    /* When the newest pause during which it was promoted began, or 0. A later pause stops it. */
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

/* The policy may have lost steps meanwhile. */
static inline bool rollout_is_in_last_step(const struct rollout_record *record)
{
    return record->step + 1 >= record->policy.step_count;
}

/* Returns true if the running attempt has no further host to admit. */
static inline bool rollout_has_reached_all(const struct rollout_record *record)
{
    return rollout_is_in_last_step(record) && !record->progress.queued;
}

/* Returns the revision for a return (feed.h) from the target. It is no change of the folder and no
 * later target, because the writes that start an attempt and admit a host come first. */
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
    ROLLOUT_PHASE_FAILED,     /* the folder keeps changes that have failed */
    ROLLOUT_PHASE_BLOCKED,    /* by lost hosts, a delay, or an unfinished replacement */
    ROLLOUT_PHASE_UNTESTED,   /* it is held only for hosts that have vanished */
    ROLLOUT_PHASE_PAUSED,     /* ROLLOUT_WAIT_PAUSED. In IDLE, a pause leaves the phase as it is */
    ROLLOUT_PHASE_GOING_BACK, /* ROLLOUT_WAIT_WAY_BACK. The same holds for a way back */
    ROLLOUT_PHASE_ENDED,
};

/* has_changes: changed/FOLDER exists. */
enum rollout_phase rollout_phase_of(const struct rollout_record *record, bool has_changes);
const char *rollout_phase_name(enum rollout_phase phase);

void rollout_record_encode(const struct rollout_record *record, struct buf *ret);
bool rollout_record_decode(struct bytes from, struct rollout_record *ret) MUST_USE;
/* Removes what the commands of hosts have printed (hook_output.h). Returns true if record had any. */
bool rollout_record_cut_output(struct rollout_record *record);
/* Returns the result of the change at revision, or NULL if it has none yet, or no longer. */
const struct rollout_result *rollout_result_of(const struct rollout_record *record,
                                               kv_rev revision);

/* Appends the name of the pin that keeps the folder's state of revision. */
void rollout_pin_name(kv_rev revision, struct buf *ret);
/* Returns the revision of such a name, or 0. */
kv_rev rollout_pin_revision(struct bytes name);

/* ---- guards ---- */

/* The value of a guard is its base, the revision that a rollback restores, followed by
 * history_change.guard. Its mod revision is the publish. */
#define ROLLOUT_GUARD_BASE_SIZE 8

void rollout_guard_key(const struct history_scope *scope, struct buf *ret);
void rollout_guard_value(kv_rev base, struct bytes guard, struct buf *ret);
/* Returns 0 if value has no base before mod_revision. */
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
    /* The test that hosts are asked for (host_report.h). It rises when an attempt begins,
     * with no hosts yet, after each bake, and at times on a way back. */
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
/* host must be above all that hosts has. */
void rollout_admitted_append(uint64_t host, enum rollout_admission admission, struct buf *hosts);

#endif
