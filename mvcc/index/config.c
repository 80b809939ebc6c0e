/* One table row per setting: description, field, default, smallest, largest, feature level. */
#include "mvcc/index/config.h"

#include <pthread.h>
#include <stdlib.h>

#include "mvcc/index/index.h"
#include "mvcc/index/setting_info.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/units.h"
#include "proto/level.h"

#define VERIFY_DEFAULT_S (7LL * 24 * 3600)
#define CLIENT_FOLDERS bytes_of_text(client_folders.name)   /* the only setting that is a text */

/* Below LEVEL_FILES a file has to fit into one request. */
#define FILE_SIZE_WHOLE_LIMIT (REQUEST_SIZE_MAX - 2 * KEY_SIZE_MAX - XATTR_SIZE_MAX - 4 * KIB)

struct setting {
    struct setting_info info;
    size_t place;
    uint64_t otherwise, smallest, largest;
    /* The lowest level that accepts it. A new setting needs a level that no release knows, because
     * older members refuse its entry (proto/level.h). */
    enum level level;
};

#define FIELD(name) offsetof(struct store_settings, name)

/* History has no largest worth refusing but an overflow in
 * nanoseconds; timers below the smallest would be elections by themselves. */
static const struct setting settings[] = {
    {{"history", SETTING_SECONDS, .summary = "how long old revisions are kept"},
     FIELD(history_s), HISTORY_DEFAULT_S, 0, 100LL * 366 * 24 * 3600, LEVEL_FIRST},
    {{"quota", SETTING_BYTES, .summary = "maximum size of all data with history"},
     FIELD(quota_limit), QUOTA_DEFAULT, QUOTA_RESERVE, INT64_MAX, LEVEL_FIRST},
    {{"max_file_size", SETTING_BYTES, .summary = "maximum size of one file"},
     FIELD(file_size_max), FILE_SIZE_WHOLE, 0, FILE_SIZE_LIMIT, LEVEL_FIRST},
    {{"rename_keys", SETTING_COUNT, .summary = "keys in one rename, undo or publish"},
     FIELD(rename_keys_max), RENAME_KEYS_MAX_DEFAULT, 0, 1000000, LEVEL_FIRST},
    {{"rename_bytes", SETTING_BYTES, .summary = "data in one rename, undo or publish"},
     FIELD(rename_bytes_max), RENAME_BYTES_MAX_DEFAULT, 0, 1024LL * MIB, LEVEL_FIRST},
    {{"verify", SETTING_SECONDS, .summary = "time between checks for damaged data"},
     FIELD(verify_s), VERIFY_DEFAULT_S, 0, 100LL * 366 * 24 * 3600, LEVEL_REPAIR},
    {{"heartbeat", SETTING_MILLISECONDS, .summary = "time between the leader's heartbeats"},
     FIELD(heartbeat_ms), HEARTBEAT_DEFAULT_MS, 5, 60000, LEVEL_FIRST},
    {{"election", SETTING_MILLISECONDS, .summary = "time until a silent leader is replaced"},
     FIELD(election_ms), ELECTION_DEFAULT_MS, 25, 300000, LEVEL_FIRST},
    {{"client_keys", SETTING_WORD, "local access to etcd clients' keys", {"shared", "private"}},
     FIELD(has_private_keys), 0, 0, 1, LEVEL_MOUNTS},
    {{"client_compaction", SETTING_WORD, "effect of an etcd client's compaction", {"hide", "delete"}},
     FIELD(deletes_compacted), 0, 0, 1, LEVEL_MOUNTS},
};

static const struct setting_info client_folders = {
    "client_folders", SETTING_PREFIXES, .summary = "folders reserved for etcd clients"};

struct config {
    struct store_settings current;              /* the writer's */
    struct store_settings defaults;
    bool is_set[ARRAY_COUNT(settings)];
    pthread_mutex_t lock;
    struct store_settings published;
};

static uint64_t *field_of(struct store_settings *all, const struct setting *setting)
{
    return (uint64_t *)((char *)all + setting->place);
}

static void set_defaults(struct store_settings *ret)
{
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++)
        *field_of(ret, &settings[i]) = settings[i].otherwise;
}

