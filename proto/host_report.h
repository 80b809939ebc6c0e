/* What a mount tells the cluster about itself, for "concordfs wait" and "concordfs host list".
 * Members keep reports in memory. All text in them is untrusted.
 *
 * The leader of a rollout requests a test by storing a new number with the admitted hosts
 * (rollout.h). Members pass it to each host of the folder that has all the files it may have
 * (feed.h). The host waits for its --on-change, and then runs
 *
 *     before its admission    --check and --probe, on the confirmed files
 *     after it                --probe
 *
 * It reports the number as tested together with the results, which are then newer than the request.
 *
 * Encoding: proto/schema/report.proto.
 *
 * Pure.
 */
#ifndef PROTO_HOST_REPORT_H
#define PROTO_HOST_REPORT_H

#include "proto/host_warning.h"

#define HOST_REPORT_TEXT_SIZE 256
#define HOST_REPORT_VERSION_SIZE 32

/* The numbers are sent. */
enum hook_outcome {
    HOOK_NONE,      /* the mount has no such command */
    HOOK_SUCCEEDED, /* or nothing has needed a run yet */
    HOOK_FAILED,
};

/* The numbers are sent. Releases up to 0.4 take the last two for HOOK_CHECK. Those from HOOK_CHECK
 * on run before the files are shown. */
enum hook_command {
    HOOK_ON_CHANGE,
    HOOK_PROBE,
    HOOK_CHECK,
    HOOK_RENDER,
    HOOK_VET, /* no command: a sync client cannot install the files. Its exit status is 1 */
};

/* Returns true if a failure of command keeps the files from the host. */
static inline bool hook_command_rejects(enum hook_command command)
{
    return command >= HOOK_CHECK;
}

/* The state of a host's commands. */
struct hook_status {
    enum hook_outcome outcome; /* of the last run that has ended */
    /* outcome holds for the files from first up to last: that run saw the revision first, and
     * nothing has changed until last. A newer revision is pending or running. */
    kv_rev first, last;
    bool is_running;
    int exit_status; /* 128 + the signal if it was killed; 124 after the time limit */
    char message[HOST_REPORT_TEXT_SIZE]; /* the lines of its output that name the cause */
    enum hook_command command;           /* that has failed */
    uint64_t passes;                     /* of --probe since the start, without routine repeats */
};

struct host_report {
    uint64_t cluster_id; /* of the revisions; 0: it has no copy yet */
    kv_rev revision;     /* is visible, and survives a power loss */
    kv_rev through;      /* its prefix is unchanged from revision up to this one */
    /* --on-change and then --probe. It has succeeded when both have, unless --check has failed on
     * these files in a test. */
    struct hook_status hook;
    char version[HOST_REPORT_VERSION_SIZE];
    char problem[HOST_REPORT_TEXT_SIZE]; /* why the copy is not updated; "": it is */
    /* HOOK_FAILED: command has rejected the files from first up to last, which are revisions of
     * rejected_cluster_id. The fields above describe the older state that the host still shows. */
    struct hook_status rejection;
    uint64_t rejected_cluster_id;
    bool has_probe;       /* it has --probe */
    uint64_t retried;     /* the revision of the last "host retry" that has reached the host */
    kv_rev oldest_stored; /* its data folder has nothing that ended before this revision; or 0 */
    bool is_cloned;       /* set by its member, to which two mounts report with the same key */
    /* Always set. A host cannot recognize a member before 2.0, which would otherwise confirm a
     * rollout without a test. */
    bool takes_tests;
    uint64_t tested;    /* the last test that it has completed since its start, or 0 */
    bool has_stopped;   /* its daemon has stopped cleanly, and this is its last report */
    kv_rev returned_to; /* revision is a return (feed.h) to the files of this one; or 0 */
    /* Of a sync client; otherwise 0. The revision of the last accepted state whose output differed
     * from that of the state accepted before it. The first state of a cluster_id or an adoption
     * differs. A return counts like any state, under its own revision. Skipped and rejected states
     * do not count, nor does a repair or a new rendering of the same state. It is as durable as
     * the output, and is updated no later than revision. */
    kv_rev output_changed;
    /* Of a sync client; otherwise 0. It has followed each feed_source.erasure below this number. */
    kv_rev next_erasure;
    bool is_one_shot; /* "sync --once", from its first report on: no rollout admits it */
    /* Of the files of revision. */
    struct host_warnings warnings;
};

/* Returns the newest result: the rejection if there is one, otherwise hook. */
const struct hook_status *host_report_result(const struct host_report *report);
/* Returns "--on-change", "--probe", "--check", "--render" or "sync". */
const char *hook_command_name(enum hook_command command);
/* Returns the name without leading dashes. */
const char *hook_command_word(enum hook_command command);
/* Appends the text of a failure: "exit status 1: CAUSE" for --on-change, otherwise "rejected by
 * --check: exit status 1: CAUSE", the same for --render, "--probe failed: exit status 1: CAUSE" or
 * "cannot be installed: exit status 1: CAUSE". It is untrusted. */
void hook_failure_format(const struct hook_status *failure, struct buf *ret);

void host_report_encode(const struct host_report *report, struct buf *ret);
/* Returns false if from is malformed. Long texts are cut. */
bool host_report_decode(struct bytes from, struct host_report *ret) MUST_USE;

#endif
