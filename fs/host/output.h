/* The interface of whatever presents the files of a host: a mount (fs/program/client_mount.c) or a
 * directory (sync_output.h). They differ as follows.
 *
 *                         mount                                   sync
 *   has a gate            with --check                            always
 *   holds shown           during --on-change                      while the engine follows it
 *   skips the gate        while a candidate closes; at a stop     without an engine; while leaving
 *   reports a revision    when durable, and the kernel settled    when installed
 *
 * To hold the shown mirror is to keep it at its revision; a mount with reads=strict never does. A
 * candidate is the second mount that --check reads (fs/program/candidate.h). A mount calls
 * host_note_source and hook_set_rollout in after_gate. sync does so in before_gate, where its
 * engine has its turn.
 *
 * Loop thread only.
 */
#ifndef FS_HOST_OUTPUT_H
#define FS_HOST_OUTPUT_H

#include "fs/hook/hook.h"

struct output_turn {
    enum {
        OUTPUT_SKIPS_GATE,   /* the gate gets no turn */
        OUTPUT_DEFERS_CHECK, /* it gets one, but starts no check */
        OUTPUT_ALLOWS_CHECK
    } gate;
    int64_t due_ns; /* as the result of host_turn */
};

/* Which files the host has. proto/host_report.h explains the fields. */
struct output_position {
    uint64_t cluster_id;
    kv_rev revision, through, returned_to, oldest_stored, next_erasure, output_changed;
    struct hook_status rejection;
    uint64_t rejected_cluster_id;
    struct host_warnings warnings;
    struct hook_status failure; /* HOOK_FAILED: it is reported like a failed test of these files */
};

/* Embedded in its implementation. */
struct host_output {
    /* The steps of host_turn, in their order. The first returns true if shown must be held. */
    bool (*begin_turn)(struct host_output *output);
    struct output_turn (*before_gate)(struct host_output *output); /* only with a gate */
    /* As in gate_options. is_repeat: that state has a verdict already. */
    void (*check)(struct host_output *output, kv_rev revision, bool is_repeat);
    /* Returns false if there is nothing to report, which ends the turn. */
    bool (*after_gate)(struct host_output *output);
    void (*after_report)(struct host_output *output); /* may be NULL */

    /* The parts of a report. These two may return NULL. */
    struct hook *(*hook)(struct host_output *output);
    const char *(*problem)(struct host_output *output);
    /* Adjusts position, which is the durable one of shown. May be NULL. */
    void (*locate)(struct host_output *output, struct output_position *position);
    /* Begins to make a new revision visible. Returns true if its report has to wait for that. The
     * output then calls report_send, possibly within this call. May be NULL. */
    bool (*settle)(struct host_output *output);
};

#endif
