/* What a mount tells the cluster about itself, for "concordfs wait" and "concordfs host list".
 * Members keep reports in memory. All text in them is untrusted.
 *
 * Encoding: proto/schema/report.proto.
 *
 * Pure.
 */
#ifndef PROTO_HOST_REPORT_H
#define PROTO_HOST_REPORT_H

#include "proto/kv.h"

#define HOST_REPORT_TEXT_SIZE 256
#define HOST_REPORT_VERSION_SIZE 32

/* The numbers are sent. */
enum hook_outcome {
    HOOK_NONE,      /* the mount has no --on-change */
    HOOK_SUCCEEDED, /* or nothing has needed a run yet */
    HOOK_FAILED,
};

/* The state of the --on-change command. */
struct hook_status {
    enum hook_outcome outcome; /* of the last run that has ended */
    /* outcome holds for the files from first up to last: that run saw the revision first, and
     * nothing has changed until last. A newer revision is pending or running. */
    kv_rev first, last;
    bool is_running;
    int exit_status; /* 128 + the signal if it was killed; 124 after the time limit */
    char message[HOST_REPORT_TEXT_SIZE]; /* the last line of its output */
};

struct host_report {
    uint64_t cluster_id; /* of the revisions; 0: it has no copy yet */
    kv_rev revision;     /* is visible, and survives a power loss */
    kv_rev through;      /* its prefix is unchanged from revision up to this one */
    struct hook_status hook;
    char version[HOST_REPORT_VERSION_SIZE];
    char problem[HOST_REPORT_TEXT_SIZE]; /* why the copy is not updated; "": it is */
};

void host_report_encode(const struct host_report *report, struct buf *ret);
/* Returns false if from is malformed. Long texts are cut. */
bool host_report_decode(struct bytes from, struct host_report *ret) MUST_USE;

#endif
