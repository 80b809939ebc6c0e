#include "fs/sync/install_fates.h"

#include "fs/sync/install_loans.h"
#include "fs/sync/install_strays.h"

static enum file_fate find_fate(const struct installer *installer, const struct install_step *step,
                                const struct manifest_record *record)
{
    const struct sync_rules *rules = installer->options.rules;
    if (step->entry)
        return step->entry->words.fate;
    if (!record || record->ownership < OWNERSHIP_CLAIMED ||
        record->installed.kind == TARGET_FOLDER || strays_cover(installer, step->path))
        return FATE_PLAIN;
    /* Even if the present rules say override, the seed stays: override would give it back as the
     * host's own file. */
    if (record->fate == FATE_SEED)
        return FATE_SEED;
    if (record->fate == FATE_OVERRIDE && loans_is_taken_back(installer, record))
        return FATE_OVERRIDE;
    enum file_fate fate = rules ? sync_rules_match(rules, step->path, false).fate : FATE_PLAIN;
    return fate ? fate : record->fate;
}

static bool is_unchanged(struct installer *installer, const struct manifest_record *record)
{
    return file_version_has_content(&record->installed) &&
           target_has_content(&installer->target, record->path, &record->installed);
}

/* Plans an existing file whose entry is a seed, and returns true if the file stays as it is. The
 * exception is a return that makes a managed file a seed again: the file is written once more. For
 * this step, the path has the fate of a managed file, so that the write is repeated after a crash.
 * It becomes a seed only after the step has succeeded. */
static bool plan_seed(struct installer *installer, struct install_step *step,
                      const struct manifest_record *record)
{
    bool was_managed =
        record && record->fate != FATE_SEED && file_version_has_content(&record->installed);
    if (!was_managed || !installer->undos.is_return)
        return true;
    bool has_original = record->fate == FATE_OVERRIDE && record->loan && record->lent_content;
    if (!has_original && !is_unchanged(installer, record))
        return true;
    step->fate = has_original ? FATE_OVERRIDE : FATE_PLAIN;
    step->becomes_seed = true;
    return false;
}

bool fates_plan(struct installer *installer, struct install_step *step,
                const struct manifest_record *record)
{
    step->fate = find_fate(installer, step, record);
    step->is_resumed = installer->undos.is_return && step->entry && step->fate == FATE_PLAIN &&
                       record && record->fate == FATE_SEED && record->ownership == OWNERSHIP_NONE;
    if (!file_version_has_content(&step->found.version))
        return false;
    if (step->fate == FATE_SEED && step->entry)
        return plan_seed(installer, step, record);
    if (step->fate == FATE_SEED)
        return !(loans_is_taken_back(installer, record) && is_unchanged(installer, record));
    if (!step->entry || !record || record->fate != FATE_SEED)
        return false;
    if (step->fate == FATE_OVERRIDE) /* a return keeps the loan of the earlier override */
        step->was_seed = !(installer->undos.is_return && record->ownership == OWNERSHIP_OWNED);
    else
        step->was_seed = !installer->undos.is_return && !is_unchanged(installer, record);
    return false;
}

bool fates_allow_takeover(const struct installer *installer, const struct install_step *step,
                          const struct manifest_record *record)
{
    return step->fate == FATE_OVERRIDE || (installer->undos.is_return && record && record->fate);
}

/* A seed that the installer has not written is recorded as claimed, so that an inspection notices
 * if the file goes missing. */
bool fates_record_seed(struct installer *installer, const struct install_step *step)
{
    struct sync_manifest *manifest = &installer->manifest;
    struct manifest_record *record = sync_manifest_find(manifest, step->path);
    if (record)
        record->needs_repair = false;
    if (record && step->entry && manifest_record_is_seed(record))
        return false;
    record = sync_manifest_edit(manifest, step->path);
    const struct file_owner earlier_owner = record->earlier_owner;
    if (!step->entry || step->original || !file_version_has_content(&record->installed))
        sync_manifest_set(manifest, record, step->entry ? OWNERSHIP_CLAIMED : OWNERSHIP_NONE,
                          FILE_VERSION_ABSENT);
    record->fate = FATE_SEED;
    record->earlier_owner = earlier_owner; /* for a return that makes the file managed again */
    sync_manifest_set_former_mode(manifest, record, 0);
    installer_append_path(&installer->kept_seeds, step->path);
    if (!step->entry)
        installer_log(installer, LOG_LEVEL_NOTICE, step->path,
                      "is no longer published, and stays because it is a seed");
    return true;
}
