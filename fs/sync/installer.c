/* An installation runs the files install_*.c in this order:
 *
 *     plan -> copies -> manifest (flush) -> stage (flush) -> commit -> recovery (flush)
 */
#include "fs/sync/installer.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/sync/install_commit.h"
#include "fs/sync/install_copies.h"
#include "fs/hook/file_io.h"
#include "fs/sync/install_modes.h"
#include "fs/sync/install_peers.h"
#include "fs/sync/install_recovery.h"
#include "fs/sync/install_review.h"
#include "fs/sync/install_stage.h"
#include "fs/sync/install_strays.h"
#include "fs/sync/trusted_path.h"

static enum err_code create_data_folder(const char *path, struct err *err)
{
    bool exists = mkdir(path, 0700) == 0 || errno == EEXIST;
    int error = exists ? file_io_flush(path, "..") : errno;
    return error ? err_set_errno(err, error, "cannot create \"%s\"", path) : ERR_OK;
}

/* The intact part of a damaged manifest may list files that are foreign by now. */
static enum err_code load_manifest(struct installer *installer, struct err *err)
{
    const struct installer_options *options = &installer->options;
    struct sync_manifest *manifest = &installer->manifest;
    sync_manifest_init(manifest, options->data_path, options->directory);
    enum err_code code = sync_manifest_load(manifest, err);
    bool is_damaged = code == ERR_CORRUPT;
    if (!is_damaged && (code || strcmp(manifest->directory, options->directory) == 0))
        return code;
    installer_log(installer, LOG_LEVEL_WARNING, "",
                  is_damaged
                      ? "has a damaged manifest; this is a first sync, and deletes nothing"
                      : "is new to this data folder; this is a first sync, and deletes nothing");
    sync_manifest_release(manifest);
    sync_manifest_init(manifest, options->data_path, options->directory);
    return ERR_OK;
}

enum err_code installer_open(struct installer **ret, const struct installer_options *options,
                             struct err *err)
{
    struct installer *installer = mem_xalloc(sizeof *installer);
    *installer = (struct installer){
        .options = *options,
        .owner = {options->owner.has_uid ? options->owner.uid : UID_DEFAULT,
                  options->owner.has_gid ? options->owner.gid : GID_DEFAULT},
        .privileges = privileges_get(),
        .needs_recovery = true,
    };
    enum err_code code = create_data_folder(options->data_path, err);
    if (!code)
        code = load_manifest(installer, err);
    if (code)
        installer_close(installer);
    else
        *ret = installer;
    return code;
}

void installer_close(struct installer *installer)
{
    if (!installer)
        return;
    sync_manifest_release(&installer->manifest);
    file_set_unref(installer->installed);
    buf_release(&installer->unreviewed);
    scope_release(&installer->spared);
    strays_forget(installer);
    free(installer);
}

static void set_installed(struct installer *installer, struct file_set *files)
{
    struct file_set *previous = installer->installed;
    installer->installed = file_set_ref(files);
    file_set_unref(previous);
}

static enum err_code recover(struct installer *installer, uint64_t directory_id, size_t *ret_edited,
                             struct err *err)
{
    struct sync_manifest *manifest = &installer->manifest;
    struct manifest_record **records = sync_manifest_list(manifest);
    enum err_code code = install_settle(installer, records, err);
    if (!code) {
        bool is_other_directory = directory_id != manifest->directory_id;
        *ret_edited = install_inspect(installer, records, is_other_directory);
        if (*ret_edited)
            set_installed(installer, NULL);
        manifest->directory_id = directory_id;
        manifest->has_unsaved_header |= is_other_directory;
        installer->needs_recovery = false;
    }
    free(records);
    return code;
}

static bool has_installed_file(struct installer *installer)
{
    HASH_TABLE_FOR_EACH(link, &installer->manifest.records) {
        const struct manifest_record *record = container_of(link, struct manifest_record, by_path);
        if (file_version_has_content(&record->installed) &&
            target_has_content(&installer->target, record->path, &record->installed))
            return true;
    }
    return false;
}

/* A stranger may have moved any folder into the place of the directory. That is harmless only if it
 * was that user's before, or if the new one is this user's, and is empty or a copy. */
