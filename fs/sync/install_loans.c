#include "fs/sync/install_loans.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "fs/sync/flusher.h"
#include "fs/sync/install_copies.h"
#include "proto/layout.h"

/* Why a borrowed path has left the set: it was deleted on purpose, or its publication was possibly
 * or certainly undone. These are the rows of the table in install_loans.h. */
enum removal { REMOVAL_DELETES, REMOVAL_MAY_TAKE_BACK, REMOVAL_TAKES_BACK };

/* A link differs from a file with the same digest. */
static uint64_t content_id(const struct file_digest *digest, bool is_link)
{
    return get_le64(digest->bytes) ^ is_link;
}

static uint64_t content_of(const struct file_version *version)
{
    return content_id(&version->digest, version->kind == TARGET_LINK);
}

static bool is_lent(const struct file_entry *entry, const struct manifest_record *record)
{
    return content_id(&entry->digest, entry->kind == FILE_LINK) == record->lent_content;
}

/* Returns true if the foreign file equals the published one, or is as it was given back. */
static bool may_borrow(const struct install_step *step, const struct manifest_record *record)
{
    const struct file_version *found = &step->found.version;
    if (!step->entry || step->entry->kind == FILE_FOLDER || !file_version_has_content(found))
        return false;
    bool is_equal = found->kind == (enum target_kind)step->entry->kind &&
                    file_digest_equal(&found->digest, &step->entry->digest);
    return is_equal || (record && record->loan && content_of(found) == record->lent_content);
}

/* A rendered file may come from any key, so it is looked up with the empty one. */
static enum removal classify_removal(const struct installer *installer,
                                     const struct manifest_record *record)
{
    const struct installer_undos *undos = &installer->undos;
    enum removal removal = REMOVAL_DELETES;
    struct buf key = {0};
    if (installer->options.is_rendered ||
        !layout_key_of_path(installer->options.prefix, bytes_of_text(record->path), &key))
        buf_clear(&key);
    if (record->loan == LOAN_UNCONFIRMED ||
        undone_keys_go_before(&undos->keys, buf_bytes(&key), record->lent_revision))
        removal = REMOVAL_TAKES_BACK;
    else if (undone_keys_may_have(&undos->keys, buf_bytes(&key), undos->since))
        removal = REMOVAL_MAY_TAKE_BACK;
    buf_release(&key);
    return removal;
}

/* Without an intact copy of a regular file, as after a scrub, the path is removed. */
static enum err_code plan_original(const struct installer *installer, struct install_step *step,
                                   const struct manifest_record *record, struct err *err)
{
    struct file_entry entry = {.path = step->path, .kind = FILE_REGULAR, .mode = record->lent_mode};
    int fd, error = copies_open_adopted(installer, step->path, record->lent_content, &fd);
    if (error == ENOENT)
        return ERR_OK;
    if (error)
        return target_error(&installer->target, error, "read the copy of", step->path, err);
    enum err_code code = objects_add_file(installer->options.objects, fd, &entry, err);
    close(fd);
    if (code || !is_lent(&entry, record))
        return code;
    step->original = mem_xalloc(sizeof entry);
    *step->original = entry;
    step->entry = step->original;
    step->is_borrowed = true;
    return ERR_OK;
}

enum err_code loans_plan(const struct installer *installer, struct install_step *step,
                         const struct manifest_record *record, struct err *err)
{
    if (step->origin == ORIGIN_FOREIGN || !record || !record->loan) {
        step->is_borrowed = !step->may_take_over && may_borrow(step, record);
        return ERR_OK;
    }
    if (step->entry) {
        step->is_borrowed = is_lent(step->entry, record);
        return ERR_OK;
    }
    enum removal removal = classify_removal(installer, record);
    if (content_of(&record->installed) == record->lent_content)
        step->is_borrowed = removal != REMOVAL_DELETES;
    else if (removal == REMOVAL_TAKES_BACK && step->found.version.kind != TARGET_ABSENT)
        return plan_original(installer, step, record, err);
    return ERR_OK;
}

bool loans_need_second_pass(const struct install_plan *plan)
{
    for (size_t i = 0; i < plan->count; i++)
        if (plan->steps[i].original)
            return true;
    return false;
}

void loans_record(struct installer *installer, struct manifest_record *record,
                  const struct install_step *step)
{
    bool is_foreign = step->origin == ORIGIN_FOREIGN;
    if (!step->entry && step->is_borrowed)
        record->loan = LOAN_RETURNED;
    else if (is_foreign || !file_version_has_content(&step->wanted))
        record->loan = LOAN_NONE;
    if (!is_foreign || !step->is_borrowed)
        return;
    record->loan = LOAN_UNCONFIRMED;
    installer->manifest.may_have_unconfirmed = true;
    record->lent_revision = installer->undos.revision;
    record->lent_content = content_of(&step->found.version);
    record->lent_mode = step->found.version.mode & 0777;
    record->lent_owner = (struct file_owner){step->found.uid, step->found.gid};
}

void loans_give_back(struct installer *installer, const struct install_step *step,
                     struct manifest_record *record)
{
    int fd;
    installer_log(installer, LOG_LEVEL_WARNING, step->path,
                  "is no longer published, but stays, because this host had it before it was "
                  "published; if it is no longer needed, delete it by hand");
    if (step->origin != ORIGIN_INSTALLED || step->is_substitute ||
        target_open_file(&installer->target, step->path, O_RDONLY, &fd) != 0)
        return;
    if (attributes_verify(fd, step->identity) != 0 ||
        attributes_set(fd, record->lent_owner, record->lent_mode, &record->ignores_mode) != 0 ||
        flusher_add(NULL, fd) != 0)
        installer_log(installer, LOG_LEVEL_WARNING, step->path,
                      "cannot get its earlier mode and owner");
    close(fd);
}
