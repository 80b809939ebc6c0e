/* concordfs snapshot: saves, checks and restores backups. */
#include <errno.h>
#include <inttypes.h>
#include <time.h>
#include <unistd.h>

#include "cluster/client/kv_fields.h"
#include "cluster/command/download.h"
#include "cluster/command/flags.h"
#include "cluster/command/terminal.h"
#include "cluster/membership/member_key.h"
#include "cluster/serve/restoring.h"
#include "proto/base/limits.h"
#include "proto/base/wire.h"

static const char help[] =
    "usage: concordfs snapshot save [OPTION..] FILE\n"
    "       concordfs snapshot status FILE\n"
    "       concordfs snapshot restore --data DIR [--name NAME] FILE\n"
    "\n"
    "save writes a backup of a running member: all files and keys with their history, settings "
    "and\n"
    "users, at one revision. status checks a backup. restore makes a new cluster of one member "
    "from\n"
    "it, in a new data folder. FILE \"-\" is standard output or input.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs snapshot save /backup/cfg\n"
    "  concordfs snapshot restore --data /var/lib/restored /backup/cfg\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage.\n";

struct choices {
    struct flags flags;
    const char *name;
    bool omits_history;
};

enum { SAVE, STATUS, RESTORE };
static const char *const actions[] = {[SAVE] = "save", [STATUS] = "status", [RESTORE] = "restore"};

static const struct option_row options[] = {
    {"no-history", 0, NULL, "save only the newest version of each key",
     OPTION_FLAG(struct choices, omits_history), .actions = "save", .has_own_refusal = true},
    {"name", 0, "NAME", "the name of the restored member (default: the host name)",
     OPTION_TEXT(struct choices, name), .actions = "restore", .has_own_refusal = true},
    FLAGS(struct choices, flags),
    {0},
};

static void show_progress(uint64_t size)
{
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "%" PRIu64 " MiB\r", size / MIB);
}

/* Returns true if the server cannot confirm that it has all acknowledged writes. A read that a
 * quorum confirms shows this for etcd and for members of every version. */
static bool may_be_stale(struct remote *remote)
{
    struct buf request = {0}, response = {0};
    struct err err;
    wire_put_bytes(&request, RANGE_KEY, BYTES_LITERAL("health"));
    enum err_code code = remote_ask(remote, "/etcdserverpb.KV/Range", buf_bytes(&request),
                                    REMOTE_NO_FAILOVER, &response, &err);
    buf_release(&request);
    buf_release(&response);
    return code == ERR_NO_LEADER || code == ERR_TIMEOUT;
}

static int save(struct flags *flags, struct command_line *line, bool has_history)
{
    const char *path = line->words[0];
    struct remote *remote = NULL;
    struct err err = {0};
    bool is_output = strcmp(path, "-") == 0;
    if (is_output && isatty(STDOUT_FILENO))
        return cmd_usage("snapshot", "standard output is a terminal; name a file, or use a pipe");
    int status = flags_complete(flags, line);
    if (status != CMD_OK)
        return status;
    enum err_code code = remote_open(&remote, &flags->remote, &err);
    bool is_stale = !code && may_be_stale(remote);
    if (!code)
        code = download_backup(remote, path, has_history, show_progress, &err);
    remote_close(remote);
    if (code)
        return cmd_fail_reading("snapshot", code, &err);
    if (is_stale)
        fputs("concordfs snapshot: warning: no quorum has confirmed that the member is current, so "
              "the backup may be stale; "
              "if other members run, save one from them too\n",
              stderr);
    if (!is_output)
        terminal_print_line(stdout, "Snapshot saved at %s", path);
    return CMD_OK;
}

static void print_summary(const struct archive_summary *summary)
{
    char when[64] = "", digest[2 * ARCHIVE_DIGEST_SIZE + 1];
    time_t seconds = (time_t)(summary->state.time / NS_PER_S);
    struct tm parts;
    if (gmtime_r(&seconds, &parts))
        strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", &parts);
    hex_format(bytes_of(summary->digest, ARCHIVE_DIGEST_SIZE), digest);
    printf("revision: %" PRId64 "\ncompacted: %" PRId64 "\nchanged: %s\nbytes: %" PRIu64
           "\nchecksum: %s\n",
           summary->state.revision, summary->state.floor, when, summary->size, digest);
}

/* Checks the backup at path, and restores it unless data is NULL. */
static int read_backup(const char *path, const char *data, const char *name)
{
    struct archive_summary summary;
    struct err err = {0};
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    if (!file) {
        err_set(&err, ERR_IO, "%s: \"%s\"", strerror(errno), path);
        if (data)
            restoring_note_failure(data);
        return cmd_fail_reading("snapshot", ERR_IO, &err);
    }
    enum err_code code = data ? restoring_run(file, data, name, &summary, &err)
                              : archive_read(file, NULL, &summary, &err);
    fclose(file);
    if (code)
        return cmd_fail_reading(
            "snapshot", err_wrap(&err, code, "%s \"%s\"", data ? "restore" : "check", path), &err);
    if (data) {
        printf("restored revision %" PRId64 " as revision %" PRId64 " of a new cluster\n",
               summary.state.revision, summary.state.revision + RESTORE_REVISION_GAP);
        struct buf word = {0};
        terminal_shell_word(data, &word);
        printf("mount it with: concordfs mount --data%.*s DIR\n", (int)word.size,
               (const char *)word.data);
        buf_release(&word);
    } else {
        print_summary(&summary);
    }
    return CMD_OK;
}

static int run(void *state, struct command_line *line)
{
    struct choices *choices = state;
    struct flags *flags = &choices->flags;
    bool is_save = line->action == SAVE, is_restore = line->action == RESTORE;
    if (line->action < 0)
        return cmd_usage("snapshot", "one of these is missing: save, status, restore");
    if (line->count != 1)
        return cmd_usage("snapshot", "%s needs one FILE", actions[line->action]);
    if (choices->name && !is_restore)
        return cmd_usage("snapshot", "--name is an option of restore");
    if (choices->omits_history && !is_save)
        return cmd_usage("snapshot", "--no-history is an option of save");
    if (is_restore && !flags->remote.data)
        return cmd_usage("snapshot", "restore needs --data with a new folder");
    return cmd_finish("snapshot",
                      is_save ? save(flags, line, !choices->omits_history)
                              : read_backup(line->words[0], is_restore ? flags->remote.data : NULL,
                                            choices->name));
}

COMMAND(snapshot, CMD_GROUP_RECOVERY, "save|status|restore FILE", "save, check or restore a backup",
        help, options, run, CMD_STATE(struct choices), CMD_ACTIONS(actions),
        CMD_OPERANDS("FILE", INT_MAX));