static enum err_code accept_directory(struct installer *installer, struct err *err)
{
    struct sync_manifest *manifest = &installer->manifest;
    const struct target *target = &installer->target;
    struct stat about;
    if (fstat(target->root, &about) != 0)
        return target_error(target, errno, "read", "", err);
    bool is_strangers = user_is_stranger(about.st_uid);
    bool is_replaced = manifest->directory_id && target->id != manifest->directory_id;
    if (is_replaced && target->is_exposed &&
        !(is_strangers ? about.st_uid == manifest->directory_owner
                       : target_is_empty(target) || has_installed_file(installer)))
        return err_set(err, ERR_CONFLICT,
                       "\"%s\" has been replaced, perhaps by another user; move it away, and sync "
                       "creates it again",
                       target->directory);
    if (is_strangers && manifest->directory_owner != about.st_uid) {
        manifest->directory_owner = about.st_uid;
        manifest->has_unsaved_header = true;
    }
    return ERR_OK;
}

/* Each call opens the directory again, since it may have been replaced. */
static enum err_code open_target(struct installer *installer, size_t *ret_edited, struct err *err)
{
    const struct sync_manifest *manifest = &installer->manifest;
    struct target *target = &installer->target;
    enum err_code code = target_open(target, installer->options.directory, manifest->token,
                                     manifest->directory_id != 0, err);
    if (!code)
        code = accept_directory(installer, err);
    bool is_current = !installer->needs_recovery && target->id == manifest->directory_id;
    return code || is_current ? code : recover(installer, target->id, ret_edited, err);
}

static void try_save(struct installer *installer)
{
    struct err err;
    if (sync_manifest_save(&installer->manifest, &err) && installer->options.say)
        installer->options.say(installer->options.context, LOG_LEVEL_WARNING, err.text);
}

enum err_code installer_inspect(struct installer *installer, size_t *ret_edited, struct err *err)
{
    installer->needs_recovery = true;
    enum err_code code = open_target(installer, ret_edited, err);
    if (!code)
        *ret_edited += strays_count(installer);
    target_close(&installer->target);
    if (!code && installer->installed) /* otherwise an installation follows */
        try_save(installer);
    return code;
}

/* Returns true if a folder has vanished since the last inspection, and with it unchanged files. */
static bool finds_lost_folder(const struct installer *installer, const struct install_plan *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        const struct install_step *step = &plan->steps[i];
        const struct manifest_record *record = sync_manifest_find(&installer->manifest, step->path);
        if (step->action == INSTALL_ADD && record && record->installed.kind == TARGET_FOLDER &&
            !record->needs_repair)
            return true;
    }
    return false;
}

/* ret_lock is NULL if nothing will be changed. */
static enum err_code begin_plan(struct installer *installer, struct file_set *files, int *ret_lock,
                                struct install_plan *ret, struct err *err)
{
    size_t edited;
    *ret = (struct install_plan){0};
    enum err_code code = open_target(installer, &edited, err);
    if (!code && ret_lock)
        *ret_lock = peers_take_turn(&installer->target);
    if (!code)
        code = install_plan_init(ret, installer, files, err);
    if (code || !finds_lost_folder(installer, ret))
        return code;
    install_plan_release(ret);
    code = recover(installer, installer->manifest.directory_id, &edited, err);
    return code ? code : install_plan_init(ret, installer, files, err);
}

static void end_plan(struct installer *installer, struct install_plan *plan)
{
    install_plan_release(plan);
    target_close(&installer->target);
}

enum err_code installer_vet(struct installer *installer, struct file_set *files, struct err *err)
{
    struct install_plan plan;
    enum err_code code = begin_plan(installer, files, NULL, &plan, err);
    end_plan(installer, &plan);
    return code;
}

enum err_code installer_preview(struct installer *installer, struct file_set *files,
                                enum err_code (*visit)(void *context,
                                                       const struct installer_change *change,
                                                       struct err *err),
                                void *context, struct err *err)
{
    struct install_plan plan;
    enum err_code code = begin_plan(installer, files, NULL, &plan, err);
    for (size_t i = 0; i < plan.count && !code; i++) {
        const struct install_step *step = &plan.steps[i];
        struct installer_change change = {
            .path = step->path,
            .entry = step->entry,
            .mode = step->wanted.mode,
            .uid = step->owner.uid == UID_DEFAULT ? geteuid() : step->owner.uid,
            .gid = step->owner.gid,
        };
        if (install_step_is_change(step))
            code = visit(context, &change, err);
    }
    end_plan(installer, &plan);
    return code;
}

