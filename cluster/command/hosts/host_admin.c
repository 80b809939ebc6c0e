#include "cluster/command/hosts/host_admin.h"

#include "cluster/command/hosts/survey.h"
#include "cluster/platform/clock.h"

#define ID_DIGITS_MIN 8

int host_admin_finish(struct host_admin *admin, enum err_code code)
{
    return code == ERR_OK ? cmd_finish("host", CMD_OK) : cmd_fail("host", code, &admin->err);
}

enum err_code host_admin_connect(struct host_admin *admin)
{
    if (admin->flags.remote.endpoints)
        return err_set(&admin->err, ERR_NOT_CAPABLE,
                       "hosts cannot be managed over --endpoints: run the command on a member");
    return admin->client.is_open
               ? ERR_OK
               : client_open_at(&admin->client, &admin->flags.remote, &admin->err);
}

enum err_code host_admin_commit(struct host_admin *admin, struct fleet_txn *txn)
{
    struct socket_request request = {.kind = SOCKET_TXN, .txn = txn->txn};
    enum err_code code = host_admin_connect(admin);
    if (code == ERR_OK)
        code = client_call(&admin->client, &request, &admin->response, &admin->err);
    if (code == ERR_OK && !admin->response.result.txn.succeeded)
        code =
            err_set(&admin->err, ERR_CONFLICT,
                    "another command changed the hosts or invitations at the same time; try again");
    fleet_txn_release(txn);
    return code;
}

enum err_code host_admin_commit_above(struct host_admin *admin, struct fleet_txn *txn, size_t count)
{
    return txn->txn.success_count > count ? host_admin_commit(admin, txn) : ERR_OK;
}

enum err_code host_admin_get(struct host_admin *admin, const char *key, const struct kv_item **ret)
{
    struct socket_request request = {.kind = SOCKET_RANGE,
                                     .range = {.key = bytes_of_text(key), .want_times = true}};
    const struct kv_range_result *result = &admin->response.result.range;
    enum err_code code = host_admin_connect(admin);
    if (code == ERR_OK)
        code = client_call(&admin->client, &request, &admin->response, &admin->err);
    *ret = code == ERR_OK && result->count ? result->items : NULL;
    return code;
}

enum err_code host_admin_walk(struct host_admin *admin, const char *prefix,
                              enum err_code (*each)(void *context, const struct kv_item *item),
                              void *context)
{
    struct buf end = {0};
    struct client_header header;
    kv_prefix_end(&end, bytes_of_text(prefix));
    struct client_range walk = {
        .range = {.key = bytes_of_text(prefix), .range_end = buf_bytes(&end), .any_total = true},
        .each = each,
        .context = context};
    enum err_code code = host_admin_connect(admin);
    if (code == ERR_OK)
        code = client_range(&admin->client, &walk, &header, &admin->err);
    buf_release(&end);
    return code;
}

/* The version of an invitation's key counts its uses. The key that follows it, if there is one,
 * counts the uses that were refunded (cluster/fleet/records.h). So each invitation is held back
 * until the next key has been read. */
struct invitation_walk {
    void (*each)(void *context, const struct fleet_invitation *record);
    void *context;
    struct buf key, value;
    int64_t version;
};

static void pass_invitation(struct invitation_walk *walk, int64_t refunds)
{
    struct kv_item item = {.value = buf_bytes(&walk->value), .version = walk->version - refunds};
    struct fleet_invitation record;
    if (walk->key.size && fleet_invitation_decode(&item, &record)) {
        record.refunded = refunds;
        walk->each(walk->context, &record);
    }
    buf_clear(&walk->key);
}

static enum err_code take_invitation(void *context, const struct kv_item *item)
{
    struct invitation_walk *walk = context;
    kv_time expires;
    if (fleet_refunds_decode(item, &expires)) {
        pass_invitation(walk,
                        bytes_starts_with(item->key, buf_bytes(&walk->key)) ? item->version : 0);
        return ERR_OK;
    }
    pass_invitation(walk, 0);
    buf_assign(&walk->key, item->key);
    buf_assign(&walk->value, item->value);
    walk->version = item->version;
    return ERR_OK;
}

