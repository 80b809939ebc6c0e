/* concordfs recover: makes a stopped member a cluster of one. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/command/arguments/flags.h"
#include "cluster/command/repair/repair.h"
#include "cluster/command/output/terminal.h"
#include "cluster/start/recovery.h"
#include "mvcc/home/restore.h"
#include "proto/base/mem.h"
#include "proto/level.h"
#include "proto/status.h"

static const char help[] =
    "usage: concordfs recover [--yes] [--data DIR]\n"
    "\n"
    "Makes a stopped member a new cluster of one, when the majority of its cluster is lost for "
    "good. It\n"
    "shows what the member holds, and asks first. Changes that had not reached this member are "
    "lost. "
    "Old\n"
    "members are told to stop when they appear; \"concordfs rejoin\" brings their hosts back.\n"
    "\n"
    "If several members are left, stop them all. Recover the one whose last entry has the highest "
    "term,\n"
    "and among those the highest index.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs recover --data /var/lib/concordfs && concordfs mount /cfg\n"
    "\n"
    "Exit status: 0 done, 1 failed or refused, 2 usage, 3 not a data folder of a member.\n";

struct choices {
    const char *data;
    bool is_sure;
};

static const struct option_row options[] = {
    {"yes", 'y', NULL, "do not ask", OPTION_FLAG(struct choices, is_sure)},
    {"data", 'd', "DIR", "the member's data folder", OPTION_TEXT(struct choices, data)},
    {0},
};

static void show(const struct former *former, const struct recovery_summary *summary)
{
    struct buf when = {0};
    status_format_time(&when, summary->time);
    printf("cluster: %016" PRIx64 "\nrevision: %" PRId64 "\nlater entries: %" PRIu64
           ", which are kept\n",
           former->cluster_ids[0], summary->revision, summary->undecided);
    printf("last entry: term %" PRIu64 ", index %" PRIu64 ", %.*s\n", summary->term, summary->index,
           (int)when.size, (const char *)when.data);
    for (size_t i = 0; i < former->count; i++)
        terminal_print_line(stdout, "member: %s %s%s", former->members[i].name,
                            former->members[i].address,
                            former->members[i].id == former->self ? " (this one)" : "");
    if (summary->is_retired)
        printf("warning: this folder was told to stop; another one has later data\n");
    fflush(stdout);
    buf_release(&when);
}

/* Fails if another member of the old cluster responds. Each name from repair_probe begins with ",
 * ", which is skipped for the first. */
static enum err_code check_silence(const struct opening *opening, struct err *err)
{
    struct buf names = {0};
    enum err_code code = opening->former.count ? repair_probe(opening, &names, err) : ERR_OK;
    if (!code && names.size)
        code = err_set(err, ERR_INVALID,
                       "nothing was changed, because members still answer. Start this one if that "
                       "makes a majority; otherwise stop them: %.*s",
                       (int)names.size - 2, (const char *)names.data + 2);
    buf_release(&names);
    return code;
}

static enum err_code ask(const char *name, struct err *err)
{
    fputs("Make \"", stderr);
    terminal_write(stderr, bytes_of_text(name), TERMINAL_NAME);
    fputs("\" a cluster of one? The other members can never serve again.", stderr);
    return flags_ask_yes(err);
}

static enum err_code decide(struct opening *opening, struct home *home, bool is_sure,
                            struct err *err)
{
    struct recovery_summary summary;
    enum err_code code = recovery_look(opening, home, &summary, err);
    if (code || summary.is_resumed)
        return code;
    show(&opening->former, &summary);
    /* A folder that was set aside has no address. Its cluster may still run, and must not be
     * contacted, so its members are forgotten. */
    if (!opening->start.listen[0])
        opening->former.count = 0;
    code = check_silence(opening, err);
    if (code || is_sure)
        return code;
    code = ask(opening->start.name, err);
    return code ? code : check_silence(opening, err); /* the answer may have taken hours */
}

static enum err_code recover(struct datadir *folder, bool is_sure, struct err *err)
{
    struct opening *opening = mem_xzalloc(sizeof *opening);
    struct home *home = NULL;
    enum err_code code = home_leveldb_new(folder->anchor->route, &home, err);
    if (!code)
        code = opening_begin(opening,
                             &(struct opening_options){.folder = folder,
                                                       .clock = clock_system(),
                                                       .seed = rand_system_seed(),
                                                       .level = LEVEL_KNOWN},
                             err);
    if (!code)
        code = decide(opening, home, is_sure, err);
    if (!code)
        code = recovery_run(opening, home, err);
    if (!code) {
        terminal_print_line(stdout,
                            "\"%s\" is the only member of the new cluster %016" PRIx64
                            "; revisions go on %d higher",
                            folder->identity.name, folder->identity.cluster_id,
                            RESTORE_REVISION_GAP);
        if (opening->start.listen[0])
            terminal_print_line(stdout,
                                "start it as usual; then on each old host: ssh %s concordfs "
                                "member invite | concordfs rejoin",
                                folder->identity.name);
        else
            terminal_print_line(stdout, "start it as usual");
    }
    home_leveldb_free(home);
    free(opening);
    return code;
}

static int recover_main(void *state, struct command_line *line)
{
    const struct choices *choices = state;
    struct datadir folder;
    struct err err = {0};
    (void)line;
    enum err_code code = repair_open(choices->data, &folder, &err);
    if (!code)
        code = repair_become_owner(&folder, &err);
    if (!code)
        code = recover(&folder, choices->is_sure, &err);
    datadir_close(&folder);
    return code ? cmd_fail("recover", code, &err) : cmd_finish("recover", CMD_OK);
}

COMMAND(recover, CMD_GROUP_RECOVERY, "[--yes] [--data DIR]",
        "continue with one member when the majority is lost", help, options, recover_main,
        CMD_STATE(struct choices));
