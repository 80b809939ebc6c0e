#include "cluster/command/arguments/ambiguity.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/client/channel.h"
#include "cluster/write/setting_units.h"
#include "proto/base/mem.h"
#include "proto/base/units.h"

enum err_code ambiguity_check_minutes(const char *time, struct err *err)
{
    const char *digits = time + strspn(time, " -");
    char *unit;
    long count = strtol(digits, &unit, 10);
    unit += strspn(unit, " ");
    /* Above a year, people count months in sixes, and minutes in fives. */
    bool may_be_months = count >= 1 && (count <= 12 || (count < 60 && count % 5 != 0));
    if (!may_be_months || unit[0] != 'm' || (unit[1] && strcmp(unit, "m ago") != 0))
        return ERR_OK;
    return err_set(err, ERR_INVALID, "\"%s\" may mean minutes or months; write %ldmin or %ldd",
                   time, count, count * 31);
}

enum err_code ambiguity_check_endpoints(const char *endpoints, const char *advice, struct err *err)
{
    char *list = mem_xstrdup(endpoints);
    enum err_code code = ERR_OK;
    for (char *rest = list; rest && !code;) {
        const char *endpoint = strsep(&rest, ","), *path = channel_path(endpoint);
        /* A socket's path, or an unknown scheme, gets an error of its own. */
        if (path != endpoint && path[0] && path[1] && path[1] != '/')
            code = err_set(err, ERR_INVALID,
                           "\"%s\" after the server's address selects no folder; %s", path, advice);
    }
    free(list);
    return code;
}

static enum err_code check_limit(const struct kv_put *put, struct err *err)
{
    uint64_t number;
    const char *name = setting_units_find_small_limit(put, &number);
    if (!name)
        return ERR_OK;
    if (number)
        return err_set(err, ERR_INVALID,
                       "%s needs a unit: write %" PRIu64 "M for megabytes, or %" PRIu64
                       "B for bytes",
                       name, number, number);
    return err_set(err, ERR_INVALID,
                   "0 does not remove the limit %s, but allows nothing; set a high value, or run "
                   "\"concordfs config set --force %s 0\" if you mean that",
                   name, name);
}

enum err_code ambiguity_check_setting(const struct kv_put *put, struct err *err)
{
    if (!bytes_equal(put->key, BYTES_LITERAL(SETTING_HISTORY)))
        return check_limit(put, err);
    char *time = bytes_to_text(units_trim(put->value));
    enum err_code code = ambiguity_check_minutes(time, err);
    free(time);
    return code;
}
