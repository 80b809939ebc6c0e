/* concordfs lock, elect: one of several at a time.
 *
 * Both stand on a session, and on the server's services for locks and elections, which wait for the
 * turn. Whoever waits or holds has a key below the name, and the lease of the session takes it away
 * on every way out, a kill and a lost host included. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/command/child.h"
#include "cluster/command/session.h"
#include "cluster/command/signals.h"
#include "cluster/command/rpc_command.h"
#include "cluster/host/clock.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/units.h"

#define LOCK_TTL_S 10 /* etcdctl's */
#define ELECT_TTL_S 60
#define TTL_MAX_S (24 * 3600)
#define KILL_AFTER_MS 5000 /* a command that does not end when it has lost its lock */

struct contest {
    struct flags flags;
    const char *name;
    long long ttl_s;
    struct session session;
    struct remote *remote;
    struct remote_stream turn; /* answers when it is ours */
    struct buf answer;
    int number; /* the signal that ended it */
};

static int lost(struct contest *contest)
{
    struct err err;
    return cmd_fail_reading(
        contest->flags.command,
        err_set(&err, ERR_SESSION_LOST,
                "the lease of \"%s\" was lost: no server has renewed it in time", contest->name),
        &err);
}

/* ---- waiting ---- */

static void ask_for_turn(struct contest *contest, const char *path, const char *value)
{
    struct buf request = {0};
    struct err err = {0};
    enum err_code code = remote_stream_open(contest->remote, &contest->turn, path, &err);
    if (code != ERR_OK) {
        contest->turn.has_ended = true;
        contest->turn.code = code;
        contest->turn.err = err;
        return;
    }
    wire_put_some_bytes(&request, 1, bytes_of_text(contest->name));
    wire_put_u64(&request, 2, (uint64_t)contest->session.lease);
    if (value)
        wire_put_some_bytes(&request, 3, bytes_of_text(value));
    remote_stream_send(&contest->turn, buf_bytes(&request), true);
    buf_release(&request);
}

/* The same lease asks again for the same place in the queue, so a broken connection costs
 * nothing. */
static bool may_ask_again(enum err_code code)
{
    return code == ERR_TIMEOUT || code == ERR_NO_LEADER || code == ERR_BUSY;
}

/* Returns CMD_OK with the answer, or with a signal in number. */
static int wait_for_turn(struct contest *contest, const char *path, const char *value)
{
    struct bytes answer;
    ask_for_turn(contest, path, value);
    for (;;) {
        if (!session_turn(&contest->session, contest->turn.has_ended ? 200 : -1))
            return lost(contest);
        contest->number = signals_end();
        if (contest->number)
            return CMD_OK;
        if (remote_stream_take(&contest->turn, &answer)) {
            buf_assign(&contest->answer, answer);
            return CMD_OK;
        }
        if (contest->turn.has_ended && !may_ask_again(contest->turn.code))
            return cmd_fail(contest->flags.command, contest->turn.code, &contest->turn.err);
        if (contest->turn.has_ended)
            ask_for_turn(contest, path, value);
    }
}

/* Prints the key that stands for it, as etcdctl does. */
static int print_key(struct contest *contest, struct bytes key)
{
    struct buf request = {0}, answer = {0};
    struct err err = {0};
    wire_put_bytes(&request, 1, key);
    enum err_code code = remote_ask(contest->remote, "/etcdserverpb.KV/Range", buf_bytes(&request),
                                    REMOTE_REPEATED, &answer, &err);
    struct bytes pair = wire_find_bytes(buf_bytes(&answer), 2);
    if (code == ERR_OK && pair.size)
        answer_print_pair(pair);
    (void)fflush(stdout);
    buf_release(&request);
    buf_release(&answer);
    if (code == ERR_OK && !pair.size)
        return lost(contest);
    return code == ERR_OK ? CMD_OK : cmd_fail(contest->flags.command, code, &err);
}

/* Until somebody ends it, or the lease is lost. */
static int hold(struct contest *contest)
{
    while (!contest->number) {
        if (!session_turn(&contest->session, -1))
            return lost(contest);
        contest->number = signals_end();
    }
    return CMD_OK;
}

/* ---- the command under a lock ---- */

/* Ends it: it must not go on without the lock. */
static void end_child(struct child *child)
{
    int64_t until = clock_monotonic_ns(clock_system()) + KILL_AFTER_MS * NS_PER_MS;
    (void)kill(child->pid, SIGTERM);
    while (!child_has_ended(child) && clock_monotonic_ns(clock_system()) < until)
        signals_wait(100);
    if (child->pid)
        (void)kill(child->pid, SIGKILL);
    child_wait(child);
}

