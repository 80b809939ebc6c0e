#include "cluster/command/fleet/publish_limits.h"

#include <inttypes.h>

#include "cluster/command/fleet/publish_upload.h"
#include "mvcc/history/plan.h"
#include "proto/quota_room.h"

static uint64_t number_of(const struct status_report *report, enum status_key key, uint64_t unknown)
{
    const struct status_field *field = status_report_find(report, key);
    return field ? field->number : unknown;
}

static enum err_code check_settings(const struct publish_plan *plan,
                                    const struct publish_size *size,
                                    const struct status_report *report, struct err *err)
{
    uint64_t file_size_max = number_of(report, STATUS_MAX_FILE_SIZE, FILE_SIZE_LIMIT);
    /* The checks of the store are reused here. They need only these fields. */
    struct history_source limits = {
        .settings = {.rename_keys_max = number_of(report, STATUS_RENAME_KEYS, UINT64_MAX),
                     .rename_bytes_max = number_of(report, STATUS_RENAME_BYTES, UINT64_MAX)},
        .err = err};
    if (size->largest && size->largest->after.size > file_size_max)
        return err_set(err, ERR_TOO_BIG,
                       "\"%s\" has %" PRIu64
                       " bytes, more than the setting max_file_size, %" PRIu64,
                       publish_plan_source(plan, size->largest->key)->path,
                       size->largest->after.size, file_size_max);
    if (plan->changes.count > limits.settings.rename_keys_max)
        return plan_too_many_keys(&limits);
    return plan_check_bytes(&limits, size->change_bytes);
}

static enum err_code check_room(uint64_t needed, uint64_t room, const char *place, struct err *err)
{
    if (needed <= room)
        return ERR_OK;
    return err_set(err, ERR_NO_SPACE,
                   "database space exceeded: this needs %" PRIu64 " bytes, and the %s has %" PRIu64,
                   needed, place, room);
}

static enum err_code check_space(const struct publish_size *size,
                                 const struct status_report *report, struct err *err)
{
    unsigned level = (unsigned)number_of(report, STATUS_LEVEL, 0);
    uint64_t limit = number_of(report, STATUS_QUOTA_LIMIT, UINT64_MAX);
    uint64_t ceiling = quota_ceiling(limit, level), used = number_of(report, STATUS_QUOTA_USED, 0);
    uint64_t room = number_of(report, STATUS_QUOTA_AVAILABLE, limit);
    uint64_t live = number_of(report, STATUS_QUOTA_LIVE, limit - room);
    enum err_code code = check_room(size->growth, room, "quota", err);
    if (!code) /* the upload lies beside the files that it replaces */
        code = check_room(size->stored_bytes, quota_left(ceiling, live), "quota", err);
    if (code || !number_of(report, STATUS_DISK_TOTAL, 0))
        return code;
    /* Less than SPACE_LOW of free space raises an alarm. An upload of several entries would then be
     * refused before its end, so it cannot use that space. */
    uint64_t on_disk = number_of(report, STATUS_DISK_FREE, 0);
    if (size->stored_bytes > FILE_SIZE_WHOLE && on_disk > SPACE_LOW)
        on_disk -= SPACE_LOW;
    /* On a tight disk, the upload displaces the history beyond the first quota. */
    on_disk += min_u64(quota_left(used + size->stored_bytes, limit), quota_left(used, live));
    return check_room(size->stored_bytes, on_disk, "disk", err);
}

enum err_code publish_limits_check(const struct publish_plan *plan, struct err *err)
{
    const struct status_report *status;
    struct publish_size size = publish_upload_measure(plan);
    enum err_code code = client_read_status(plan->client, &status, err);
    if (!code)
        code = check_settings(plan, &size, status, err);
    return code ? code : check_space(&size, status, err);
}