/* ---- installing ---- */

/* The edit has its copy, so it now counts as installed, and is not counted again. */
static void record_edit(struct installer *installer, const struct install_step *step)
{
    struct sync_manifest *manifest = &installer->manifest;
    struct manifest_record *record = sync_manifest_edit(manifest, step->path);
    const struct file_version *found = &step->found.version;
    bool is_absent = found->kind == TARGET_ABSENT;
    if (install_step_is_change(step)) {
        manifest->local_edits++;
        if (is_absent || file_version_same_content(found, &record->installed))
            installer_log(installer, LOG_LEVEL_WARNING, step->path,
                          is_absent ? "was removed locally" : "got another mode locally");
    }
    sync_manifest_set(manifest, record, is_absent ? OWNERSHIP_CLAIMED : OWNERSHIP_OWNED, *found);
    sync_manifest_set_pending(manifest, record, true);
}

static void record_loan(struct sync_manifest *manifest, struct manifest_record *record,
                        const struct install_step *step)
{
    record->is_borrowed = step->is_borrowed && step->entry;
    if (!record->is_borrowed || step->origin != ORIGIN_FOREIGN)
        return;
    manifest->may_have_borrowed = true;
    record->lent_mode = step->found.version.mode & 0777;
    record->lent_owner = (struct file_owner){step->found.uid, step->found.gid};
}

/* The published mode or owner may be why the change has failed. */
static void give_back(struct installer *installer, const struct install_step *step,
                      struct manifest_record *record)
{
    int fd;
    installer_log(installer, LOG_LEVEL_NOTICE, step->path,
                  "is no longer published, but stays: it was here before that change");
    if (step->origin != ORIGIN_INSTALLED || step->is_substitute ||
        target_open_file(&installer->target, step->path, O_RDONLY, &fd) != 0)
        return;
    if (attributes_verify(fd, step->identity) != 0 ||
        attributes_set(fd, record->lent_owner, record->lent_mode, &record->ignores_mode) != 0)
        installer_log(installer, LOG_LEVEL_WARNING, step->path,
                      "cannot get its earlier mode and owner");
    close(fd);
}

static void record_intent(struct sync_manifest *manifest, struct install_step *step)
{
    record_loan(manifest, step->record, step);
    step->record->tolerated = 0;
    step->record->progress = PROGRESS_UNTOUCHED;
    step->record->intended = step->wanted;
    step->record->mode_limit = step->mode_limit;
    step->record->local_owner = step->local_owner;
    step->record->needs_repair = false;
    CHECK(!step->record->staged);
    step->record->staged = mem_xzalloc(sizeof *step->record->staged);
    step->record->staged->granted = step->access.granted;
    step->record->staged->is_planted = step->access.is_planted;
    if (step->keeps_access)
        file_access_assign(step->record->staged, &step->access);
    if (step->access.identity && !step->is_stray && step->action != INSTALL_CONVERT)
        file_access_assign(&step->record->access, &step->access);
}