/* Returns its exit status. Signals are passed on, and it decides what they mean. */
static int run_locked(struct contest *contest, char **argv)
{
    struct child child = {0};
    struct bytes key = wire_find_bytes(buf_bytes(&contest->answer), 2),
                 header = wire_find_bytes(buf_bytes(&contest->answer), 1);
    char *environment[] = {mem_xformat("ETCD_LOCK_KEY=%.*s", (int)key.size, (const char *)key.data),
                           mem_xformat("ETCD_LOCK_REV=%" PRIu64, wire_find_u64(header, 3)), NULL};
    struct err err = {0};
    if (!child_start(&child, argv, environment, -1))
        return cmd_fail_reading(
            "lock", err_set(&err, ERR_IO, "there is no process for \"%s\"", argv[0]), &err);
    int status = CMD_OK;
    while (status == CMD_OK && !child_has_ended(&child)) {
        if (!session_turn(&contest->session, -1)) {
            status = lost(contest);
            end_child(&child);
        }
        int number = signals_end();
        if (number && child.pid)
            (void)kill(child.pid, number);
    }
    free(environment[0]);
    free(environment[1]);
    return status == CMD_OK ? child.status : status;
}

/* ---- lock ---- */

static const char lock_help[] =
    "usage: concordfs lock [OPTION..] NAME [-- COMMAND..]\n"
    "\n"
    "Waits until nobody else has the lock NAME, and runs COMMAND under it. Without COMMAND it "
    "prints the key of\n"
    "the lock and holds it until Ctrl-C. The lock is given up on every way out. If no server can "
    "be reached for\n"
    "the time to live, the lock may be somebody else's: then COMMAND is ended.\n"
    "\n"
    "  --ttl N             seconds that others wait when this host is lost; default: "
    "10\n" FLAGS_HELP "\n"
    "COMMAND has the key in ETCD_LOCK_KEY, and in ETCD_LOCK_REV a number that grows with each "
    "holder.\n"
    "\n"
    "Examples:\n"
    "  concordfs lock backup -- tar czf /backup/cfg.tgz ~/cfg\n"
    "\n"
    "Exit status: 0 ended by a signal, 1 failed or lost, 2 usage; with COMMAND that of COMMAND.\n";

enum { OPTION_TTL = 256 };

static const struct option lock_options[] = {
    {"ttl", required_argument, NULL, OPTION_TTL}, FLAGS, {0}};

static int lock_run(struct contest *contest, char **argv)
{
    int status = wait_for_turn(contest, "/v3lockpb.Lock/Lock", NULL);
    if (status != CMD_OK || contest->number)
        return status;
    if (*argv)
        return run_locked(contest, argv);
    status = print_key(contest, wire_find_bytes(buf_bytes(&contest->answer), 2));
    return status == CMD_OK ? hold(contest) : status;
}

/* ---- elect ---- */

static const char elect_help[] = "usage: concordfs elect [OPTION..] NAME VALUE\n"
                                 "       concordfs elect [OPTION..] -l NAME\n"
                                 "\n"
                                 "Stands for election: waits until it leads, prints its key and "
                                 "VALUE, and leads until Ctrl-C. With -l it\n"
                                 "prints the key and the value of each leader.\n"
                                 "\n"
                                 "  -l, --listen        watch the election\n" FLAGS_HELP "\n"
                                 "Examples:\n"
                                 "  concordfs elect scheduler \"$(hostname)\"\n"
                                 "  concordfs elect -l scheduler\n"
                                 "\n"
                                 "Exit status: 0 ended by a signal, 1 failed or lost, 2 usage.\n";

static const struct option elect_options[] = {{"listen", no_argument, NULL, 'l'}, FLAGS, {0}};

static int elect_run(struct contest *contest, char **argv)
{
    int status = wait_for_turn(contest, "/v3electionpb.Election/Campaign", argv[0]);
    if (status != CMD_OK || contest->number)
        return status;
    status =
        print_key(contest, wire_find_bytes(wire_find_bytes(buf_bytes(&contest->answer), 2), 2));
    return status == CMD_OK ? hold(contest) : status;
}

