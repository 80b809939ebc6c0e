/* An enrolment is a chain of kv requests. It reads the record of the host (on_host_read), which is
 * enough for a known host with its usual invitation. Otherwise it reads the host's revocation and
 * the invitation, and then enrols or refuses the host (on_invitation_read). If the guarded write of
 * an enrolment loses a race, the chain begins again, up to ATTEMPTS_MAX times.
 *
 * Only the first of these reads is linearizable. The others follow it, and so are no older.
 *
 * No value counts the uses of an invitation. Each enrolment puts its key again, unchanged, which
 * raises the version of that key. Each refund does the same with a second key (records.h).
 */
#include "cluster/fleet/enrolment.h"

#include "cluster/fleet/cluster_choice.h"
#include "cluster/fleet/lockout.h"

#define TIMEOUT_MS 3000
#define ATTEMPTS_MAX 3
#define PREDECESSORS_MAX 32 /* limits the records that one use can make */
/* A host that keeps changing its name or address must not fill the log. */
#define RENAME_INTERVAL_NS (60 * NS_PER_S)

static void read_host(struct enrolment *enrolment);
static void on_invitation_read(struct kv_request *request, enum err_code code);

static struct enrolment *enrolment_of(struct kv_request *request)
{
    return container_of(request, struct enrolment, request);
}

static const struct kv_item *item_of(const struct kv_request *request)
{
    return request->result.range.count ? request->result.range.items : NULL;
}

static void submit(struct enrolment *enrolment, struct kv_request request)
{
    kv_request_release(&enrolment->request);
    enrolment->request = request;
    enrolment->request.timeout_ms = TIMEOUT_MS;
    enrolment->request.privileged = true;
    kv_submit(enrolment->kv, &enrolment->request);
}

static void get(struct enrolment *enrolment, struct bytes key, bool is_serializable,
                void (*done)(struct kv_request *request, enum err_code code))
{
    submit(enrolment, (struct kv_request){.kind = KV_RANGE,
                                          .range = {.key = key, .serializable = is_serializable},
                                          .done = done});
}

/* Reads the invitation, and its refunds if it has any. */
static void get_invitation(struct enrolment *enrolment, uint64_t id,
                           void (*done)(struct kv_request *request, enum err_code code))
{
    struct bytes last = fleet_refunds_key(id, enrolment->end);
    struct kv_range range = {.key = fleet_numbered_key(FLEET_INVITATION_PREFIX, id, enrolment->key),
                             .range_end = bytes_of(last.data, last.size + 1),
                             .serializable = true};
    submit(enrolment, (struct kv_request){.kind = KV_RANGE, .range = range, .done = done});
}

static int64_t refunds_of(const struct kv_request *request)
{
    const struct kv_range_result *found = &request->result.range;
    kv_time expires;
    return found->count == 2 && fleet_refunds_decode(&found->items[1], &expires)
               ? found->items[1].version
               : 0;
}

/* Submits enrolment->txn, with a put of the host's record. */
static void put_host(struct enrolment *enrolment,
                     void (*done)(struct kv_request *request, enum err_code code))
{
    struct bytes key = fleet_host_key(FLEET_HOST_PREFIX, &enrolment->id, enrolment->key);
    struct buf value = {0};
    fleet_host_encode(&enrolment->host, &value);
    fleet_txn_require(&enrolment->txn, key, KV_COMPARE_MOD, KV_EQUAL, enrolment->host_revision);
    fleet_txn_put(&enrolment->txn, key, buf_bytes(&value));
    buf_release(&value);
    submit(enrolment, (struct kv_request){.kind = KV_TXN, .txn = enrolment->txn.txn, .done = done});
}

/* As put_host, for a host that has just connected. */
static void commit(struct enrolment *enrolment,
                   void (*done)(struct kv_request *request, enum err_code code))
{
    struct fleet_host *host = &enrolment->host;
    memcpy(host->name, enrolment->hello.name, sizeof host->name);
    memcpy(host->mountpoint, enrolment->hello.mountpoint, sizeof host->mountpoint);
    memcpy(host->address, enrolment->address, sizeof host->address);
    host->role = enrolment->hello.role;
    host->seen = enrolment->now;
    host->is_one_shot = enrolment->is_one_shot;
    host->stop = FLEET_STOP_NONE;
    put_host(enrolment, done);
}

