#include "cluster/command/describe_json.h"

#include <inttypes.h>
#include <time.h>

#include "proto/layout.h"
#include "proto/json_text.h"
#include "proto/base/base64.h"

void describe_json_text(const char *name, struct bytes text, struct buf *ret)
{
    buf_append_format(ret, ",\"%s\":", name);
    if (json_text_append(text, ret))
        return;
    buf_append_format(ret, ",\"%s_base64\":\"", name);
    base64_encode(text, ret);
    buf_append_u8(ret, '"');
}

void describe_json_number(const char *name, bool is_known, int64_t number, struct buf *ret)
{
    if (is_known)
        buf_append_format(ret, ",\"%s\":%" PRId64, name, number);
    else
        buf_append_format(ret, ",\"%s\":null", name);
}

void describe_json_instant(const char *name, kv_time time, struct buf *ret)
{
    char text[sizeof("2026-12-24T09:00:30")] = "";
    struct tm civil;
    struct timespec parts = layout_timespec(time);
    if (gmtime_r(&parts.tv_sec, &civil))
        strftime(text, sizeof(text), "%FT%T", &civil);
    buf_append_format(ret, ",\"%s\":\"%s.%09ldZ\"", name, text, parts.tv_nsec);
}

void describe_json_time(const char *name, kv_time time, struct buf *ret)
{
    if (time)
        describe_json_instant(name, time, ret);
    else
        buf_append_format(ret, ",\"%s\":null", name);
}