static void use_defaults(struct config *config)
{
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++)
        if (!config->is_set[i])
            *field_of(&config->current, &settings[i]) = *field_of(&config->defaults, &settings[i]);
}

static uint64_t file_size_default(unsigned level)
{
    return level >= LEVEL_FILES ? FILE_SIZE_MAX_DEFAULT : FILE_SIZE_WHOLE;
}

void config_set_level(struct config *config, unsigned level)
{
    config->current.level = level;
    config->defaults.file_size_max = file_size_default(level);
    use_defaults(config);
}

void config_set_quota_default(struct config *config, uint64_t bytes)
{
    config->current.quota_of_disks = bytes;
    config->defaults.quota_limit = bytes ? bytes : QUOTA_DEFAULT;
    use_defaults(config);
}

struct config *config_new(void)
{
    struct config *config = mem_xzalloc(sizeof(*config));
    pthread_mutex_init(&config->lock, NULL);
    set_defaults(&config->defaults);
    config->published = config->current = config->defaults;
    return config;
}

void config_free(struct config *config)
{
    if (!config)
        return;
    pthread_mutex_destroy(&config->lock);
    free(config);
}

static const struct setting *setting_find(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++)
        if (bytes_equal(name, bytes_of_text(settings[i].info.name)))
            return &settings[i];
    return NULL;
}

const struct setting_info *setting_info_at(size_t index)
{
    if (index < ARRAY_COUNT(settings))
        return &settings[index].info;
    return index == ARRAY_COUNT(settings) ? &client_folders : NULL;
}

const struct setting_info *setting_info_find(struct bytes name)
{
    const struct setting *setting = setting_find(name);
    if (setting)
        return &setting->info;
    return bytes_equal(name, CLIENT_FOLDERS) ? &client_folders : NULL;
}

uint64_t setting_info_default(const struct setting_info *info, unsigned level)
{
    const struct setting *setting = setting_find(bytes_of_text(info->name));
    CHECK(setting);
    return setting->place == FIELD(file_size_max) ? file_size_default(level) : setting->otherwise;
}

const char *setting_info_unit(const struct setting_info *info)
{
    static const char *const units[] = {[SETTING_BYTES] = "bytes", [SETTING_COUNT] = "keys",
                                        [SETTING_MILLISECONDS] = "milliseconds", [SETTING_SECONDS] = "seconds"};
    return info->type < ARRAY_COUNT(units) ? units[info->type] : NULL;
}

/* Digits, and as a file's content usually has it, one newline after them. */
static bool decimal(struct bytes from, uint64_t *ret)
{
    uint64_t value = 0;
    if (from.size && from.data[from.size - 1] == '\n')
        from.size--;
    if (from.size == 0)
        return false;
    for (size_t i = 0; i < from.size; i++) {
        unsigned digit = (unsigned)from.data[i] - '0';
        if (digit > 9 || value > (UINT64_MAX - digit) / 10)
            return false;
        value = value * 10 + digit;
    }
    *ret = value;
    return true;
}

/* A word may have the end of a line after it. */
static bool parse(const struct setting *setting, struct bytes from, uint64_t *ret)
{
    if (!setting->info.words[0])
        return decimal(from, ret);
    while (from.size && (from.data[from.size - 1] == '\n' || from.data[from.size - 1] == '\r'))
        from.size--;
    *ret = bytes_equal(from, bytes_of_text(setting->info.words[1]));
    return *ret || bytes_equal(from, bytes_of_text(setting->info.words[0]));
}

static bool in_bounds(const struct setting *setting, uint64_t value)
{
    return value >= setting->smallest && value <= setting->largest;
}

static bool is_time(const struct setting *setting)
{
    return setting->info.type == SETTING_SECONDS || setting->info.type == SETTING_MILLISECONDS;
}

static const char *accepted_forms(const struct setting *setting)
{
    if (setting->info.type == SETTING_SECONDS)
        return "a time, for example 30d, 12h or 90min";
    if (is_time(setting))
        return "a time, for example 500ms, 1.5s, or a number of milliseconds";
    if (setting->info.type == SETTING_COUNT)
        return "a decimal number";
    return "a size, for example 500M, 1.5GiB, or a whole number of bytes";
}

