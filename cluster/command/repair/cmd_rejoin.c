/* concordfs rejoin: sets the data of a stopped member aside, and joins as a new one.
 *
 *     1. The new member's IDs and key are stored in DATA/rejoining, and it requests admission.
 *        Until that is granted, the old member can start as before.
 *     2. The request is stored in DATA, so that no start founds a cluster there.
 *     3. The old data is set aside, and the new key takes the place of the old one.
 *     4. A first start repeats the request, and creates the log, the store and the identity.
 *
 * After an interruption or a timeout, the same command continues with the same IDs and key.
 */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/command/daemon/daemon.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/repair/repair.h"
#include "cluster/command/output/terminal.h"
#include "cluster/serve/join_source.h"
#include "cluster/serve/loop_uv.h"
#include "proto/base/mem.h"

#define STAGING "rejoining"

static const char help[] =
    "usage: concordfs rejoin [OPTION..] [FILE | HOST:PORT]\n"
    "\n"
    "Brings the host of a stopped member back as a new member: after a rollback of its disk, a "
    "damaged\n"
    "log, its removal, or \"concordfs recover\" on another host. The old data moves to "
    "DIR/aside-ID and is\n"
    "never deleted. Name, options and unsaved files (\"concordfs conflicts\") stay. The next start "
    "fetches\n"
    "the data of the cluster. Nothing moves until the cluster has admitted the new member.\n"
    "\n"
    "The invitation is read from FILE, or from standard input. HOST:PORT asks that member without "
    "one.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  ssh a concordfs member invite --replace b | concordfs rejoin && concordfs mount /cfg\n"
    "  concordfs rejoin --data /var/lib/concordfs invitation.txt\n"
    "\n"
    "Exit status: 0 done, 1 failed or refused, 2 usage, 3 not a data folder of a member.\n";

struct choices {
    const char *data;
    struct start_options given;
};

static const struct option_row options[] = {
    {"data", 'd', "DIR", "the member's data folder", OPTION_TEXT(struct choices, data)},
    {"name", 0, "NAME", "another name", OPTION_TEXT(struct choices, given.name)},
    {"listen", 0, "H:P", "another address", OPTION_TEXT(struct choices, given.listen)},
    {"advertise", 0, "H:P", "the address that the other members connect to",
     OPTION_TEXT(struct choices, given.advertise)},
    {"learner", 0, NULL, "stay a learner, which does not vote",
     OPTION_FLAG(struct choices, given.learner)},
    {0},
};

static void say(void *context, enum log_level level, const char *line)
{
    (void)context;
    if (level == LOG_LEVEL_WARNING)
        terminal_print_line(stderr, "concordfs rejoin: %s", line);
}

/* Returns true if folder has the request of an earlier call, which is then in start. */
static bool is_joining(const struct datadir *folder, struct start *start)
{
    struct err ignored;
    return folder->disk &&
           start_decide(start, &(struct start_options){0}, folder, &ignored) == ERR_OK &&
           start->kind == START_JOIN;
}

/* Decides how the new member starts, as if the folder had no identity. It keeps the old name,
 * unless the options or the invitation give one. */
static enum err_code plan(const struct datadir *folder, struct start_options given,
                          struct start *ret, struct err *err)
{
    struct datadir as_new = *folder;
    struct ticket ticket;
    as_new.has_identity = false;
    if (!given.name &&
        !(ticket_parse(bytes_of_text(given.join), &ticket, NULL) == ERR_OK && ticket.name[0]))
        given.name = folder->identity.name;
    enum err_code code = start_decide(ret, &given, &as_new, err);
    start_leave(ret, &folder->identity);
    return code;
}

/* Removes only the files that step 1 creates. If some remain, the next call reuses them. */
static void remove_staging(const struct datadir *folder)
{
    static const char *const names[] = {STAGING "/joining", STAGING "/key", STAGING "/options",
                                        STAGING};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        char *path = datadir_route(folder, names[i]);
        (void)remove(path);
        free(path);
    }
}

/* Takes the IDs of an earlier request, which may have been granted, or else generates new ones.
 * Returns true in the first case. */
static bool choose_ids(const struct datadir *staging, struct start *start)
{
    struct start *earlier = mem_xzalloc(sizeof *earlier);
    struct rand rand;
    bool is_resumed = is_joining(staging, earlier);
    start->joining.id = earlier->joining.id;
    start->joining.generation = earlier->joining.generation;
    free(earlier);
    rand_init(&rand, rand_system_seed());
    start_draw(start, &rand);
    return is_resumed;
}