/* Returns true after ending the enrolment, if the last request has failed. */
static bool try_fail(struct enrolment *enrolment, enum err_code code)
{
    if (code == ERR_OK && !enrolment->is_canceled)
        return false;
    const char *text = enrolment->request.err.text;
    code = code ? code : ERR_CANCELED;
    enrolment->done(enrolment, err_set(&enrolment->err, code, "%s", *text ? text : err_text(code)));
    return true;
}

static void refuse(struct enrolment *enrolment, const char *why)
{
    enrolment->done(enrolment, err_set(&enrolment->err, ERR_DENIED, "%s", why));
}

static void keep_prefix(struct enrolment *enrolment, struct bytes prefix)
{
    buf_assign(&enrolment->prefix, prefix);
    enrolment->host.prefix = buf_bytes(&enrolment->prefix);
}

/* ---- a known host ---- */

/* A failed write is ignored, so that a known host is served even if the cluster has no space. */
static void on_renewed(struct kv_request *request, enum err_code code)
{
    (void)code;
    enrolment_of(request)->done(enrolment_of(request), ERR_OK);
}

/* Admits a known host, and writes its record only if that is needed: once a day, at most once a
 * minute after a change, and at once if the record would keep waits from expecting the host, or
 * lacks its role. */
static void admit_known(struct enrolment *enrolment)
{
    const struct fleet_host *host = &enrolment->host;
    bool has_new_name = strcmp(host->name, enrolment->hello.name) != 0;
    bool is_renamed = has_new_name || strcmp(host->mountpoint, enrolment->hello.mountpoint) != 0 ||
                      strcmp(host->address, enrolment->address) != 0;
    const struct fleet_role *role = &enrolment->hello.role;
    bool has_new_role =
        host->role.kind != role->kind || strcmp(host->role.source, role->source) != 0;
    bool has_changed = is_renamed || has_new_role || host->is_one_shot != enrolment->is_one_shot;
    bool is_due = enrolment->now - host->seen > (has_changed ? RENAME_INTERVAL_NS : FLEET_DAY_NS);
    bool is_expected_again = host->stop || (host->is_one_shot && !enrolment->is_one_shot);
    bool is_upgraded = !host->role.kind && role->kind;
    if ((!has_new_name || enrolment->may_rename) && (is_due || is_expected_again || is_upgraded))
        commit(enrolment, on_renewed);
    else
        enrolment->done(enrolment, ERR_OK);
}

/* A machine without an id has zeros, which match any machine. */
static bool is_other_machine(const uint8_t *left, const uint8_t *right)
{
    static const uint8_t none[FLEET_MACHINE_SIZE];
    return memcmp(left, none, sizeof none) != 0 && memcmp(right, none, sizeof none) != 0 &&
           memcmp(left, right, sizeof none) != 0;
}

/* ---- an unknown host that has a copy, but no valid invitation ---- */

static void refuse_unknown(struct enrolment *enrolment, const char *cause)
{
    enrolment->done(
        enrolment,
        err_set(&enrolment->err, ERR_DENIED,
                "the cluster has no record of this host (%s), and %s. This host is "
                "locked out with old files until it is restarted with a new invitation (--join)",
                cause, enrolment->refusal));
}

static const char long_absence[] = "it was absent for more than 30 days";

/* If the write has failed, the host's next attempt repeats it. */
static void on_refusal_stored(struct kv_request *request, enum err_code code)
{
    (void)code;
    refuse_unknown(enrolment_of(request), long_absence);
}

