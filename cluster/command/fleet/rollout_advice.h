/* Explains why the changes of a folder wait or have failed, and names the commands that help. It is
 * the one source of these texts for "rollout status", "publish", "wait" and the web page.
 *
 * Invariants
 *   - Each command is complete: a shell on the member runs it as it is. Only without
 *     advice_facts.data, it has the placeholder MOUNT.
 *   - No command promotes a change that may have harmed a host.
 *   - All texts are escaped for a terminal, and have no line end.
 *
 * tests/script/rollout-advice runs the commands. Pure.
 */
#ifndef CLUSTER_COMMAND_FLEET_ROLLOUT_ADVICE_H
#define CLUSTER_COMMAND_FLEET_ROLLOUT_ADVICE_H

#include "cluster/fleet/rollout_overview.h"
#include "cluster/fleet/roster_view.h"

#define ADVICE_NOTES_MAX 6
#define ADVICE_HOSTS_MAX 5 /* at most this many hosts get a command of their own in a note */
#define ADVICE_REMEDIES_MAX (ADVICE_HOSTS_MAX + 2)

enum advice_level {
    ADVICE_ROUTINE,  /* any rollout may pass through this situation */
    ADVICE_NOTABLE,  /* the situation ends by itself, but the user may not expect it */
    ADVICE_BLOCKING, /* changes wait for an operator */
    ADVICE_URGENT,   /* hosts are broken */
};

struct advice_remedy {
    const char *purpose; /* such as "to take the change back" */
    const char *command;
};

struct advice_note {
    const char *code; /* for programs; concordfs-rollout(8) lists them */
    enum advice_level level;
    const char *reason;
    struct advice_remedy remedies[ADVICE_REMEDIES_MAX]; /* alternatives */
    size_t remedy_count;
};

/* Zeroed memory has no notes. */
struct rollout_advice {
    struct advice_note notes[ADVICE_NOTES_MAX];
    size_t count;
    struct arena arena;
};

struct advice_facts {
    const struct rollout_view *view;
    const struct roster_view *hosts; /* NULL: unknown, so no command names a host */
    bool is_overwritten;             /* a change that waits replaces files of the running one */
    /* Failed changes cannot be undone, because the confirmed files are compacted. */
    bool is_undo_impossible;
    const char *path;                  /* of the folder in a mount; NULL: commands name its key */
    const char *data;                  /* for --data; NULL: the user is not on a member */
    const struct rollout_pause *pause; /* one that overlaps the folder, or NULL */
    const char *pause_path;            /* like path, for the paused folder */
};

/* Returns true if the advice for view depends on advice_facts.hosts. */
bool rollout_advice_needs_hosts(const struct rollout_view *view);
/* ret borrows nothing. */
void rollout_advise(const struct advice_facts *facts, struct rollout_advice *ret);
/* Appends whole lines for the notes that have at least this level. */
void rollout_advice_format(const struct rollout_advice *advice, enum advice_level least,
                           struct buf *ret);
/* Afterwards it has no notes. */
void rollout_advice_release(struct rollout_advice *advice);

#endif