enum err_code host_admin_walk_invitations(struct host_admin *admin,
                                          void (*each)(void *context,
                                                       const struct fleet_invitation *record),
                                          void *context)
{
    struct invitation_walk walk = {.each = each, .context = context};
    enum err_code code = host_admin_walk(admin, FLEET_INVITATION_PREFIX, take_invitation, &walk);
    if (code == ERR_OK)
        pass_invitation(&walk, 0);
    buf_release(&walk.key);
    buf_release(&walk.value);
    return code;
}

enum err_code host_admin_survey(struct host_admin *admin, struct survey **ret)
{
    struct survey_options options = {.group = admin->group, .change_limit = 1};
    *ret = NULL;
    enum err_code code = host_admin_connect(admin);
    if (code == ERR_OK)
        code = survey_open(ret, &admin->client, &options, &admin->err);
    return code ? code : survey_complete(*ret, &admin->err);
}

bool host_admin_names(const char *word, const struct fleet_host *host)
{
    char id[MEMBER_KEY_TEXT_SIZE];
    size_t size = strlen(word);
    member_key_format(&host->id, id);
    /* A host chooses its name, so a name must not hide the id of another. */
    bool is_id = member_key_parse(word, &(struct member_key){0});
    return (!is_id && strcmp(host->name, word) == 0) ||
           (size >= ID_DIGITS_MIN && strncmp(id, word, size) == 0);
}

/* Returns true for two different mounts of one machine. Clones of an image may share a machine id,
 * but then they also share their mount points, so these must differ. Without a machine id, the
 * addresses are compared. */
static bool are_of_one_machine(const struct fleet_host *left, const struct fleet_host *right)
{
    static const uint8_t none[FLEET_MACHINE_SIZE];
    bool has_id = memcmp(left->machine, none, sizeof none) != 0;
    return memcmp(left->machine, right->machine, sizeof none) == 0 &&
           (has_id || strcmp(left->address, right->address) == 0) &&
           strcmp(left->name, right->name) == 0 && strcmp(left->mountpoint, right->mountpoint) != 0;
}

enum err_code host_admin_require_machine(struct host_admin *admin, const struct buf *hosts)
{
    const struct fleet_host *all = (const struct fleet_host *)(const void *)hosts->data;
    size_t count = hosts->size / sizeof *all;
    if (count == 0)
        return err_set(&admin->err, ERR_NOT_FOUND, "no host has the name or id \"%s\"",
                       admin->word);
    for (size_t i = 1; i < count; i++)
        for (size_t j = 0; j < i; j++)
            if (!are_of_one_machine(&all[i], &all[j]))
                return err_set(&admin->err, ERR_INVALID,
                               "\"%s\" matches %zu hosts: use an id from \"concordfs host list\"",
                               admin->word, count);
    return ERR_OK;
}

bool host_admin_selects(const struct host_admin *admin, const struct survey_host *host)
{
    return !host->member_id && host_admin_names(admin->word, &host->record);
}

enum err_code host_admin_check_selection(struct host_admin *admin, const struct survey *survey)
{
    struct buf hosts = {0};
    for (size_t i = 0; i < survey->host_count; i++)
        if (host_admin_selects(admin, &survey->hosts[i]))
            buf_append(&hosts, bytes_of(&survey->hosts[i].record, sizeof(struct fleet_host)));
    enum err_code code = host_admin_require_machine(admin, &hosts);
    buf_release(&hosts);
    return code;
}

int host_admin_parse_invitation(const struct host_admin *admin, uint64_t *ret)
{
    uint8_t id[sizeof *ret] = {0};
    if (admin->invitation && !hex_parse(admin->invitation, id, sizeof id))
        return cmd_usage("host", "--invitation takes an id from \"concordfs host invitations\"");
    *ret = get_be64(id);
    return CMD_OK;
}

const char *host_admin_plural(size_t count)
{
    return count == 1 ? "" : "s";
}

kv_time host_admin_now(void)
{
    return clock_wall_ns(clock_system());
}
