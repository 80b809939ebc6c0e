#include "cluster/mirror/member_feeder.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/fleet/cluster_choice.h"
#include "cluster/platform/textfile.h"
#include "cluster/mirror/host_identity.h"
#include "cluster/mirror/member_link.h"
#include "cluster/net/tls_context.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"

/* An election, or many hosts that boot at once, must not fail a first mount. */
#define BUSY_ROUNDS_MAX 2

#define IGNORED_FILE "ignored-invitation"

struct member_feeder {
    struct feeder feeder;
    struct mirror_feeder input;
    struct feeder_context context;
    struct disk *disk;
    struct host_identity identity;
    struct host_invitation earlier; /* the one that was stored before this start */
    struct buf stored;              /* the text of the file */
    char name[FLEET_NAME_SIZE];
    char mark[sizeof "0123456789abcdef\n"]; /* of the invitation, for IGNORED_FILE */
    bool is_ignored;
    struct member_link *link;
    unsigned busy_rounds;
    bool has_fed; /* on this stream */
    void (*closed)(void *context);
    void *closed_context;
};

static void say(const struct member_feeder *own, enum log_level level, const char *what,
                const char *detail)
{
    char *line = mem_xformat("%s%s", what, detail);
    own->context.say(own->context.context, level, line);
    free(line);
}

/* ---- the file ---- */

static enum err_code store(struct member_feeder *own, struct err *err)
{
    struct buf text = {0};
    enum err_code code = ERR_OK;
    host_identity_format(&own->identity, &text);
    if (!bytes_equal(buf_bytes(&text), buf_bytes(&own->stored)))
        code = textfile_write(own->disk, MEMBER_FEEDER_FILE, buf_bytes(&text), err);
    if (code == ERR_OK)
        buf_assign(&own->stored, buf_bytes(&text));
    buf_release(&text);
    return code;
}

/* A full disk must not keep a host from serving its copy. */
static void store_or_warn(struct member_feeder *own)
{
    struct err err;
    if (store(own, &err) != ERR_OK)
        say(own, LOG_LEVEL_WARNING, "cannot store the enrolment: ", err.text);
}

static enum err_code load(struct member_feeder *own, struct err *err)
{
    enum err_code code = textfile_read(own->disk, MEMBER_FEEDER_FILE, &own->stored, err);
    if (code == ERR_OK && host_identity_parse(buf_bytes(&own->stored), &own->identity))
        return ERR_OK;
    memset(&own->identity, 0, sizeof own->identity);
    if (code == ERR_NOT_FOUND)
        return err_set(err, code, "this host has no invitation: give one with --join");
    if (code != ERR_OK && code != ERR_CORRUPT)
        return code;
    return err_set_path(err, ERR_CORRUPT,
                        "\"%s/" MEMBER_FEEDER_FILE "\" is damaged: give an invitation with --join",
                        own->context.data_path);
}

bool member_feeder_is_enrolled(const char *data_path)
{
    struct member_feeder own = {.context.data_path = data_path};
    bool is_enrolled = disk_posix_new(data_path, &own.disk, NULL) == ERR_OK &&
                       load(&own, &(struct err){0}) == ERR_OK && own.identity.group[0];
    disk_posix_free(own.disk);
    buf_release(&own.stored);
    return is_enrolled;
}

/* ---- an ignored invitation ---- */

static void store_ignored(struct member_feeder *own)
{
    struct err err;
    if (textfile_write(own->disk, IGNORED_FILE, bytes_of_text(own->mark), &err) != ERR_OK)
        say(own, LOG_LEVEL_WARNING, "cannot store the enrolment: ", err.text);
}

/* The mark covers the prefix of the copy, so the warning ends if that is replaced. */
static void load_ignored(struct member_feeder *own, const struct member_feeder_options *options)
{
    const struct host_invitation *invitation = &own->identity.invitation;
    struct buf stored = {0};
    struct err err;
    (void)snprintf(own->mark, sizeof own->mark, "%016" PRIx64 "\n",
                   hash_bytes(hash_bytes(options->shown->has_copy, options->shown->source.prefix),
                              bytes_of(invitation->secret, sizeof invitation->secret)));
    if (textfile_read(own->disk, IGNORED_FILE, &stored, &err) == ERR_OK) {
        own->is_ignored = (options->is_successor && !options->invitation.size) ||
                          bytes_equal(buf_bytes(&stored), bytes_of_text(own->mark));
        if (!own->is_ignored && textfile_remove(own->disk, IGNORED_FILE, &err) != ERR_OK)
            say(own, LOG_LEVEL_WARNING, "", err.text);
    }
    buf_release(&stored);
}

/* ---- the start ---- */