static enum err_code refuse_level(struct bytes name, struct err *err)
{
    return err_set(err, ERR_INVALID, "setting \"%.*s\" needs a newer version of concordfs on every member",
                   (int)name.size, (const char *)name.data);
}

static void set_client_folders(struct config *config, const struct bytes *value)
{
    memset(config->current.client_folders, 0, CLIENT_FOLDERS_SIZE);
    if (value && value->size && client_folders_validate(*value, NULL) == ERR_OK)
        memcpy(config->current.client_folders, value->data, value->size);
}

enum err_code config_validate(unsigned level, struct bytes name, struct bytes value, struct err *err)
{
    const struct setting *setting = setting_find(name);
    uint64_t number;
    if (bytes_equal(name, CLIENT_FOLDERS))
        return level < LEVEL_SAFEGUARDS ? refuse_level(name, err) : client_folders_validate(value, err);
    if (!setting)
        return err_set(err, ERR_INVALID, "there is no setting \"%.*s\"",
                       (int)(name.size < 64 ? name.size : 64), (const char *)name.data);
    if (level < setting->level)
        return refuse_level(name, err);
    if (setting->info.words[0] && !parse(setting, value, &number))
        return err_set(err, ERR_INVALID, "setting \"%s\" must be \"%s\" or \"%s\"", setting->info.name, setting->info.words[0],
                       setting->info.words[1]);
    if (!parse(setting, value, &number))
        return err_set(err, ERR_INVALID, "setting \"%s\" must be %s%s", setting->info.name,
                       accepted_forms(setting), is_time(setting) ? units_time_hint(value) : "");
    if (!in_bounds(setting, number))
        return err_set(err, ERR_INVALID, "setting \"%s\" must be from %llu to %llu %s", setting->info.name,
                       (unsigned long long)setting->smallest,
                       (unsigned long long)setting->largest, setting_info_unit(&setting->info));
    if (level < LEVEL_FILES && setting->place == offsetof(struct store_settings, file_size_max) && number > FILE_SIZE_WHOLE_LIMIT)
        return err_set(err, ERR_INVALID, "setting \"%s\" must be from 0 to %d until all members are upgraded", setting->info.name,
                       FILE_SIZE_WHOLE_LIMIT);
    return ERR_OK;
}

void config_changed(struct config *config, struct bytes name, const struct bytes *value)
{
    const struct setting *setting = setting_find(name);
    uint64_t number;
    if (bytes_equal(name, CLIENT_FOLDERS))
        set_client_folders(config, value);
    if (!setting)
        return;
    bool is_set = value && parse(setting, *value, &number) && in_bounds(setting, number);
    config->is_set[setting - settings] = is_set;
    *field_of(&config->current, setting) = is_set ? number : *field_of(&config->defaults, setting);
}

enum err_code config_load(struct config *config, const struct view *view, kv_rev at,
                          struct err *err)
{
    struct bytes prefix = BYTES_LITERAL(KV_CONFIG_PREFIX), value;
    struct index_cursor cursor;
    struct arena arena = {0};
    struct buf end = {0};
    enum err_code code;
    kv_prefix_end(&end, prefix);
    memset(config->is_set, 0, sizeof config->is_set);
    use_defaults(config);
    set_client_folders(config, NULL);
    index_cursor_init(&cursor, view, prefix, buf_bytes(&end), at);
    while (!(code = index_cursor_next(&cursor, err)) && cursor.found) {
        code = index_cursor_value(&cursor, &arena, &value, err);
        if (code)
            break;
        config_changed(config, bytes_skip(index_cursor_key(&cursor), prefix.size), &value);
    }
    index_cursor_release(&cursor);
    arena_release(&arena);
    buf_release(&end);
    if (!code)
        config_publish(config);
    return code;
}

const struct store_settings *config_current(const struct config *config)
{
    return &config->current;
}

void config_publish(struct config *config)
{
    pthread_mutex_lock(&config->lock);
    config->published = config->current;
    pthread_mutex_unlock(&config->lock);
}

void config_get(struct config *config, struct store_settings *ret)
{
    pthread_mutex_lock(&config->lock);
    *ret = config->published;
    pthread_mutex_unlock(&config->lock);
}
