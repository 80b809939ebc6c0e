/* Scrubs erase from the disks what a compaction or an erasure has deleted, as after a secret was
 * saved by mistake. "compact --scrub" and "erase" warn, ask, request the scrub, and wait for
 * members and hosts. */
#ifndef CLUSTER_COMMAND_SCRUB_H
#define CLUSTER_COMMAND_SCRUB_H

#include "cluster/client/client.h"

#define SCRUB_IGNORE_ABSENT_HELP                                                                   \
    "succeed although hosts are offline; each is cleaned when it returns"

struct scrub {
    struct client *client;
    const char *command;
    const char *retry; /* advice if content remains, such as "repeat this command" */
    const struct history_scope *scopes; /* the files that the scrub is about */
    size_t scope_count;
    /* The keys that an erasure takes content from, sorted. They may be outside the scopes. An empty
     * key stands for any key. */
    const struct bytes *keys;
    size_t key_count;
    bool takes_only_keys; /* no other file of the scopes has ever had the content */
    bool keeps_history;   /* the history of other files must stay */
    bool ignores_absent;  /* hosts that are offline do not count for the exit status */
    /* The revision at which scrub_hosts_announce has first notified sync clients; 0: no sync client
     * is concerned. */
    kv_rev announced;
    bool is_unannounced; /* that notification has failed for lack of space */
    /* What scrub_prepare has found: */
    size_t unpacked_count; /* files that keep overwritten bytes (repack.h) */
    bool keeps_output;     /* a key keeps the output of a command (scrub.c) */
};

/* concordfs compact --scrub: scrubs up to when (revision_argument.h). With is_sure, it does not
 * ask. Prints its errors, and returns the exit status of scrub_finish. */
int scrub_run(struct client *client, const char *when, bool is_sure, bool ignores_absent);

/* ---- the steps; they print to standard error ---- */

void scrub_print_pins(const char *title, const struct history_pin *pins, size_t count);
/* Names the copies that no scrub reaches, and unless is_sure, asks question. INVALID: the answer is
 * not yes, or there is no terminal. */
enum err_code scrub_confirm(const char *question, bool is_sure, struct err *err) MUST_USE;
/* Finds old content that hides in the keys that are current at *revision: overwritten bytes of the
 * files in large, and the output of commands. With may_save, saves these keys again without the old
 * content, and advances *revision to include the saves. Errors: those of client_call. */
enum err_code scrub_prepare(struct scrub *scrub, const struct history_scope *large, size_t count,
                            bool may_save, kv_rev *revision, struct err *err) MUST_USE;
/* Requests the scrub, with a compaction at revision unless that is 0. Errors: those of
 * client_call. */
enum err_code scrub_request(struct scrub *scrub, kv_rev revision, struct err *err) MUST_USE;
/* Waits for the scrub of the versions that were superseded up to revision, and prints the text done
 * if all members have finished. Returns CMD_OK only if they have, if the hosts that receive the
 * files have finished too (scrub_hosts.h), and if scrub_prepare has left no old content. */
int scrub_finish(struct scrub *scrub, kv_rev revision, const char *done);

#endif