static void on_expired_host_read(struct kv_request *request, enum err_code code)
{
    struct enrolment *enrolment = enrolment_of(request);
    struct fleet_host host;
    if (try_fail(enrolment, code))
        return;
    const struct kv_item *item = item_of(request);
    if (!item || !fleet_host_decode_below(FLEET_EXPIRED_PREFIX, item, &host)) {
        refuse_unknown(enrolment, "it was removed, is a clone, or is newer than a restored backup");
    } else if (enrolment->now - host.seen <= FLEET_DAY_NS) {
        refuse_unknown(enrolment, long_absence);
    } else {
        host.seen = enrolment->now;
        memcpy(host.address, enrolment->address, sizeof host.address);
        lockout_add_refusal(&enrolment->txn, &host, item->mod_revision);
        submit(enrolment, (struct kv_request){.kind = KV_TXN,
                                              .txn = enrolment->txn.txn,
                                              .done = on_refusal_stored});
    }
}

static void lock_out(struct enrolment *enrolment, const char *refusal)
{
    enrolment->refusal = refusal;
    get(enrolment, fleet_host_key(FLEET_EXPIRED_PREFIX, &enrolment->id, enrolment->key), true,
        on_expired_host_read);
}

/* ---- a new host, or one with a new invitation ---- */

static void on_committed(struct kv_request *request, enum err_code code)
{
    struct enrolment *enrolment = enrolment_of(request);
    if (try_fail(enrolment, code))
        return;
    enrolment->revision = request->revision;
    if (request->result.txn.succeeded)
        enrolment->done(enrolment, ERR_OK);
    else if (++enrolment->attempts < ATTEMPTS_MAX)
        read_host(enrolment);
    else
        enrolment->done(enrolment, err_set(&enrolment->err, ERR_BUSY, "its record keeps changing"));
}

static void enrol(struct enrolment *enrolment, const struct kv_item *item,
                  const struct fleet_invitation *invitation)
{
    struct fleet_txn *txn = &enrolment->txn;
    struct fleet_host *host = &enrolment->host;
    struct bytes revoked = fleet_host_key(FLEET_REVOKED_PREFIX, &enrolment->id, enrolment->key);
    *host = (struct fleet_host){.id = enrolment->id,
                                .invitation = fleet_invitation_id(invitation->hash),
                                .enrolled = enrolment->now,
                                .is_ephemeral = invitation->is_ephemeral};
    memcpy(host->group, invitation->group, sizeof host->group);
    memcpy(host->machine, enrolment->hello.machine, sizeof host->machine);
    keep_prefix(enrolment, invitation->prefix);
    fleet_txn_require(txn, item->key, KV_COMPARE_CREATE, KV_EQUAL, item->create_revision);
    /* A use must be left. The version is 1 after the creation, and 1 more for each use. */
    if (!enrolment->is_successor)
        fleet_txn_require(txn, item->key, KV_COMPARE_VERSION, KV_LESS,
                          invitation->uses + refunds_of(&enrolment->request) + 1);
    fleet_txn_require(txn, revoked, KV_COMPARE_MOD, KV_EQUAL, enrolment->revocation_revision);
    fleet_txn_put(txn, item->key, item->value);
    fleet_txn_delete(txn, revoked);
    lockout_add_removal(txn, &enrolment->id);
    commit(enrolment, on_committed);
}

static const char used_up[] =
    "the invitation is used up: create a new one with \"concordfs host invite\"";

static bool is_predecessor(const struct enrolment *enrolment, const struct fleet_host *host)
{
    return host->invitation == fleet_invitation_id(enrolment->hash) &&
           strcmp(host->name, enrolment->hello.name) == 0 &&
           strcmp(host->mountpoint, enrolment->hello.mountpoint) == 0;
}

/* An ephemeral invitation is used up. The host may still enrol if it succeeds hosts of the same
 * name and folder that are all gone. If one looks connected, its end may not be known here yet, so
 * the host is told to try again. */
static void on_predecessors_read(struct kv_request *request, enum err_code code)
{
    struct enrolment *enrolment = enrolment_of(request);
    size_t count = 0, connected = 0;
    if (try_fail(enrolment, code))
        return;
    for (size_t i = 0; i < request->result.range.count; i++) {
        struct fleet_host host;
        if (fleet_host_decode(&request->result.range.items[i], &host) &&
            is_predecessor(enrolment, &host)) {
            count++;
            connected += enrolment->is_connected(enrolment, &host.id);
        }
    }
    enrolment->is_successor = count && count < PREDECESSORS_MAX && !connected;
    if (enrolment->is_successor)
        get_invitation(enrolment, fleet_invitation_id(enrolment->hash), on_invitation_read);
    else if (connected)
        enrolment->done(enrolment, err_set(&enrolment->err, ERR_BUSY,
                                           "a host of this name is connected, and %s", used_up));
    else
        refuse(enrolment, used_up);
}