static enum err_code prepare(struct member_feeder *own, const struct member_feeder_options *options,
                             struct err *err)
{
    struct host_identity *identity = &own->identity;
    struct host_invitation invitation;
    uint8_t machine[FLEET_MACHINE_SIZE];
    if (options->name && !fleet_name_is_valid(bytes_of_text(options->name)))
        return err_set(
            err, ERR_INVALID,
            "the name of a host must consist of up to 64 letters, digits and \".-_\", not \"%s\"",
            options->name);
    if (tls_require_own_keys(err) != ERR_OK)
        return ERR_NOT_CAPABLE;
    enum err_code loaded = load(own, err);
    /* With an invitation, a missing or damaged identity is no error, because a new one is made. */
    if (loaded && (!options->invitation.size || (loaded != ERR_NOT_FOUND && loaded != ERR_CORRUPT)))
        return loaded;
    own->earlier = identity->invitation;
    if (options->invitation.size) {
        if (host_invitation_parse(options->invitation, &invitation, err) != ERR_OK)
            return ERR_INVALID;
        host_identity_invite(identity, &invitation);
    }
    if (options->name)
        (void)snprintf(identity->name, sizeof identity->name, "%s", options->name);
    host_machine_get(machine);
    host_identity_claim(identity, machine);
    load_ignored(own, options);
    if (loaded != ERR_OK)
        return store(own, err);
    store_or_warn(own);
    return ERR_OK;
}

/* ---- events of the link ---- */

static struct feed_position on_begin(void *context)
{
    struct member_feeder *own = context;
    own->has_fed = false;
    return mirror_connect(own->context.mirror, &own->input);
}

static void on_feed(void *context, struct bytes message)
{
    struct member_feeder *own = context;
    const char *address = member_link_address(own->link);
    if (!own->has_fed && address)
        say(own, LOG_LEVEL_NOTICE, "connected to ", address);
    if (!own->has_fed && member_link_uses_copy(own->link)) /* a restored cluster */
        say(own, LOG_LEVEL_WARNING, CLUSTER_CHOICE_WARNING, "");
    own->has_fed = true;
    own->busy_rounds = 0;
    mirror_receive(own->context.mirror, message);
    member_link_pause(own->link, !mirror_wants_input(own->context.mirror));
}

/* Tells the daemon that the source is unreachable: at once if the copy waits for an adoption, and
 * otherwise after a round of all addresses. Members that are only busy get BUSY_ROUNDS_MAX
 * rounds. */
static void on_lost(void *context, const struct err *why, bool is_last)
{
    struct member_feeder *own = context;
    mirror_disconnect(own->context.mirror, why->text);
    if (why->code == ERR_CONFLICT ||
        (is_last && (why->code != ERR_NO_LEADER || ++own->busy_rounds >= BUSY_ROUNDS_MAX)))
        own->context.unreachable(own->context.context, why);
}

static void on_welcomed(void *context, const char *group, const struct fleet_directory *directory)
{
    struct member_feeder *own = context;
    /* After a long absence, the host enrols again with its stored invitation. */
    if (own->is_ignored && own->earlier.group[0])
        own->identity.invitation = own->earlier;
    host_identity_learn(&own->identity, group, directory);
    store_or_warn(own);
}

static void on_ignored(void *context)
{
    struct member_feeder *own = context;
    if (!own->is_ignored)
        store_ignored(own);
    own->is_ignored = true;
}

static void on_retry(void *context)
{
    struct member_feeder *own = context;
    own->context.retry(own->context.context);
}

static bool is_retired(void *context, const struct member_key *key)
{
    const struct member_feeder *own = context;
    return host_identity_has_retired(&own->identity, key);
}

/* ---- calls of the mirror ---- */

static struct member_link *link_of(struct mirror_feeder *input)
{
    return container_of(input, struct member_feeder, input)->link;
}

static void on_failed(struct mirror_feeder *input, const struct err *why)
{
    member_link_suspend(link_of(input), why->code);
}

static void request_barrier(struct mirror_feeder *input, uint64_t barrier)
{
    member_link_request_barrier(link_of(input), barrier);
}

static void on_drained(struct mirror_feeder *input)
{
    member_link_pause(link_of(input), false);
}

/* ---- calls of the daemon ---- */

static struct member_feeder *own_of(struct feeder *feeder)
{
    return container_of(feeder, struct member_feeder, feeder);
}

static void report(struct feeder *feeder, const struct host_report *state)
{
    member_link_report(own_of(feeder)->link, state);
}

static const char *group_of(const struct host_identity *identity)
{
    return identity->group[0] ? identity->group : identity->invitation.group;
}

static void identify(struct feeder *feeder, struct feeder_identity *ret)
{
    static_assert(FEEDER_NAME_SIZE == FLEET_NAME_SIZE, "names are copied whole");
    const struct member_feeder *own = own_of(feeder);
    memcpy(ret->name, own->name, sizeof ret->name);
    memcpy(ret->group, group_of(&own->identity), sizeof ret->group);
}

static enum feeder_invitation get_invitation(struct feeder *feeder)
{
    const struct member_feeder *own = own_of(feeder);
    if (own->is_ignored)
        return FEEDER_INVITATION_IGNORED;
    return own->identity.has_new_invitation ? FEEDER_INVITATION_NEW : FEEDER_INVITATION_SETTLED;
}

