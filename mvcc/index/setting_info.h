/* Describes the rows of the table of settings (config.c), for code that parses or prints a setting.
 *
 * Pure.
 */
#ifndef MVCC_SETTING_INFO_H
#define MVCC_SETTING_INFO_H

#include "proto/base/bytes.h"

/* What the stored value of a setting is. */
enum setting_type {
    SETTING_BYTES,
    SETTING_COUNT,
    SETTING_MILLISECONDS,
    SETTING_SECONDS,
    SETTING_WORD,
    SETTING_PREFIXES, /* proto/client_folders.h; none by default */
};

struct setting_info {
    const char *name;
    enum setting_type type;
    const char *summary;
    const char *words[2]; /* the values of a SETTING_WORD; the first is its default */
};

/* Returns the settings in the order in which they are listed, and NULL after the last. */
const struct setting_info *setting_info_at(size_t index);
/* Returns NULL if no setting has this name. */
const struct setting_info *setting_info_find(struct bytes name);
/* Returns the default of a number at a feature level. The cluster replaces that of the quota with
 * one that fits its disks. */
uint64_t setting_info_default(const struct setting_info *info, unsigned level);
/* Returns "bytes", "keys", "milliseconds" or "seconds"; NULL if the setting is not a number. */
const char *setting_info_unit(const struct setting_info *info);

#endif