static int listen_run(struct contest *contest)
{
    struct buf request = {0};
    struct bytes answer;
    struct err err = {0};
    struct remote_stream *stream = &contest->turn;
    enum err_code code = ERR_OK;
    wire_put_some_bytes(&request, 1, bytes_of_text(contest->name));
    stream->has_ended = true;
    while (!signals_end() && code == ERR_OK) {
        if (stream->has_ended) {
            code =
                remote_stream_open(contest->remote, stream, "/v3electionpb.Election/Observe", &err);
            if (code == ERR_OK)
                remote_stream_send(stream, buf_bytes(&request), true);
            else if (may_ask_again(code))
                code = ERR_OK, signals_wait(200);
        }
        remote_turn(contest->remote, -1);
        while (remote_stream_take(stream, &answer)) {
            answer_print_pair(wire_find_bytes(answer, 2));
            (void)fflush(stdout);
        }
        if (stream->has_ended && !may_ask_again(stream->code) && stream->code != ERR_OK)
            code = err_set(&err, stream->code, "%s", stream->err.text);
    }
    buf_release(&request);
    return code == ERR_OK ? CMD_OK : cmd_fail_reading("elect", code, &err);
}

/* ---- both ---- */

static int contest_run(struct contest *contest, char **argv,
                       int (*run)(struct contest *contest, char **argv))
{
    struct err err = {0};
    signals_catch();
    enum err_code code = remote_open(&contest->remote, &contest->flags.remote, &err);
    if (code == ERR_OK)
        remote_set_mask(contest->remote, signals_mask());
    if (code == ERR_OK && run)
        code = session_open(&contest->session, contest->remote, contest->ttl_s, &err);
    int status = code != ERR_OK ? cmd_fail(contest->flags.command, code, &err)
                 : run          ? run(contest, argv)
                                : listen_run(contest);
    remote_stream_close(&contest->turn);
    session_close(&contest->session);
    remote_close(contest->remote);
    buf_release(&contest->answer);
    return status;
}

static int take_ttl(struct contest *contest, const char *text)
{
    uint64_t ttl_s;
    if (!units_whole_time(bytes_of_text(text), 1000, &ttl_s) || ttl_s < 1 ||
        ttl_s > (uint64_t)TTL_MAX_S)
        return cmd_usage(
            "lock", "--ttl is a number of seconds from 1 to %d, or a time such as 5m, not \"%s\"%s",
            TTL_MAX_S, text, units_time_hint(bytes_of_text(text)));
    contest->ttl_s = (long long)ttl_s;
    return CMD_OK;
}

int cmd_lock(int argc, char **argv)
{
    struct contest contest = {.ttl_s = LOCK_TTL_S};
    int option, status = CMD_OK;
    flags_init(&contest.flags, "lock");
    optind = 0;
    while (status == CMD_OK && (option = getopt_long(argc, argv, ":h", lock_options, NULL)) != -1) {
        if (option == 'h') {
            fputs(lock_help, stdout);
            return cmd_finish("lock", CMD_OK);
        }
        if (option != OPTION_TTL)
            status = flags_take(&contest.flags, option, argv);
        else
            status = take_ttl(&contest, optarg);
    }
    if (status == CMD_OK && optind == argc)
        status = cmd_usage("lock", "NAME is missing");
    if (status == CMD_OK)
        status = flags_complete(&contest.flags);
    if (status == CMD_OK) {
        contest.name = argv[optind++];
        status = contest_run(&contest, argv + optind, lock_run);
    }
    flags_release(&contest.flags);
    return status;
}

int cmd_elect(int argc, char **argv)
{
    struct contest contest = {.ttl_s = ELECT_TTL_S};
    bool listens = false;
    int option, status = CMD_OK;
    flags_init(&contest.flags, "elect");
    optind = 0;
    while (status == CMD_OK &&
           (option = getopt_long(argc, argv, ":lh", elect_options, NULL)) != -1) {
        if (option == 'h') {
            fputs(elect_help, stdout);
            return cmd_finish("elect", CMD_OK);
        }
        if (option == 'l')
            listens = true;
        else
            status = flags_take(&contest.flags, option, argv);
    }
    if (status == CMD_OK && argc - optind != (listens ? 1 : 2))
        status = cmd_usage("elect", listens ? "NAME alone goes with -l"
                                            : "NAME and VALUE are needed, or -l NAME");
    if (status == CMD_OK)
        status = flags_complete(&contest.flags);
    if (status == CMD_OK) {
        contest.name = argv[optind];
        status = contest_run(&contest, argv + optind + 1, listens ? NULL : elect_run);
    }
    flags_release(&contest.flags);
    return status;
}
