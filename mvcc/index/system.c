#include "mvcc/index/system.h"

#include "mvcc/index/config.h"
#include "mvcc/index/pinned.h"
#include "proto/fleet_range.h"
#include "proto/level.h"
#include "proto/pieces.h"

static struct bytes config_prefix(void) { return BYTES_LITERAL(KV_CONFIG_PREFIX); }

bool system_is_inside(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(KV_SYSTEM_PREFIX));
}

bool system_is_visible(struct bytes range_key, struct bytes key)
{
    if (!system_is_inside(key))
        return true;
    return fleet_range_contains(key) ? fleet_range_contains(range_key) : system_is_inside(range_key);
}

/* A record describes a key of the users, or with no key the directory "/"; never another record. */
static enum err_code check_record(struct bytes of, bool needs_key, struct err *err)
{
    if (system_is_inside(of) || (needs_key && of.size == 0))
        return err_set(err, ERR_INVALID, "a record must describe a key outside \"%s\"",
                       KV_SYSTEM_PREFIX);
    return ERR_OK;
}

bool system_is_protected(unsigned level, struct bytes key)
{
    return level >= LEVEL_MOUNTS && (pin_is_copy(key) || bytes_starts_with(key, BYTES_LITERAL(PIN_NAME_PREFIX)) ||
                                     bytes_equal(key, BYTES_LITERAL(KV_NOTE_KEY)));
}

enum err_code system_check_write(unsigned level, bool privileged, struct bytes key, const struct bytes *value,
                                 struct err *err)
{
    struct bytes pins = BYTES_LITERAL(KV_PIN_PREFIX), metas = BYTES_LITERAL(KV_META_PREFIX),
                 directories = BYTES_LITERAL(KV_DIR_PREFIX);
    if (!system_is_inside(key))
        return ERR_OK;
    if (!privileged)
        return auth_refuse(AUTH_REFUSED_DENIED, err);
    if (system_is_protected(level, key))
        return err_set(err, ERR_INVALID, "only the cluster writes the keys of pins and notes");
    if (bytes_starts_with(key, config_prefix()))
        return value ? config_validate(level, bytes_skip(key, config_prefix().size), *value, err) : ERR_OK;
    if (bytes_starts_with(key, metas))
        return check_record(bytes_skip(key, metas.size), true, err);
    if (bytes_starts_with(key, directories))
        return check_record(bytes_skip(key, directories.size), false, err);
    if (bytes_starts_with(key, pins) && key.size > pins.size)
        return ERR_OK;
    if (level >= LEVEL_FILES && (piece_is_key(key) || bytes_starts_with(key, BYTES_LITERAL(KV_LOCK_PREFIX))))
        return ERR_OK;
    if (level >= LEVEL_MOUNTS && fleet_range_contains(key))
        return ERR_OK;
    return err_set(err, ERR_INVALID, "nothing defines \"%.*s\"",
                   (int)(key.size < 128 ? key.size : 128), (const char *)key.data);
}

void system_key_changed(struct config *config, struct bytes key, const struct bytes *value)
{
    if (bytes_starts_with(key, config_prefix()))
        config_changed(config, bytes_skip(key, config_prefix().size), value);
}
