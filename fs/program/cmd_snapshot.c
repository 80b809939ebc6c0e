/* concordfs snapshot: saves, checks, mounts and restores backups. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>

#include "cluster/command/backup/backup_save.h"
#include "cluster/command/output/pack.h"
#include "cluster/command/output/progress.h"
#include "cluster/command/output/terminal.h"
#include "cluster/membership/member_key.h"
#include "cluster/serve/restoring.h"
#include "fs/program/backup_mount.h"
#include "proto/base/limits.h"
#include "proto/base/readable.h"

#define KEEP_MAX 1000000
/* Hosts count each RESTORE_REVISION_GAP as a restore (cluster/fleet/cluster_choice.h). So a gap is
 * a multiple of it, and each costs a new host one more round of its addresses. */
#define GAP_MAX (10LL * RESTORE_REVISION_GAP)

static const char help[] =
    "usage: concordfs snapshot save [OPTION..] FILE\n"
    "       concordfs snapshot save --keep N [OPTION..] FOLDER\n"
    "       concordfs snapshot status [--json] FILE\n"
    "       concordfs snapshot mount [-f] [--salvage] [-o OPTION,...] FILE DIR\n"
    "       concordfs snapshot restore --data DIR [--name NAME] [--bump-revision N] FILE\n"
    "\n"
    "save writes a backup of a running member: all files and keys with their history, settings "
    "and\n"
    "users, at one revision. status checks a backup, and mount shows it read-only. restore makes "
    "a\n"
    "new cluster of one member from it, in a new data folder. FILE \"-\" is standard output or "
    "input.\n"
    "\n"
    "A restore skips a billion revisions, so that etcd clients read their keys again. If the\n"
    "cluster was restored or recovered since the backup, they have seen those numbers. Then give\n"
    "--bump-revision 2000000000, and a billion more for each further attempt.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs snapshot save /backup/cfg\n"
    "  concordfs snapshot save --keep 7 /backup/daily\n"
    "  concordfs snapshot mount /backup/cfg /mnt/old\n"
    "  concordfs snapshot restore --data /var/lib/restored /backup/cfg\n"
    "\n"
    "Exit status: 0 done, 1 failed or saved without a quorum, 2 usage.\n";

struct choices {
    struct flags flags;
    struct backup_mount_arguments mount;
    const char *name;
    long long keep, gap; /* 0: not given */
    bool omits_history, is_json;
};

enum { SAVE, STATUS, RESTORE, MOUNT };
static const char *const actions[] = {
    [SAVE] = "save", [STATUS] = "status", [RESTORE] = "restore", [MOUNT] = "mount"};

static int take_gap(const struct option_use *use)
{
    long long *gap = use->field, next = RESTORE_REVISION_GAP;
    bool is_number = cmd_parse_number(use->value, 1, LLONG_MAX, gap) == ERR_OK;
    while (is_number && next < *gap && next < GAP_MAX)
        next += RESTORE_REVISION_GAP;
    if (is_number && next == *gap)
        return CMD_OK;
    return cmd_usage(use->command, "%s is not 1 to %lld whole billions: \"%s\"; the %s is %lld",
                     use->name, GAP_MAX / RESTORE_REVISION_GAP, use->value,
                     is_number && *gap > GAP_MAX ? "largest valid value" : "next valid value",
                     next);
}

static const struct option_row options[] = {
    {"no-history", 0, NULL, "save only the newest version of each key",
     OPTION_FLAG(struct choices, omits_history), .actions = "save", .has_own_refusal = true},
    {"keep", 0, "N", "save into FOLDER, verify, and remove all but the N newest backups",
     OPTION_NUMBER(struct choices, keep, 1, KEEP_MAX), .actions = "save", .since = 4},
    {OPTION_JSON(struct choices, is_json), .actions = "status"},
    {"foreground", 'f', NULL, "mount: stay in the foreground",
     OPTION_FLAG(struct choices, mount.foreground), .actions = "mount", .since = 4,
     .is_letter_new = true},
    {"salvage", 0, NULL, "mount: accept a damaged backup, and name the files that may be wrong",
     OPTION_FLAG(struct choices, mount.salvages), .actions = "mount", .since = 5},
    {"options", 'o', "OPTION,...",
     "mount: prefix=KEY/ allow_other chown=USER:GROUP uid=N gid=N fmask=022 dmask=022 noexec",
     OPTION_TEXT(struct choices, mount.options), .actions = "mount", .is_once = true, .since = 4,
     .is_letter_new = true},
    {"name", 0, "NAME", "the name of the restored member (default: the host name)",
     OPTION_TEXT(struct choices, name), .actions = "restore", .has_own_refusal = true},
    {"bump-revision", 0, "N",
     "restore: skip N revisions, 1 to 10 whole billions (default: 1000000000)",
     OPTION_CALL(struct choices, gap, take_gap), .actions = "restore", .since = 9},
    FLAGS(struct choices, flags),
    {0},
};