static void read_predecessors(struct enrolment *enrolment)
{
    struct kv_range hosts = {.key = BYTES_LITERAL(FLEET_HOST_PREFIX),
                             .range_end = BYTES_LITERAL(FLEET_HOST_END),
                             .serializable = true};
    submit(enrolment,
           (struct kv_request){.kind = KV_RANGE, .range = hosts, .done = on_predecessors_read});
}

static const char unknown[] =
    "the invitation is unknown or was revoked: create a new one with \"concordfs host invite\"";

/* Returns NULL if the invitation can be used. Fills ret unless it is unknown. */
static const char *find_refusal(const struct enrolment *enrolment, const struct kv_item *item,
                                struct fleet_invitation *ret)
{
    if (!item || !fleet_invitation_decode(item, ret) ||
        memcmp(ret->hash, enrolment->hash, sizeof ret->hash) != 0)
        return unknown;
    if (ret->expires <= enrolment->now)
        return "the invitation has expired: create a new one with \"concordfs host invite\"";
    if (ret->used - refunds_of(&enrolment->request) >= ret->uses && !enrolment->is_successor)
        return used_up;
    return NULL;
}

static void on_invitation_read(struct kv_request *request, enum err_code code)
{
    struct enrolment *enrolment = enrolment_of(request);
    struct fleet_invitation invitation;
    if (try_fail(enrolment, code))
        return;
    const struct kv_item *item = item_of(request);
    const char *refusal = find_refusal(enrolment, item, &invitation);
    bool has_copy = enrolment->hello.position.cluster_id != 0;
    /* A new invitation for another prefix is ignored. The host would reject the files of that
     * prefix, and could not get its old record back if its first invitation is used up. */
    enrolment->ignores_invitation = refusal != unknown && enrolment->is_known &&
                                    (has_copy || enrolment->hello.shows_copy) &&
                                    !bytes_equal(invitation.prefix, enrolment->host.prefix);
    if (!refusal && !enrolment->ignores_invitation)
        enrol(enrolment, item, &invitation);
    else if (enrolment->is_known)
        admit_known(enrolment);
    else if (refusal == used_up && invitation.is_ephemeral)
        read_predecessors(enrolment);
    else if (has_copy)
        lock_out(enrolment, refusal);
    else
        refuse(enrolment, refusal);
}

static void on_revocation_read(struct kv_request *request, enum err_code code)
{
    struct enrolment *enrolment = enrolment_of(request);
    uint64_t invitation = fleet_invitation_id(enrolment->hash);
    struct fleet_revocation revocation;
    if (try_fail(enrolment, code))
        return;
    const struct kv_item *item = item_of(request);
    enrolment->revocation_revision = item ? item->mod_revision : 0;
    if (item && fleet_revocation_decode(item->value, &revocation) &&
        revocation.invitation == invitation)
        refuse(enrolment, "this host was revoked: it needs a new invitation");
    else
        get_invitation(enrolment, invitation, on_invitation_read);
}

/* ---- a host that withdraws ---- */

void enrolment_add_refund(struct fleet_txn *txn, const struct kv_item *invitation)
{
    struct fleet_invitation record;
    char key[FLEET_RECORD_KEY_SIZE];
    struct buf value = {0};
    if (!invitation || !fleet_invitation_decode(invitation, &record))
        return;
    fleet_refunds_encode(record.expires, &value);
    fleet_txn_put(txn, fleet_refunds_key(fleet_invitation_id(record.hash), key), buf_bytes(&value));
    buf_release(&value);
}