static enum err_code request_admission(const struct datadir *folder, struct start *start,
                                       bool *ret_is_resumed, struct err *err)
{
    struct datadir staging = {.path = datadir_path(folder, STAGING), .lock_fd = -1};
    char *route = datadir_route(folder, STAGING);
    enum err_code code = disk_make_folder(folder->disk, STAGING, err);
    if (!code)
        code = disk_sync_folder(folder->disk, "", err);
    if (!code)
        code = disk_posix_new(route, &staging.disk, err);
    *ret_is_resumed = choose_ids(&staging, start);
    if (!code)
        code = start_keep(start, &staging, err);
    if (!code)
        code = repair_request_admission(&staging, say, err);
    datadir_close(&staging);
    free(route);
    /* Keep the IDs and the key if the cluster may know them: after a success, after a timeout, or
     * from an earlier call, unless it has now refused them. */
    bool may_be_admitted = !code || code == ERR_TIMEOUT || (*ret_is_resumed && code != ERR_DENIED);
    if (!may_be_admitted)
        remove_staging(folder);
    return code;
}

/* Sets the old data aside if the cluster admits the new member. */
static enum err_code leave(struct datadir *folder, const struct start_options *given,
                           struct start *start, struct err *err)
{
    char *aside = NULL;
    bool is_resumed = false;
    enum err_code code = plan(folder, *given, start, err);
    if (code)
        return code;
    code = request_admission(folder, start, &is_resumed, err);
    /* The member of the earlier request may have been removed. The refusal has deleted its IDs, so
     * the second request has new ones. */
    if (code == ERR_DENIED && is_resumed)
        code = request_admission(folder, start, &is_resumed, err);
    if (code)
        return err_wrap(err, code, "the data stays in place");
    start->has_open_guess = false; /* the cluster has that address now */
    code = start_keep(start, folder, err);
    if (!code)
        code = datadir_set_aside(folder, &aside, err);
    if (!code)
        terminal_print_line(stdout, "the old data is in \"%s\"", aside);
    fflush(stdout);
    free(aside);
    return code;
}

static enum err_code install_key(const struct datadir *folder, struct err *err)
{
    CHECK(!folder->has_identity);
    enum err_code code = disk_rename(folder->disk, STAGING "/key", "key", err);
    if (!code || code == ERR_NOT_FOUND) /* an earlier call has moved it */
        code = disk_sync_folder(folder->disk, "", err);
    if (!code)
        remove_staging(folder);
    return code;
}

static enum err_code join(const char *path, const struct start_options *given, struct err *err)
{
    struct member *member;
    enum err_code code = member_open(
        &member, &(struct member_options){.data_path = path, .start = *given, .log = say}, err);
    if (code)
        return code;
    member_stop_now(member);
    return member_close(member, err);
}

static enum err_code rejoin(const char *data, struct start_options *given, struct err *err)
{
    struct datadir folder;
    struct start *start = mem_xzalloc(sizeof *start);
    enum err_code code = repair_open(data, &folder, err);
    if (!code || (code == ERR_NOT_FOUND && is_joining(&folder, start)))
        code = join_source_read(given, BYTES_EMPTY, err);
    if (!code)
        code = repair_become_owner(&folder, err);
    if (!code && folder.has_identity)
        code = leave(&folder, given, start, err);
    if (!code)
        code = install_key(&folder, err);
    struct anchor *anchor = datadir_unlock(&folder);
    if (!code)
        code = join(anchor->route, given, err);
    if (!code)
        printf("this host is a new member: start it as usual\n");
    anchor_close(anchor);
    free(start);
    return code;
}

static int rejoin_main(void *state, struct command_line *line)
{
    struct choices *choices = state;
    struct err err = {0};
    if (!line->count && flags_has_terminal())
        return cmd_usage("rejoin", "an invitation is needed: pipe \"ssh MEMBER concordfs member "
                                   "invite\" into this command");
    choices->given.join = line->count ? line->words[0] : "-";
    enum err_code code = rejoin(choices->data, &choices->given, &err);
    return code ? cmd_fail("rejoin", code, &err) : cmd_finish("rejoin", CMD_OK);
}

COMMAND(rejoin, CMD_GROUP_RECOVERY, "[--data DIR] [FILE]",
        "set a member's data aside, and join as a new member", help, options, rejoin_main,
        CMD_STATE(struct choices), CMD_OPERANDS("FILE", 1));