/* Records a step that changes no file. Returns true if its ownership changes. */
static bool record_ownership(struct installer *installer, const struct install_step *step)
{
    struct sync_manifest *manifest = &installer->manifest;
    struct manifest_record *record = sync_manifest_find(manifest, step->path);
    enum ownership ownership = step->action == INSTALL_ADOPT   ? OWNERSHIP_OWNED
                               : step->action == INSTALL_SHARE ? OWNERSHIP_SHARED
                                                               : OWNERSHIP_NONE;
    const struct file_version found =
        record && step->is_tolerated ? record->installed : step->found.version;
    if (record)
        record->needs_repair = false;
    bool has_access = record && (ownership == OWNERSHIP_NONE ||
                                 (record->access.identity == step->access.identity &&
                                  file_access_equal(&record->access, &step->access)));
    if (has_access && record->ownership == ownership && record->mode_limit == step->mode_limit &&
        file_owner_equal(record->local_owner, step->local_owner) &&
        manifest_record_matches(record, &found))
        return false;
    if (ownership == OWNERSHIP_NONE && step->origin != ORIGIN_FOREIGN && step->found.is_mount_point)
        installer_log(installer, LOG_LEVEL_WARNING, step->path,
                      "is a mount point, and is not removed");
    else if (record && !step->entry && step->is_borrowed && found.kind != TARGET_ABSENT)
        give_back(installer, step, record);
    record = sync_manifest_edit(manifest, step->path);
    record->mode_limit = step->mode_limit;
    record->local_owner = step->local_owner;
    sync_manifest_set(manifest, record, ownership,
                      ownership == OWNERSHIP_NONE ? FILE_VERSION_ABSENT : found);
    record_loan(manifest, record, step);
    if (!has_access)
        sync_manifest_set_former_mode(manifest, record, 0);
    if (ownership != OWNERSHIP_NONE || (step->keeps_access && step->access.is_folder))
        file_access_assign(&record->access, &step->access);
    return true;
}

static void log_change(const struct installer *installer, const struct install_step *step)
{
    if (step->is_withheld)
        installer_log(
            installer, LOG_LEVEL_WARNING, step->path,
            "is private, and does not get the owner, group or ACL that another user has "
            "set up in a shared folder; to grant access, run chown on it, or use -o owner=");
    else if (step->is_substitute && step->action == INSTALL_REPLACE && !step->is_tolerated)
        installer_log(installer, LOG_LEVEL_WARNING, step->path,
                      "was replaced locally, and gets its earlier owner and ACL");
    else if (step->is_stray && step->found.version.kind == TARGET_FOLDER) /* it has no copy */
        installer_log(installer, LOG_LEVEL_WARNING, step->path,
                      "is not published, and will be deleted");
}

static enum err_code change_files(struct installer *installer, const struct install_plan *plan,
                                  struct err *err)
{
    struct manifest_record **records =
        mem_xzalloc((plan->count + 1) * sizeof(struct manifest_record *));
    size_t count = 0;
    for (size_t i = 0; i < plan->count; i++) {
        struct install_step *step = &plan->steps[i];
        if (install_step_is_change(step)) {
            step->record = sync_manifest_edit(&installer->manifest, step->path);
            modes_note_change(installer, step); /* before an edit counts as installed */
        }
        if (step->origin == ORIGIN_EDITED)
            record_edit(installer, step);
    }
    /* Apart from the records, the memory of the intents can return to the system. */
    for (size_t i = 0; i < plan->count; i++) {
        struct install_step *step = &plan->steps[i];
        if (step->record) {
            log_change(installer, step);
            record_intent(&installer->manifest, step);
            records[count++] = step->record;
        }
    }
    enum err_code code = sync_manifest_save(&installer->manifest, err);
    if (!code)
        code = install_stage(installer, plan, err);
    if (!code)
        code = install_commit(installer, plan, err);
    enum err_code settled = install_settle(installer, records, code ? NULL : err);
    free(records);
    return code ? code : settled;
}

/* Recovery finds the outcome of a replacement by itself, so that is saved with the next frame. A
 * change of ownership cannot wait: a later edit would make it ambiguous. */
static enum err_code record_success(struct installer *installer, const struct install_plan *plan,
                                    struct err *err)
{
    struct sync_manifest *manifest = &installer->manifest;
    sync_manifest_set_scope(manifest, installer->options.scope);
    bool must_save = manifest->has_unsaved_header;
    for (size_t i = 0; i < plan->count; i++) {
        const struct install_step *step = &plan->steps[i];
        if (install_step_is_change(step))
            must_save |=
                step->origin == ORIGIN_FOREIGN || step->found.version.kind != step->wanted.kind;
        else
            must_save |= record_ownership(installer, step);
    }
    return must_save ? sync_manifest_save(manifest, err) : ERR_OK;
}

/* Such a folder is not in the set, and each installation checks whether it has become empty. */
static bool keeps_obsolete_folder(const struct install_plan *plan)
{
    for (size_t i = 0; i < plan->count; i++)
        if (!plan->steps[i].entry && plan->steps[i].action == INSTALL_ADOPT)
            return true;
    return false;
}

