/* concordfs host adopt, and host rekey: which state and which key the hosts accept. */
#include <stdio.h>

#include "cluster/command/fleet/cmd_host.h"
#include "cluster/command/fleet/host_local.h"
#include "cluster/command/hosts/survey_format.h"
#include "cluster/command/output/terminal.h"
#include "cluster/net/algorithm.h"

/* Stores and releases value, if the record is still as it was read. */
static enum err_code replace(struct host_admin *admin, const char *key, const struct kv_item *old,
                             struct buf *value)
{
    struct fleet_txn txn = {0};
    fleet_txn_require(&txn, bytes_of_text(key), KV_COMPARE_MOD, KV_EQUAL,
                      old ? old->mod_revision : 0);
    fleet_txn_put(&txn, bytes_of_text(key), buf_bytes(value));
    buf_release(value);
    return host_admin_commit(admin, &txn);
}

int cmd_host_adopt(struct host_admin *admin)
{
    const struct kv_item *item;
    struct fleet_adoption previous;
    struct buf value = {0};
    if (admin->word)
        return host_adopt_mount(admin->word);
    enum err_code code = host_admin_get(admin, FLEET_ADOPTION_KEY, &item);
    if (code != ERR_OK)
        return cmd_fail_reading("host", code, &admin->err);
    struct fleet_adoption adoption = {admin->response.cluster_id, host_admin_now()};
    /* Hosts follow only a later adoption, so the time must rise even if this clock is behind. */
    if (item && fleet_adoption_decode(item->value, &previous) && previous.time >= adoption.time &&
        previous.time < INT64_MAX)
        adoption.time = previous.time + 1;
    fleet_adoption_encode(&adoption, &value);
    code = replace(admin, FLEET_ADOPTION_KEY, item, &value);
    if (code == ERR_OK)
        (void)puts("hosts now replace their copies with the state of this cluster");
    return host_admin_finish(admin, code);
}

/* Sets *ret_changed to the time of the previous change. */
static enum err_code change_key(struct host_admin *admin, bool finishes, kv_time *ret_changed)
{
    const struct kv_item *item;
    struct fleet_key key;
    struct buf value = {0};
    enum err_code code = host_admin_get(admin, FLEET_KEY_KEY, &item);
    if (code != ERR_OK)
        return code;
    if (!item || !fleet_key_decode(item->value, &key))
        return err_set(&admin->err, ERR_INVALID,
                       "there is no fleet key: no member has been started with --listen-hosts");
    if (finishes && !key.has_next)
        return err_set(&admin->err, ERR_INVALID,
                       "no new key is announced: run \"concordfs host rekey\" first");
    *ret_changed = item->mod_time;
    if (!finishes && key.has_next)
        return ERR_OK;
    key.current = finishes ? key.next : key.current;
    key.has_next = !finishes;
    key_draw(key.next.bytes, sizeof key.next.bytes);
    fleet_key_encode(&key, &value);
    return replace(admin, FLEET_KEY_KEY, item, &value);
}

/* Returns the last time at which an absent host was certainly connected. The end of a broken stream
 * proves nothing, because a member may notice it much later. */
static kv_time last_contact(const struct survey *survey, const struct survey_host *host)
{
    const struct report_entry *entry = host->presence.entry;
    if (!entry)
        return host->record.seen;
    int64_t contact_ms = entry->report.has_stopped ? entry->seen_ms : entry->connected_ms;
    kv_time reported = roster_view_last_seen(
        &survey->view, &(struct presence){.seen_ms = contact_ms}, 0, survey->polled);
    return reported > host->record.seen ? reported : host->record.seen;
}

static bool may_lack_key(const struct survey *survey, const struct survey_host *host,
                         kv_time announced)
{
    return !host->member_id && !host->presence.is_connected &&
           last_contact(survey, host) < announced + CLOCK_TOLERANCE_MS * NS_PER_MS;
}

static void print_stranded(const struct survey *survey, kv_time announced)
{
    size_t count = 0;
    for (size_t i = 0; i < survey->host_count; i++)
        count += may_lack_key(survey, &survey->hosts[i], announced);
    if (count)
        cmd_warn("host",
                 "%zu host%s may have missed the new key. Such a host is locked out with old files "
                 "until it is restarted with a new invitation (--join):",
                 count, host_admin_plural(count));
    for (size_t i = 0; i < survey->host_count; i++) {
        const struct survey_host *host = &survey->hosts[i];
        char id[MEMBER_KEY_TEXT_SIZE];
        survey_format_id(host, id);
        if (may_lack_key(survey, host, announced))
            terminal_print_line(stderr, "  %s (group %s, id %s)", host->record.name,
                                host->record.group, id);
    }
}

/* The key has changed, so a failure here is only a warning. */
static void warn_of_stranded(struct host_admin *admin, kv_time announced)
{
    struct survey *survey;
    (void)fflush(stdout);
    if (host_admin_survey(admin, &survey) == ERR_OK) {
        survey_sort(survey);
        print_stranded(survey, announced);
    } else {
        cmd_warn("host",
                 "cannot tell which hosts have missed the new key; look for them in \"concordfs "
                 "host list\": %s",
                 admin->err.text);
    }
    survey_free(survey);
}

int cmd_host_rekey(struct host_admin *admin)
{
    bool finishes = admin->finishes;
    kv_time announced = 0;
    enum err_code code = algorithm_require_basics(&admin->err);
    if (code == ERR_OK)
        code = change_key(admin, finishes, &announced);
    if (code == ERR_OK)
        (void)puts(finishes
                       ? "the members use the new fleet key; hosts and invitations that do not "
                         "have it need a new invitation"
                       : "a new fleet key is announced; when all hosts have been connected, "
                         "run \"concordfs host rekey --finish\"");
    if (code == ERR_OK && finishes)
        warn_of_stranded(admin, announced);
    return host_admin_finish(admin, code);
}
