#include "cluster/api/watch_quota.h"

#include "proto/base/check.h"

bool watch_quota_charge(struct rpc_call *call, size_t size, struct watch_charge *ret)
{
    struct api *api = rpc_context(call);
    if (rpc_is_trusted(call))
        return true;
    if (api->quota_watches == WATCH_QUOTA_WATCHES || size > WATCH_QUOTA_BYTES - api->quota_bytes)
        return false;
    api->quota_watches++;
    api->quota_bytes += size;
    *ret = (struct watch_charge){api, size};
    return true;
}

void watch_quota_release(struct watch_charge *charge)
{
    struct api *api = charge->api;
    if (!api)
        return;
    CHECK(api->quota_watches > 0);
    CHECK(api->quota_bytes >= charge->size);
    api->quota_watches--;
    api->quota_bytes -= charge->size;
    *charge = (struct watch_charge){0};
}

bool watch_quota_is_tight(const struct api *api)
{
    return api->quota_watches > WATCH_QUOTA_WATCHES / 2 || api->quota_bytes > WATCH_QUOTA_BYTES / 2;
}
