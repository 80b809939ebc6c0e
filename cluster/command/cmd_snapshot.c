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
    "\n"
    "  --no-history        save only the newest version of each key\n"
    "  --name NAME         the name of the restored member (default: the host name)\n" FLAGS_HELP
    "\n"
    "Examples:\n"
    "  concordfs snapshot save /backup/cfg\n"
    "  concordfs snapshot restore --data /var/lib/restored /backup/cfg\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage.\n";

enum { OPTION_NAME = 256, OPTION_NO_HISTORY };

static const struct option options[] = {{"name", required_argument, NULL, OPTION_NAME},
                                        {"no-history", no_argument, NULL, OPTION_NO_HISTORY},
                                        FLAGS,
                                        {0}};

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

static int save(struct flags *flags, const char *path, bool has_history)
{
    struct remote *remote = NULL;
    struct err err = {0};
    bool is_output = strcmp(path, "-") == 0;
    if (is_output && isatty(STDOUT_FILENO))
        return cmd_usage("snapshot", "standard output is a terminal; name a file, or use a pipe");
    int status = flags_complete(flags);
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

static int run(struct flags *flags, const char *name, bool has_history, int count, char **words)
{
    if (count == 0)
        return cmd_usage("snapshot", "one of these is missing: save, status, restore");
    bool is_save = strcmp(words[0], "save") == 0, is_restore = strcmp(words[0], "restore") == 0;
    if (!is_save && !is_restore && strcmp(words[0], "status") != 0)
        return cmd_usage("snapshot", "unknown action: \"%s\"", words[0]);
    if (count != 2)
        return cmd_usage("snapshot", "%s needs one FILE", words[0]);
    if (name && !is_restore)
        return cmd_usage("snapshot", "--name is an option of restore");
    if (!has_history && !is_save)
        return cmd_usage("snapshot", "--no-history is an option of save");
    if (is_restore && !flags->remote.data)
        return cmd_usage("snapshot", "restore needs --data with a new folder");
    return is_save ? save(flags, words[1], has_history)
                   : read_backup(words[1], is_restore ? flags->remote.data : NULL, name);
}

int cmd_snapshot(int argc, char **argv)
{
    struct flags flags;
    const char *name = NULL;
    bool has_history = true;
    int option = 0, status = CMD_OK;
    flags_init(&flags, "snapshot");
    optind = 0;
    while (status == CMD_OK && (option = getopt_long(argc, argv, ":h", options, NULL)) != -1 &&
           option != 'h') {
        if (option == OPTION_NAME)
            name = optarg;
        else if (option == OPTION_NO_HISTORY)
            has_history = false;
        else
            status = flags_take(&flags, option, argv);
    }
    if (option == 'h')
        fputs(help, stdout);
    else if (status == CMD_OK)
        status = run(&flags, name, has_history, argc - optind, argv + optind);
    flags_release(&flags);
    return cmd_finish("snapshot", status);
}
