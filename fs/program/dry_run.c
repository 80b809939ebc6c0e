#include "fs/program/dry_run.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cluster/command/history/describe.h"
#include "cluster/command/history/hunks.h"
#include "cluster/command/history/patch.h"
#include "cluster/command/output/terminal.h"
#include "cluster/mirror/member_feeder.h"
#include "cluster/platform/client_folder.h"
#include "cluster/platform/founding.h"
#include "cluster/platform/path.h"
#include "fs/program/sync_client.h"
#include "fs/sync/engine.h"
#include "fs/sync/forecast.h"
#include "fs/sync/work_folder.h"
#include "proto/base/file_io.h"
#include "proto/base/mem.h"

/* ---- the text of a forecast ---- */

/* The output of "sync --dry-run". A path gets one line, which its diff follows:
 *
 *     replaced nginx.conf<TAB>file 600 root:root -> file 600 www:www; no diff: private
 *
 * Such lines begin with a letter, and those of a diff never do. They are always escaped, so they
 * stay one line with one tab. Contents are not escaped. One thread at a time.
 */

static bool has_same_attributes(const struct forecast_change *change)
{
    return change->before.kind == change->after.kind && change->before.mode == change->after.mode &&
           file_owner_equal(change->before.owner, change->after.owner);
}

static const char *choose_word(const struct forecast_change *change)
{
    if (change->refusal)
        return "rejected";
    if (change->before.kind == TARGET_ABSENT)
        return "created";
    if (change->after.kind == TARGET_ABSENT)
        return "removed";
    if (!change->has_same_content || has_same_attributes(change))
        return "replaced";
    return file_owner_equal(change->before.owner, change->after.owner) ? "mode" : "owner";
}

static void append_escaped(const char *text, struct buf *ret)
{
    terminal_escape(bytes_of_text(text), TERMINAL_NAME, ret);
}

static void append_side(const struct forecast_side *side, struct buf *ret)
{
    const char *kind = side->kind == TARGET_FOLDER ? "folder"
                       : side->kind == TARGET_LINK ? "link"
                                                   : "file";
    buf_append_format(ret, "%s %03o ", kind, (unsigned)side->mode);
    append_escaped(describe_account(side->owner.uid, false), ret);
    buf_append_u8(ret, ':');
    append_escaped(describe_account(side->owner.gid, true), ret);
}

static void append_sides(const struct forecast_change *change, struct buf *ret)
{
    bool shows_before = change->before.kind != TARGET_ABSENT && !has_same_attributes(change);
    bool shows_after = change->after.kind != TARGET_ABSENT;
    if (shows_before)
        append_side(&change->before, ret);
    if (shows_before && shows_after)
        buf_append_format(ret, " -> ");
    if (shows_after)
        append_side(&change->after, ret);
}

static void append_header(const char *sign, const char *top, const struct forecast_side *side,
                          const char *path, struct buf *ret)
{
    bool exists = side->kind == TARGET_REGULAR || side->kind == TARGET_LINK;
    buf_append_format(ret, "%s %s", sign, exists ? top : "/dev/null");
    if (exists)
        append_escaped(path, ret);
    buf_append_u8(ret, '\n');
}

static void forecast_text_append(const struct forecast_change *change, struct buf *ret)
{
    struct bytes before = change->before.content, after = change->after.content;
    const char *hidden = change->hidden;
    struct buf hunks = {0};
    if (hunks_is_binary(before) || hunks_is_binary(after))
        hidden = "binary";
    else
        hunks_append(before, after, &hunks);

    buf_append_format(ret, "%-9s", choose_word(change));
    append_escaped(change->path, ret);
    buf_append_u8(ret, '\t');
    if (change->refusal)
        append_escaped(change->refusal, ret);
    else
        append_sides(change, ret);
    if (hidden)
        buf_append_format(ret, "; no diff: %s", hidden);
    buf_append_u8(ret, '\n');
    if (!hidden && hunks.size) {
        append_header("---", "a/", &change->before, change->path, ret);
        append_header("+++", "b/", &change->after, change->path, ret);
        buf_append(ret, buf_bytes(&hunks));
    }
    buf_release(&hunks);
}

/* ---- the dry run ---- */

struct dry_run {
    char *folder;  /* the temporary data folder */
    FILE *listing; /* has no name, so it outlasts that folder */
    int error;     /* of writing it */
    size_t changes, refusals;
    bool is_noexec; /* the filesystem of folder */
    struct sync_preview preview;
};

/* ---- the real data folder ---- */

enum err_code dry_run_check(const struct mount_arguments *arguments,
                            const struct sync_target *target, struct err *err)
{
    const char *path = target->data_path;
    enum err_code code = datadir_is_of_client(path) ? ERR_OK : founding_check_disk(path, err);
    if (!code)
        code = client_folder_check(
            path, arguments->options.endpoints ? CLIENT_OF_ETCD : CLIENT_OF_CLUSTER,
            target->directory, err);
    if (code ||
        !(member_feeder_is_enrolled(path) || engine_has_installed(path) || datadir_is_locked(path)))
        return code;
    return err_set(
        err, ERR_EXISTS,
        "--dry-run previews only a first sync, and this host is already enrolled with "
        "the data folder \"%s\". To preview a further PATH, give only that PATH, a new folder with "
        "--data, and --join or --endpoints. To preview a change of the files, use "
        "\"concordfs publish --dry-run\"",
        path);
}

/* ---- the temporary one ---- */