static void print_summary(const struct archive_summary *summary, bool is_json)
{
    char digest[2 * ARCHIVE_DIGEST_SIZE + 1];
    struct readable when = readable_utc(summary->state.time / NS_PER_S);
    hex_format(bytes_of(summary->digest, ARCHIVE_DIGEST_SIZE), digest);
    if (is_json)
        pack_print(pack("{sI sI ss so ss so so}", "revision", (long long)summary->state.revision,
                        "compacted", (long long)summary->state.floor, "changed", when.text, "bytes",
                        pack_unsigned(summary->size), "checksum", digest, "files",
                        pack_unsigned(summary->counts.files), "keys",
                        pack_unsigned(summary->counts.keys)),
                   PACK_LINE);
    else
        printf("revision: %" PRId64 "\ncompacted: %" PRId64 "\nchanged: %s\nbytes: %" PRIu64
               "\nchecksum: %s\n",
               summary->state.revision, summary->state.floor, when.text, summary->size, digest);
}

/* The note goes to standard error, because scripts read the other lines. */
static void print_restored(kv_rev source, kv_rev gap, const char *data)
{
    struct buf word = {0};
    terminal_shell_word(data, &word);
    printf("restored revision %" PRId64 " as revision %" PRId64 " of a new cluster\n", source,
           source + gap);
    printf("mount it with: concordfs mount --data%.*s DIR\n", (int)word.size,
           (const char *)word.data);
    buf_release(&word);
    fflush(stdout);
    if (gap == RESTORE_REVISION_GAP)
        fprintf(
            stderr,
            "note: if this is not the first restore or recovery since the backup, restore again "
            "with --bump-revision %" PRId64 " or more, or etcd clients keep old data\n",
            2 * gap);
}

/* Checks the backup at path, and restores it unless data is NULL. */
static int read_backup(const char *path, const char *data, const struct choices *choices)
{
    struct archive_summary summary;
    struct err err = {0};
    kv_rev gap = choices->gap ? choices->gap : RESTORE_REVISION_GAP;
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    if (!file) {
        err_set(&err, ERR_IO, "%s: \"%s\"", strerror(errno), path);
        if (data)
            restoring_note_failure(data);
        return cmd_fail_reading("snapshot", ERR_IO, &err);
    }
    file = progress_wrap_input(file, data ? "restoring the backup" : "checking the backup");
    enum err_code code = data ? restoring_run(file, data, choices->name, gap, &summary, &err)
                              : archive_read(file, NULL, &summary, &err);
    fclose(file);
    if (code == ERR_CORRUPT)
        backup_mount_suggest_salvage(code, &err);
    if (code)
        return cmd_fail_reading(
            "snapshot", err_wrap(&err, code, "%s \"%s\"", data ? "restore" : "check", path), &err);
    if (data)
        print_restored(summary.state.revision, gap, data);
    else
        print_summary(&summary, choices->is_json);
    return CMD_OK;
}

static int mount_backup(struct choices *choices, const struct command_line *line)
{
    if (choices->flags.remote.data || choices->flags.remote.endpoints)
        return cmd_usage("snapshot", "mount uses no member, so it takes no --data or --endpoints");
    choices->mount.file = line->words[0];
    choices->mount.directory = line->words[1];
    return backup_mount_start(&choices->mount);
}

static int run(void *state, struct command_line *line)
{
    struct choices *choices = state;
    struct flags *flags = &choices->flags;
    bool is_save = line->action == SAVE, is_restore = line->action == RESTORE;
    if (line->action < 0)
        return cmd_usage("snapshot",
                         "an action is missing; use one of save, status, mount, restore");
    if (line->action == MOUNT && line->count != 2)
        return cmd_usage("snapshot", "mount needs FILE and DIR");
    if (line->action != MOUNT && line->count != 1)
        return cmd_usage("snapshot", "%s needs one %s", actions[line->action],
                         choices->keep ? "FOLDER" : "FILE");
    if (choices->name && !is_restore)
        return cmd_usage("snapshot", "--name is an option of restore");
    if (choices->omits_history && !is_save)
        return cmd_usage("snapshot", "--no-history is an option of save");
    if (is_restore && !flags->remote.data)
        return cmd_usage("snapshot", "restore needs --data with a new folder");
    if (line->action == MOUNT)
        return mount_backup(choices, line);
    const struct backup_save save = {line->words[0], !choices->omits_history,
                                     (uint64_t)choices->keep};
    return cmd_finish(
        "snapshot",
        is_save ? backup_save_run(&save, flags, line)
                : read_backup(line->words[0], is_restore ? flags->remote.data : NULL, choices));
}

COMMAND(snapshot, CMD_GROUP_RECOVERY, "save|status|mount|restore",
        "save, check, mount or restore a backup", help, options, run, CMD_STATE(struct choices),
        CMD_ACTIONS(actions), CMD_OPERANDS("FILE", INT_MAX), .always_logs_in = true);
