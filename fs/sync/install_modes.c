#include "fs/sync/install_modes.h"

#include <stdio.h>

#define LOGGED_LIMITS_MAX 10
#define READ_BITS (S_IRUSR | S_IRGRP | S_IROTH)

/* Without privileges, the owner always gets access. Otherwise the installer could neither read a
 * file to compare it, nor write into a folder. */
struct file_version modes_wanted_version(const struct installer *installer,
                                         const struct file_entry *entry, uint32_t mode_limit,
                                         const struct file_access *access)
{
    if (!entry)
        return FILE_VERSION_ABSENT;
    struct file_version version = {(enum target_kind)entry->kind, entry->mode, entry->digest};
    if (entry->kind == FILE_REGULAR)
        version.mode = (version.mode & mode_limit) | access->granted;
    if (!installer->privileges.overrides_modes)
        version.mode |= entry->kind == FILE_FOLDER ? S_IRWXU : S_IRUSR;
    return version;
}

/* Returns the bits that a rule may give its group. If the file has an ACL, the group bits are the
 * ACL's mask, and raising them would admit the ACL's other users and groups too. So the rule gives
 * nothing then, with one exception: if the rule opened the file first and setfacl came later, the
 * group keeps its bits. */
static uint32_t find_group_limit(const struct manifest_record *record,
                                 const struct file_access *access, uint32_t mode)
{
    if (!access->acl.size)
        return S_IRWXG;
    bool was_opened = record && record->installed.kind == TARGET_REGULAR &&
                      record->installed.mode & ~mode & S_IRGRP;
    return was_opened ? record->installed.mode & S_IRWXG : 0;
}

void modes_apply_rules(const struct installer *installer, const struct file_entry *entry,
                       const struct manifest_record *record, struct file_owner ruled_owner,
                       const struct file_access *access, struct file_version *version)
{
    const struct installer_options *options = &installer->options;
    uint32_t mode = version->mode;
    if (!entry || entry->kind != FILE_REGULAR)
        return;
    if (ruled_owner.gid != GID_DEFAULT && !(entry->mode & S_IRWXO))
        mode |= entry->mode & find_group_limit(record, access, mode);
    if (entry->words.fate == FATE_OVERRIDE)
        mode |= entry->mode & ((mode & READ_BITS) >> 2);
    /* A file that release 0.8 has installed has a mode without these exceptions. It keeps this mode
     * while its entry is unchanged, because an upgrade must not change a mode. */
    bool is_older = mode != version->mode && record && manifest_record_matches(record, version) &&
                    options->is_unchanged && options->is_unchanged(options->context, entry);
    if (!is_older)
        version->mode = mode;
}

/* A takeover sets the limit to the mode of the local file. A later chmod to exactly the published
 * mode raises the limit. If the file has the published mode only because of a rule, the limit
 * stays, because it must hold again when the rule goes. */
uint32_t modes_choose_limit(const struct install_step *step, const struct manifest_record *record)
{
    const struct file_version *found = &step->found.version;
    uint32_t limit = record ? record->mode_limit : 0777;
    if (found->kind != TARGET_REGULAR || step->is_stray || step->is_resumed)
        return limit;
    if (!record || record->ownership == OWNERSHIP_NONE)
        return 0777 & found->mode;
    if (step->origin == ORIGIN_FOREIGN)
        return limit & found->mode;
    bool has_consent = step->entry && !step->is_substitute && found->mode == step->entry->mode &&
                       file_version_same_content(found, &record->installed);
    if (!has_consent)
        return limit;
    return limit | (found->mode != record->installed.mode ? found->mode : record->access.granted);
}

/* Returns the bits that setfacl has added to the published mode. In a file with an ACL, the bits of
 * the group show its mask. So if a local edit has changed only the group bits, the bits that it has
 * added count as granted, and the bits that it has removed no longer do. */
uint32_t modes_find_granted(const struct install_step *step, const struct manifest_record *record)
{
    const struct file_version *found = &step->found.version;
    if (!record || !step->access.acl.size)
        return 0;
    bool shows_mask = step->origin == ORIGIN_EDITED && !step->is_substitute &&
                      found->kind == TARGET_REGULAR &&
                      !((found->mode ^ record->installed.mode) & ~(uint32_t)S_IRWXG);
    uint32_t granted = record->access.granted;
    return shows_mask ? found->mode & (granted | ~record->installed.mode) : granted;
}

/* ---- explanations ---- */