static enum err_code create_folder(struct dry_run *self, const struct sync_target *target,
                                   struct err *err)
{
    const char *named = getenv("TMPDIR"), *parent = named && named[0] ? named : "/tmp";
    /* With the root as DIR, there is no other place. */
    if ((target->directory[1] && path_is_within(parent, target->directory)) ||
        path_is_within(parent, target->data_path))
        return err_set(err, ERR_INVALID,
                       "a dry run must not write in \"%s\": set TMPDIR to a folder outside DIR and "
                       "the data folder",
                       parent);
    char *absolute = path_absolute(parent);
    char *folder = mem_xformat("%s/concordfs-dry-run-XXXXXX", absolute);
    free(absolute);
    int fd = -1;
    if (mkdtemp(folder)) {
        struct statvfs filesystem;
        self->folder = mem_xstrdup(folder);
        self->is_noexec = statvfs(folder, &filesystem) == 0 && (filesystem.f_flag & ST_NOEXEC);
        char *name = mem_xformat("%s/listing", folder);
        fd = open(name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
        if (fd >= 0 && unlink(name) == 0)
            self->listing = fdopen(fd, "r");
        free(name);
    }
    int error = errno;
    free(folder);
    if (self->listing)
        return ERR_OK;
    if (fd >= 0)
        close(fd);
    return err_set_errno(err, error, "cannot create a temporary folder in \"%s\" (TMPDIR)", parent);
}

static void remove_folder(struct dry_run *self)
{
    struct err err;
    if (self->folder && work_folder_remove(self->folder, &err) != ERR_OK)
        cmd_warn("sync", "%s", err.text);
    free(self->folder);
}

/* ---- the listing ---- */

static void add_change(struct dry_run *self, const struct forecast_change *change)
{
    struct buf text = {0};
    forecast_text_append(change, &text);
    if (!self->error)
        self->error = file_io_write_all(fileno(self->listing), buf_bytes(&text));
    buf_release(&text);
    ++*(change->refusal ? &self->refusals : &self->changes);
}

static bool visit(void *context, const struct forecast_change *change)
{
    struct dry_run *self = context;
    add_change(self, change);
    return !self->error && !self->preview.is_stopping;
}

/* A rejection that no path explains concerns the whole directory. */
static void add_rejection(struct dry_run *self, const struct hook_status *verdict)
{
    struct buf text = {0};
    if (verdict->outcome != HOOK_FAILED || self->refusals)
        return;
    if (verdict->command == HOOK_VET)
        buf_append_format(&text, "%s", verdict->message);
    else
        hook_failure_format(verdict, &text);
    buf_append_u8(&text, '\0');
    add_change(self, &(struct forecast_change){.path = ".", .refusal = (const char *)text.data});
    buf_release(&text);
}

/* Returns 0 or an errno. */
static int print_listing(FILE *listing)
{
    char *line = NULL;
    size_t capacity = 0;
    if (fseek(listing, 0, SEEK_SET) != 0)
        return errno;
    for (ssize_t size; !ferror(stdout) && (size = getline(&line, &capacity, listing)) > 0;)
        terminal_write(stdout, bytes_of(line, (size_t)size), TERMINAL_TEXT);
    int error = fflush(stdout) != 0 || ferror(stdout) || ferror(listing) ? errno : 0;
    free(line);
    return error;
}

static int conclude(struct dry_run *self, const struct hook_status *verdict)
{
    struct err err;
    add_rejection(self, verdict);
    if (self->error)
        err_set_errno(&err, self->error, "cannot store the result in TMPDIR");
    else if ((self->error = print_listing(self->listing)) != 0)
        err_set_errno(&err, self->error, "cannot print the result");
    if (self->error)
        return cmd_fail("sync", ERR_IO, &err);
    if (self->is_noexec && verdict->outcome == HOOK_FAILED && verdict->command != HOOK_VET)
        fputs("concordfs sync: warning: a dry run keeps the files in TMPDIR (by default /tmp), "
              "which is mounted with noexec. If the command runs a published script, set TMPDIR to "
              "a folder without that option, and try again\n",
              stderr);
    if (self->refusals)
        fprintf(stderr,
                "concordfs sync: dry run: a first sync would reject revision %" PRId64
                ", and change nothing\n",
                verdict->first);
    else
        fprintf(stderr,
                "concordfs sync: dry run: a first sync of revision %" PRId64
                " would change %zu path%s\n",
                verdict->first, self->changes, self->changes == 1 ? "" : "s");
    return self->refusals ? CMD_FAILED : CMD_OK;
}

/* ---- the run ---- */

/* The client's loop reads these signals, also those that came before it. */
static void hold_signals(sigset_t *ret_before)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &set, ret_before);
}

/* Nothing is left to clean up, so a signal or a closed pipe may end the command. */
static void release_signals(const sigset_t *before)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGPIPE};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        signal(numbers[i], SIG_DFL);
    pthread_sigmask(SIG_SETMASK, before, NULL);
}

int dry_run_start(struct mount_arguments *arguments, struct sync_target *target,
                  struct bytes invitation)
{
    struct dry_run self = {.preview.visitor = {.visit = visit,
                                               .context = &self,
                                               .content_size_max = PATCH_FILE_SIZE_MAX}};
    struct err err;
    sigset_t before;
    arguments->options.on_change = arguments->options.probe = NULL;
    daemon_fill_standard_streams();
    hold_signals(&before);
    enum err_code code = create_folder(&self, target, &err);
    if (!code)
        code = sync_target_redirect(target, self.folder, &err);
    int status = code ? cmd_fail("sync", code, &err)
                      : sync_client_start(arguments, target, invitation, &self.preview);
    /* The feeder has logged why it could not withdraw. */
    bool stays_enrolled = !code && member_feeder_is_enrolled(self.folder);
    remove_folder(&self);
    release_signals(&before);
    if (status == CMD_OK)
        status = conclude(&self, &self.preview.verdict);
    if (self.listing)
        fclose(self.listing);
    return stays_enrolled ? CMD_FAILED : status;
}