static void on_spent_invitation_read(struct kv_request *request, enum err_code code)
{
    struct enrolment *enrolment = enrolment_of(request);
    struct fleet_txn *txn = &enrolment->txn;
    if (try_fail(enrolment, code))
        return;
    struct bytes key = fleet_host_key(FLEET_HOST_PREFIX, &enrolment->id, enrolment->key);
    fleet_txn_require(txn, key, KV_COMPARE_MOD, KV_EQUAL, enrolment->host_revision);
    fleet_txn_delete(txn, key);
    enrolment_add_refund(txn, item_of(request));
    submit(enrolment, (struct kv_request){.kind = KV_TXN, .txn = txn->txn, .done = on_committed});
}

static void withdraw(struct enrolment *enrolment)
{
    kv_rev wanted = enrolment->withdrawn_revision;
    if (enrolment->is_known && (!wanted || wanted == enrolment->host_revision))
        get_invitation(enrolment, enrolment->host.invitation, on_spent_invitation_read);
    else
        enrolment->done(enrolment, ERR_OK);
}

/* ---- a host that has stopped ---- */

static void store_stop(struct enrolment *enrolment)
{
    struct fleet_host *host = &enrolment->host;
    struct fleet_last_run run = {0};
    enum fleet_stop stop =
        enrolment->is_known ? enrolment->find_stop(enrolment, &run) : FLEET_STOP_NONE;
    if (stop == FLEET_STOP_NONE || stop == host->stop) {
        enrolment->done(enrolment, ERR_OK);
        return;
    }
    host->stop = stop;
    host->last_run = run;
    put_host(enrolment, on_committed);
}

/* ---- every host ---- */

static void on_host_read(struct kv_request *request, enum err_code code)
{
    struct enrolment *enrolment = enrolment_of(request);
    struct fleet_host *host = &enrolment->host;
    if (try_fail(enrolment, code))
        return;
    const struct kv_item *item = item_of(request);
    enrolment->revision = request->revision;
    enrolment->host_revision = item ? item->mod_revision : 0;
    enrolment->is_known = item && fleet_host_decode(item, host);
    keep_prefix(enrolment, enrolment->is_known ? host->prefix : BYTES_EMPTY);
    if (enrolment->find_stop)
        store_stop(enrolment);
    else if (enrolment->is_known && is_other_machine(host->machine, enrolment->hello.machine))
        refuse(enrolment, "the key of this host belongs to another machine");
    else if (enrolment->hello.withdraws)
        withdraw(enrolment);
    else if (enrolment->is_known && host->invitation == fleet_invitation_id(enrolment->hash))
        admit_known(enrolment);
    else
        get(enrolment, fleet_host_key(FLEET_REVOKED_PREFIX, &enrolment->id, enrolment->key), true,
            on_revocation_read);
}

static void read_host(struct enrolment *enrolment)
{
    fleet_txn_release(&enrolment->txn);
    get(enrolment, fleet_host_key(FLEET_HOST_PREFIX, &enrolment->id, enrolment->key), false,
        on_host_read);
}

static void on_issuer_read(struct kv_request *request, enum err_code code)
{
    struct enrolment *enrolment = enrolment_of(request);
    if (try_fail(enrolment, code))
        return;
    enrolment->is_declined = !cluster_is_issuer(request, enrolment->hello.rank_max);
    if (enrolment->is_declined)
        refuse(enrolment, CLUSTER_CHOICE_DECLINED_TEXT);
    else
        read_host(enrolment);
}

void enrolment_start(struct enrolment *enrolment)
{
    key_hash(bytes_of(enrolment->hello.secret, sizeof enrolment->hello.secret), enrolment->hash);
    if (enrolment->needs_own_invitation)
        get_invitation(enrolment, fleet_invitation_id(enrolment->hash), on_issuer_read);
    else
        read_host(enrolment);
}

void enrolment_cancel(struct enrolment *enrolment)
{
    enrolment->is_canceled = true;
    kv_cancel(enrolment->kv, &enrolment->request);
}

void enrolment_release(struct enrolment *enrolment)
{
    kv_request_release(&enrolment->request);
    fleet_txn_release(&enrolment->txn);
    buf_release(&enrolment->prefix);
}