static void describe(struct feeder *feeder, const struct status_writer *to)
{
    const struct member_feeder *own = own_of(feeder);
    const struct host_identity *identity = &own->identity;
    const char *address = member_link_address(own->link);
    struct member_key id;
    char text[MEMBER_KEY_TEXT_SIZE];
    key_of_secret(&identity->key, &id);
    member_key_format(&id, text);
    status_write_text(to, STATUS_NAME, own->name);
    status_write_text(to, STATUS_HOST, text);
    status_write_text(to, STATUS_GROUP, group_of(identity));
    status_write_text(to, STATUS_SOURCE, address ? address : "none");
}

static void reconnect(struct feeder *feeder)
{
    mirror_disconnect(own_of(feeder)->context.mirror, NULL);
    member_link_reconnect(own_of(feeder)->link);
}

static void keep_enrolment(struct feeder *feeder)
{
    own_of(feeder)->identity.has_new_key = false;
    store_or_warn(own_of(feeder));
}

static void feeder_free(struct member_feeder *own)
{
    disk_posix_free(own->disk);
    buf_release(&own->stored);
    free(own);
}

static void on_link_closed(void *context)
{
    struct member_feeder *own = context;
    void (*closed)(void *context) = own->closed;
    void *closed_context = own->closed_context;
    feeder_free(own);
    closed(closed_context);
}

static void on_withdrawn(void *context, const struct err *why)
{
    struct member_feeder *own = context;
    if (why) {
        say(own, LOG_LEVEL_WARNING,
            "this host may stay enrolled until \"concordfs host forget\": ", why->text);
    } else {
        own->identity.group[0] = '\0';
        store_or_warn(own);
    }
    member_link_close(own->link, on_link_closed, own);
}

static void close_feeder(struct feeder *feeder, void (*closed)(void *context), void *context)
{
    struct member_feeder *own = own_of(feeder);
    own->closed = closed;
    own->closed_context = context;
    mirror_disconnect(own->context.mirror, NULL);
    /* If no mount with this key has succeeded but the host may be enrolled, it withdraws. That
     * returns the use of its invitation. */
    if (own->identity.has_new_key && (member_link_has_greeted(own->link) || own->identity.group[0]))
        member_link_withdraw(own->link, on_withdrawn);
    else
        member_link_close(own->link, on_link_closed, own);
}

/* A source that is too long for the record leaves the role unknown. */
static struct fleet_role role_of(const struct member_feeder_options *options)
{
    struct fleet_role role = {.kind = options->is_sync ? FLEET_KIND_SYNC : FLEET_KIND_MOUNT};
    const char *source = options->source    ? options->source
                         : options->is_sync ? ""
                                            : FLEET_SOURCE_WHOLE;
    size_t size = (size_t)snprintf(role.source, sizeof role.source, "%s", source);
    return size < sizeof role.source ? role : (struct fleet_role){0};
}

static void open_link(struct member_feeder *own, const struct member_feeder_options *given)
{
    static const struct member_link_events events = {.begin = on_begin,
                                                     .feed = on_feed,
                                                     .lost = on_lost,
                                                     .welcomed = on_welcomed,
                                                     .ignored = on_ignored,
                                                     .retry = on_retry,
                                                     .is_retired = is_retired};
    struct mirror_state fed;
    mirror_state_get(own->context.mirror, &fed);
    const struct host_identity *identity = &own->identity;
    struct member_link_options options = {
        .loop = own->context.loop,
        .invitation = &identity->invitation,
        .learned = identity->learned.key_count ? &identity->learned : NULL,
        .has_new_invitation = identity->has_new_invitation,
        .shows_copy = given->shown->has_copy && !fed.has_copy,
        .key = identity->key,
        .name = own->name,
        .mountpoint = given->mountpoint,
        .role = role_of(given),
        .events = &events,
        .context = own};
    memcpy(options.machine, identity->machine, sizeof options.machine);
    memcpy(own->name, identity->name, sizeof own->name);
    if (!own->name[0])
        host_name_get(own->name);
    own->link = member_link_new(&options);
}

enum err_code member_feeder_open(struct feeder **ret, const struct feeder_context *context,
                                 const struct member_feeder_options *options, struct err *err)
{
    struct member_feeder *own = mem_xzalloc(sizeof *own);
    own->feeder = (struct feeder){.identify = identify,
                                  .invitation = get_invitation,
                                  .report = report,
                                  .describe = describe,
                                  .reconnect = reconnect,
                                  .keep_enrolment = keep_enrolment,
                                  .close = close_feeder};
    own->input = (struct mirror_feeder){
        .failed = on_failed, .request_barrier = request_barrier, .drained = on_drained};
    own->context = *context;
    enum err_code code = disk_posix_new(context->data_path, &own->disk, err);
    if (code == ERR_OK)
        code = prepare(own, options, err);
    if (code != ERR_OK) {
        feeder_free(own);
        return code;
    }
    open_link(own, options);
    *ret = &own->feeder;
    return ERR_OK;
}