bool modes_is_opened(const struct install_step *step, const struct manifest_record *record)
{
    bool was_open = record && step->origin != ORIGIN_FOREIGN && record->installed.mode & S_IRGRP &&
                    file_owner_equal(record->ruled_owner, step->ruled_owner);
    return step->wanted.kind == TARGET_REGULAR && step->ruled_owner.gid != GID_DEFAULT &&
           step->wanted.mode & ~step->mode_limit & ~step->access.granted & S_IRGRP &&
           (!was_open || record->is_opened);
}

static bool loses_readers(uint32_t before, uint32_t after)
{
    return before & ~after & (S_IRGRP | S_IROTH);
}

static char *describe_loss(const struct installer *installer, unsigned before, unsigned after)
{
    if (!installer->options.is_rendered)
        return mem_xformat("loses read access: its mode was %o, and is published as %o; if a "
                           "service needs it, publish another mode, or run chown or setfacl on it",
                           before, after);
    /* The mode that is suggested for a secret differs from the present mode only in u+w. It stays
     * private, but any change of the mode ends the warning. */
    return mem_xformat("loses read access: its mode was %o, and --render makes it %o; let the "
                       "renderer run \"chmod %o\" on it, or \"chmod %o\" if it is a secret",
                       before, after, before, after ^ S_IWUSR);
}

void modes_note_change(struct installer *installer, const struct install_step *step)
{
    struct manifest_record *record = step->record;
    const struct file_version *before =
        step->origin == ORIGIN_FOREIGN ? &step->found.version : &record->installed;
    record->is_opened = modes_is_opened(step, record);
    bool is_comparable = before->kind == step->wanted.kind && !record->ignores_mode;
    if (is_comparable && before->mode == step->wanted.mode)
        return;
    bool is_loss = is_comparable && loses_readers(before->mode, step->wanted.mode);
    sync_manifest_set_former_mode(&installer->manifest, record,
                                  is_loss && installer->options.is_rendered ? before->mode : 0);
    if (!is_loss)
        return;
    char *text = describe_loss(installer, before->mode, step->wanted.mode);
    installer_log(installer, LOG_LEVEL_WARNING, step->path, text);
    free(text);
}

static bool is_unreadable(const struct manifest_record *record)
{
    return record->ownership == OWNERSHIP_OWNED &&
           loses_readers(record->former_mode, record->installed.mode);
}

void installer_list_unreadable(const struct installer *installer, struct buf *ret)
{
    if (!installer->manifest.may_have_former_modes)
        return;
    HASH_TABLE_FOR_EACH(link, &installer->manifest.records) {
        const struct manifest_record *record = container_of(link, struct manifest_record, by_path);
        if (is_unreadable(record))
            installer_append_path(ret, record->path);
    }
}

void modes_describe_unreadable(const struct installer *installer, char *ret, size_t size)
{
    const struct manifest_record *first = NULL;
    size_t count = 0;
    ret[0] = '\0';
    if (!installer->manifest.may_have_former_modes)
        return;
    HASH_TABLE_FOR_EACH(link, &installer->manifest.records) {
        const struct manifest_record *record = container_of(link, struct manifest_record, by_path);
        if (is_unreadable(record) && count++ == 0)
            first = record;
    }
    if (!first)
        return;
    char *text = describe_loss(installer, first->former_mode, first->installed.mode);
    char more[64] = "";
    if (count > 1)
        snprintf(more, sizeof more, "; the log names %zu more", count - 1);
    snprintf(ret, size, "\"%.300s/%.300s\" %s%s", installer->options.directory, first->path, text,
             more);
    free(text);
}

void modes_log_limited(const struct installer *installer, const struct file_set *files)
{
    struct file_set_diff diff = {.from = installer->installed, .to = files};
    for (size_t count = 0; count < LOGGED_LIMITS_MAX && file_set_diff_next(&diff);) {
        const struct file_entry *entry = diff.after;
        if (!entry || entry->words.fate == FATE_SEED ||
            (diff.before && diff.before->mode == entry->mode))
            continue;
        const struct manifest_record *record =
            sync_manifest_find(&installer->manifest, entry->path);
        /* Only a published bit that is missing because of the limit is worth a line. */
        if (!record || !(entry->mode & ~record->installed.mode & ~record->mode_limit))
            continue;
        char *text = mem_xformat("has mode %o, since the file that was taken over allowed no more; "
                                 "to accept the published mode, run \"chmod %o\" on it",
                                 (unsigned)record->installed.mode, (unsigned)entry->mode);
        installer_log(installer, LOG_LEVEL_NOTICE, entry->path, text);
        free(text);
        count++;
    }
}
