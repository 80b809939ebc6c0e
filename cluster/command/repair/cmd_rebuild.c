/* concordfs rebuild: marks the store of a stopped member for replacement by a copy from the leader. */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/command/options.h"
#include "cluster/command/repair/repair.h"
#include "cluster/command/output/terminal.h"
#include "cluster/membership/mark.h"
#include "mvcc/home/home.h"
#include "wal/recover.h"

static const char help[] =
    "usage: concordfs rebuild [--keep] [--data DIR]\n"
    "\n"
    "Replaces the store of a stopped member: its next start fetches a new store from the leader. The\n"
    "member keeps its log, vote and identity. It can vote at once, and serves requests when the new\n"
    "store is complete. Use this for a member whose store is missing, or that stopped because its store\n"
    "differs from the stores of the other members. The old store stays on the disk until then.\n"
    "\n"
    OPTIONS_HELP
    "\n"
    "It is refused if the log is damaged, or if the cluster has no other member.\n"
    "\n"
    "Examples:\n"
    "  concordfs rebuild --data /var/lib/concordfs && concordfs mount /cfg\n"
    "\n"
    "Exit status: 0 done, 1 failed (for example: it runs), 2 usage, 3 not a data folder of a member.\n";

struct choices {
    const char *data;
    bool keeps;
};

static const struct option_row options[] = {
    {"keep", 0, NULL, "cancel the replacement and use the old store again",
     OPTION_FLAG(struct choices, keeps)},
    OPTION_DATA(struct choices, data, "the member's data folder"),
    {0},
};

/* Checks that the next start can fetch a store. */
static enum err_code check_log(const struct datadir *folder, struct err *err)
{
    struct recover read;
    enum err_code code = recover_read_any(&read, folder->disk, DATADIR_WAL, err);
    if (code != ERR_OK)
        return err_wrap(err, ERR_INVALID, "the store is kept, because the log cannot be read (see \"concordfs rejoin\")");
    const struct wal_recovery log = {.mark = read.replay.mark, .state = read.replay.state,
                                     .entries = read.replay.entries, .entry_count = read.replay.count};
    if (!membership_mark_has_peers(&log, folder->identity.member_id))
        code = err_set(err, ERR_INVALID,
                       "only \"%s\" has this data: there is no other member to fetch it from, so "
                       "the store is kept",
                       folder->identity.name);
    recover_release(&read);
    return code;
}

static enum err_code judge(const struct datadir *folder, enum home_verdict verdict,
                           struct err *err)
{
    struct home *home = NULL;
    enum err_code code = home_leveldb_new(folder->anchor->route, &home, err);
    if (code == ERR_OK)
        code = home_judge(home, verdict, err);
    home_leveldb_free(home);
    return code;
}

static void say_done(const struct datadir *folder, enum home_verdict verdict)
{
    if (verdict == HOME_SOUND)
        terminal_print_line(stdout, "\"%s\" keeps its store", folder->identity.name);
    else
        terminal_print_line(stdout, "the next start of \"%s\" fetches its store from the other members",
               folder->identity.name);
}

static int run(void *state, struct command_line *line)
{
    const struct choices *choices = state;
    enum home_verdict verdict = choices->keeps ? HOME_SOUND : HOME_TO_FETCH;
    struct datadir folder = {.lock_fd = -1};
    struct err err = {0};
    (void)line;
    enum err_code code = repair_open(choices->data, &folder, &err);
    if (code == ERR_OK)
        code = repair_become_owner(&folder, &err);
    if (code == ERR_OK && verdict == HOME_TO_FETCH)
        code = check_log(&folder, &err);
    if (code == ERR_OK)
        code = judge(&folder, verdict, &err);
    if (code == ERR_OK)
        say_done(&folder, verdict);
    datadir_close(&folder);
    return code == ERR_OK ? cmd_finish("rebuild", CMD_OK) : cmd_fail("rebuild", code, &err);
}

COMMAND(rebuild, CMD_GROUP_RECOVERY, "[--keep] [--data DIR]",
        "replace a stopped member's store with the leader's", help, options, run,
        CMD_STATE(struct choices));