static enum err_code execute(struct installer *installer, const struct install_plan *plan,
                             struct file_set *files, struct err *err)
{
    enum err_code code = change_files(installer, plan, err);
    if (code)
        try_save(installer);
    else
        code = record_success(installer, plan, err);
    if (!code) {
        modes_log_limited(installer, files);
        strays_note_removed(installer, plan);
    }
    installer->needs_recovery = code != ERR_OK;
    set_installed(installer, code || keeps_obsolete_folder(plan) ? NULL : files);
    return code;
}

enum err_code installer_install(struct installer *installer, struct file_set *files,
                                struct err *err)
{
    struct install_plan plan;
    int lock = -1;
    if (installer->installed && !file_set_equal(installer->installed, files))
        strays_forget(installer);
    enum err_code code = begin_plan(installer, files, &lock, &plan, err);
    if (!code)
        code = copies_save(installer, &plan, err);
    if (!code)
        code = execute(installer, &plan, files, err);
    if (!code && installer->options.is_reviewed)
        installer_list_pending(installer, &installer->unreviewed);
    if (lock >= 0)
        close(lock);
    end_plan(installer, &plan);
    return code;
}

/* ---- reloads and status ---- */

void installer_list_pending(const struct installer *installer, struct buf *ret)
{
    LIST_FOR_EACH(link, &installer->manifest.pending)
        installer_append_path(ret, container_of(link, struct manifest_record, in_pending)->path);
    if (!installer->needs_recovery)
        return;
    HASH_TABLE_FOR_EACH(link, &installer->manifest.records) {
        const struct manifest_record *record = container_of(link, struct manifest_record, by_path);
        if (record->progress != PROGRESS_SETTLED && list_is_empty(&record->in_pending))
            installer_append_path(ret, record->path);
    }
}

void installer_clear_pending(struct installer *installer)
{
    struct sync_manifest *manifest = &installer->manifest;
    LIST_FOR_EACH_SAFE(link, &manifest->pending)
        sync_manifest_set_pending(manifest, container_of(link, struct manifest_record, in_pending),
                                  false);
    try_save(installer);
}

void installer_review(struct installer *installer)
{
    const struct buf *paths = &installer->unreviewed;
    size_t edited;
    if (open_target(installer, &edited, NULL) == ERR_OK)
        for (const char *path = NULL; (path = installer_next_path(paths, path)) != NULL;)
            install_review(installer, path);
    target_close(&installer->target);
    buf_release(&installer->unreviewed);
    try_save(installer);
}

void installer_confirm(struct installer *installer)
{
    struct sync_manifest *manifest = &installer->manifest;
    HASH_TABLE_FOR_EACH(link, &manifest->records) {
        const struct manifest_record *record = container_of(link, struct manifest_record, by_path);
        if (record->is_borrowed)
            sync_manifest_edit(manifest, record->path)->is_borrowed = false;
    }
    manifest->may_have_borrowed = false;
    try_save(installer);
}

void installer_spare(struct installer *installer, const char *path)
{
    if (!scope_names(&installer->spared, path) && file_path_is_valid(bytes_of_text(path)))
        CHECK(scope_add(&installer->spared, "", path, NULL) == ERR_OK);
}

static const char *find_absent_path(const struct installer *installer)
{
    const struct scope *scope = installer->options.scope;
    for (size_t i = 0; scope && installer->installed && i < scope->count; i++)
        if (!file_set_find(installer->installed, scope->paths[i].path))
            return scope->paths[i].path;
    return NULL;
}

struct installer_status installer_status_get(const struct installer *installer)
{
    struct installer_status status = {.files = installer->manifest.owned_files,
                                      .local_edits = installer->manifest.local_edits,
                                      .absent_path = find_absent_path(installer),
                                      .awaits_review = installer->unreviewed.size > 0,
                                      .awaits_confirmation = installer->manifest.may_have_borrowed};
    modes_describe_unreadable(installer, status.unreadable, sizeof status.unreadable);
    return status;
}

enum err_code installer_scrub(struct installer *installer, struct err *err)
{
    return copies_scrub(installer->options.data_path, err);
}
