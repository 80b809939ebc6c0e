/* The table of peers and the turns of its owner. What leaves is in peer_lane.c and peer_writer.c, connections are in
 * peer_connection.c. */
#include <stdlib.h>

#include "cluster/peer/peer_internal.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"

/* --- who they are ----------------------------------------------------------------------------- */

/* Of the first peer whose id is not below; count when there is none. */
static size_t place_of(const struct peers *peers, raft_id id)
{
    size_t place = 0;
    while (place < peers->count && peers->table[place]->id < id)
        place++;
    return place;
}

struct peer *peers_get(const struct peers *peers, raft_id id)
{
    size_t place = place_of(peers, id);
    return place < peers->count && peers->table[place]->id == id ? peers->table[place] : NULL;
}

static size_t removed_place(const struct peers *peers, raft_id id)
{
    size_t low = 0, high = peers->removed_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (peers->removed[middle] < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool peers_is_removed(const struct peers *peers, raft_id id)
{
    size_t place = removed_place(peers, id);
    return place < peers->removed_count && peers->removed[place] == id;
}

struct peer *peers_add(struct peers *peers, raft_id id)
{
    if (peers->count == RAFT_MEMBERS_MAX)
        return NULL;
    struct peer *peer = mem_xzalloc(sizeof(*peer));
    peer->id = id;
    peer_queue_init(&peer->messages, &peers->mem);
    for (int i = 0; i < PEER_CHANNEL_COUNT; i++) {
        list_init(&peer->lanes[i].frames);
        lane_hope(&peer->lanes[i]);
        peer->lanes[i].patience_ns = PEER_LOST_MS * NS_PER_MS;
    }
    size_t place = place_of(peers, id);
    memmove(peers->table + place + 1, peers->table + place,
            (peers->count - place) * sizeof(*peers->table));
    peers->table[place] = peer;
    peers->count++;
    return peer;
}

static void peer_free(struct peer *peer)
{
    peer_queue_release(&peer->messages);
    for (int i = 0; i < PEER_CHANNEL_COUNT; i++)
        lane_clear(&peer->lanes[i]);
    for (int i = 0; i < PEER_SOURCE_COUNT; i++)
        free(peer->hints[i]);
    free(peer->address);
    free(peer);
}

/* Its connections have left it. */
static void peer_take_out(struct peers *peers, struct peer *peer)
{
    size_t place = place_of(peers, peer->id);
    CHECK(place < peers->count && peers->table[place] == peer);
    peers->count--;
    memmove(peers->table + place, peers->table + place + 1,
            (peers->count - place) * sizeof(*peers->table));
    peer_free(peer);
}

static void lanes_end(struct peer *peer)
{
    for (int i = 0; i < PEER_CHANNEL_COUNT; i++) {
        if (peer->lanes[i].next)
            connection_end(peer->lanes[i].next, false);
        if (peer->lanes[i].connection)
            connection_end(peer->lanes[i].connection, false);
    }
}

static void connect_anew(struct peer *peer, enum peer_source source)
{
    lanes_end(peer);
    peer->tried = source;
    for (int i = 0; i < PEER_CHANNEL_COUNT; i++)
        lane_hope(&peer->lanes[i]);
}

static bool is_heard(const struct peer *peer)
{
    bool heard = false;
    for (int i = 0; i < PEER_CHANNEL_COUNT; i++)
        heard |= peer->incoming[i] != NULL;
    return heard;
}

void peers_drop_unknown(struct peers *peers, struct peer *peer)
{
    if (peer->learned && !is_heard(peer)) {
        peer->learned = false;      /* the address keeps the record alive while its lanes end */
        lanes_end(peer);
        free(peer->address);
        peer->address = NULL;
    }
    bool connected = is_heard(peer);
    for (int i = 0; i < PEER_CHANNEL_COUNT; i++)
        connected |= peer->lanes[i].connection || peer->lanes[i].next;
    if (!peer->address && !connected)
        peer_take_out(peers, peer);
}

void peers_hint(struct peers *peers, raft_id id, enum peer_source source, struct bytes address)
{
    struct peer *peer = peers_get(peers, id);
    if (!peer || !peer->address || peer->learned || !address.size || !frame_is_address(address))
        return;
    for (int i = 0; i < PEER_SOURCE_COUNT; i++) {
        const char *known = i == PEER_BY_MEMBERSHIP ? peer->address : peer->hints[i];
        if (known && bytes_equal(bytes_of_text(known), address))
            return;
    }
    const struct connection *connection = peer->lanes[PEER_RAFT].connection;
    bool is_connected = connection && connection->state == CONNECTION_OPEN;
    if (is_connected && source == peer->tried)
        return;
    free(peer->hints[source]);
    peer->hints[source] = bytes_to_text(address);
    TRACE(peers->options.trace, "peer hint id=" ID " address=%s", id, peer->hints[source]);
    if (!is_connected)
        connect_anew(peer, source);
}

void peers_learn(struct peers *peers, struct peer *peer, struct bytes address)
{
    bool is_known = peer->address && !peer->learned;
    peers_hint(peers, peer->id, PEER_BY_ITSELF, address);
    if (is_known || address.size == 0 ||
        (peer->address && bytes_equal(bytes_of_text(peer->address), address)))
        return;
    free(peer->address);
    peer->address = mem_xalloc(address.size + 1);
    memcpy(peer->address, address.data, address.size);
    peer->address[address.size] = 0;
    peer->learned = true;
    TRACE(peers->options.trace, "peer learned id=" ID " address=%s", peer->id, peer->address);
}

enum err_code peers_set(struct peers *peers, raft_id id, const char *address)
{
    if (id == peers->options.member_id || peers_is_removed(peers, id))
        return ERR_OK;
    struct peer *peer = peers_get(peers, id);
    if (!peer && !(peer = peers_add(peers, id)))
        return ERR_BUSY;
    bool was_learned = peer->learned;
    peer->learned = false;
    if (peer->address && strcmp(peer->address, address) == 0)
        return ERR_OK;
    if (was_learned) {      /* it may have moved since, and says no second hello */
        free(peer->hints[PEER_BY_ITSELF]);
        peer->hints[PEER_BY_ITSELF] = mem_xstrdup(peer->address);
    }
    bool is_there = peer->tried && strcmp(peer_place(peer), address) == 0;
    free(peer->address);
    peer->address = mem_xstrdup(address);
    peer->tried = PEER_BY_MEMBERSHIP;
    if (!is_there)
        connect_anew(peer, PEER_BY_MEMBERSHIP);
    TRACE(peers->options.trace, "peer set id=" ID " address=%s", id, address);
    return ERR_OK;
}

/* The address keeps the record alive while its connections leave one after the other. */
static void peer_end(struct peers *peers, struct peer *peer, bool removed)
{
    if (!peer->address)
        peer->address = mem_xstrdup("");
    peer->learned = false;
    for (int i = 0; i < PEER_CHANNEL_COUNT; i++) {
        struct connection *connection = peer->incoming[i];
        if (connection && removed)
            connection_refuse(connection, PEER_REFUSED_REMOVED, false,
                              "member " ID " was removed from cluster " ID,
                              peer->id, peers->options.cluster_id);
        else if (connection)
            connection_end(connection, false);
    }
    lanes_end(peer);
    peer_take_out(peers, peer);
}

static void remember_removed(struct peers *peers, raft_id id)
{
    size_t place = removed_place(peers, id);
    peers->removed =
        mem_xrealloc(peers->removed, (peers->removed_count + 1) * sizeof(*peers->removed));
    memmove(peers->removed + place + 1, peers->removed + place,
            (peers->removed_count - place) * sizeof(*peers->removed));
    peers->removed[place] = id;
    peers->removed_count++;
}

void peers_remove(struct peers *peers, raft_id id)
{
    struct peer *peer = peers_get(peers, id);
    if (peers_is_removed(peers, id))
        return;
    remember_removed(peers, id);
    TRACE(peers->options.trace, "peer removed id=" ID, id);
    if (!peer)
        return;
    for (int i = 0; i < PEER_CHANNEL_COUNT; i++)
        lane_flush(peers, peer, (enum peer_channel)i);
    peer_end(peers, peer, true);
}

void peers_forget(struct peers *peers, raft_id id)
{
    struct peer *peer = peers_get(peers, id);
    if (peer)
        peer_end(peers, peer, false);
}

void peers_release(struct peers *peers)
{
    LIST_FOR_EACH (link, &peers->connections)
        container_of(link, struct connection, link)->is_held = false;
}

void peers_reconnect(struct peers *peers, raft_id id)
{
    struct peer *peer = peers_get(peers, id);
    if (!peer || !peer->address)
        return;
    peer->unreachable = true;       /* what was on its way may not arrive */
    connect_anew(peer, PEER_BY_MEMBERSHIP);
}

void peers_try_now(struct peers *peers, raft_id id)
{
    struct peer *peer = peers_get(peers, id);
    if (peer)
        peer->lanes[PEER_RAFT].retry_ns = 0;
}

/* --- turns
 * ------------------------------------------------------------------------------------- */

void peers_flush(struct peers *peers)
{
    int64_t now = peers_now(peers);
    for (size_t i = 0; i < peers->count && !peers->closing; i++) {
        lanes_connect(peers, peers->table[i], now);
        for (int channel = 0; channel < PEER_CHANNEL_COUNT; channel++)
            lane_flush(peers, peers->table[i], (enum peer_channel)channel);
    }
    VERIFY(peers_validate(peers));
}

/* The handler may change the table: the next one is found by its id. */
static void tell_unreachable(struct peers *peers)
{
    const struct peers_handler *handler = &peers->options.handler;
    for (raft_id id = 0;;) {
        size_t place = place_of(peers, id);
        if (place == peers->count)
            return;
        struct peer *peer = peers->table[place];
        id = peer->id + 1;
        if (peer->unreachable || peer->snapshot_lost) {
            bool snapshot = peer->snapshot_lost;
            peer->unreachable = peer->snapshot_lost = false;
            if (handler->unreachable)
                handler->unreachable(handler->context, peer->id, snapshot);
        }
    }
}

void peers_turn(struct peers *peers, int64_t now_ns)
{
    if (peers->closing) {
        if (list_is_empty(&peers->connections))
            peers_finish(peers);
        return;
    }
    LIST_FOR_EACH_SAFE (link, &peers->connections) {
        struct connection *connection = container_of(link, struct connection, link);
        if (connection_has_deadline(connection) && connection->deadline_ns <= now_ns)
            connection_expired(connection);
    }
    for (size_t i = 0; i < peers->count; i++)
        lanes_connect(peers, peers->table[i], now_ns);
    tell_unreachable(peers);
    VERIFY(peers_validate(peers));
}

int64_t peers_next_wake_ns(const struct peers *peers)
{
    int64_t next = INT64_MAX;
    if (peers->closing)
        return list_is_empty(&peers->connections) ? 0 : next;
    for (size_t i = 0; i < peers->count; i++) {
        const struct peer *peer = peers->table[i];
        if (peer->unreachable || peer->snapshot_lost)
            return 0;
        for (int channel = 0; channel < PEER_CHANNEL_COUNT; channel++) {
            int64_t due = lane_next_ns(peers, peer, (enum peer_channel)channel);
            next = due < next ? due : next;
        }
    }
    LIST_FOR_EACH (link, &peers->connections) {
        const struct connection *connection = container_of(link, struct connection, link);
        if (connection_has_deadline(connection) && connection->deadline_ns < next)
            next = connection->deadline_ns;
    }
    return next;
}

void peers_require_level(struct peers *peers, unsigned level)
{
    peers->required_level = level;
    LIST_FOR_EACH_SAFE (link, &peers->connections) {
        struct connection *connection = container_of(link, struct connection, link);
        if (connection->state == CONNECTION_OPEN)
            hello_check_again(connection);
    }
}

/* --- looking in ------------------------------------------------------------------------------- */

void peers_note_round_trip(struct peers *peers, raft_id id, int64_t took_ns)
{
    struct peer *peer = peers_get(peers, id);
    if (peer)
        histogram_add(&peer->traffic.round_trips, HISTOGRAM_FINE, took_ns);
}

size_t peers_count(const struct peers *peers)
{
    return peers->count;
}

void peers_status(const struct peers *peers, size_t place, struct peer_status *ret)
{
    CHECK(place < peers->count);
    const struct peer *peer = peers->table[place];
    const struct connection *outgoing = peer->lanes[PEER_RAFT].connection;
    const struct connection *incoming = peer->incoming[PEER_RAFT];
    bool connected = outgoing && outgoing->state == CONNECTION_OPEN;
    *ret = (struct peer_status){
        .id = peer->id,
        .address = peer->address ? peer_place(peer) : "",
        .connected = connected,
        .is_held = connected && outgoing->is_held,
        .tried_ns = peer->tried_ns,
        .refusal = peer->refusal,
        .heard = incoming,
        .encrypted = connected && incoming && !outgoing->plain && !incoming->plain,
        .keys = peer->proved,
        .last_contact_ns = peer->last_contact_ns,
        .generation = peer->generation,
        .level = peer->level,
        .client_url = peer->client_url,
        .queued_messages = peer->messages.count,
        .queued_bytes = peer->messages.bytes,
        .has_unsent_messages = peer->messages.count || (connected && outgoing->parted.size),
        .dropped = peer->dropped,
        .link = peer->link,
        .traffic = &peer->traffic,
        .last_error = connected ? "" : peer->last_error,
        .mismatch = !connected && peer_has_mismatch(peer, clock_monotonic_ns(peers->options.clock)) ? &peer->mismatch : NULL,
    };
}

bool peers_find(const struct peers *peers, raft_id id, struct peer_status *ret)
{
    if (!peers_get(peers, id))
        return false;
    peers_status(peers, place_of(peers, id), ret);
    return true;
}

static void peer_validate(const struct peers *peers, const struct peer *peer)
{
    bool connected = false;
    for (int i = 0; i < PEER_CHANNEL_COUNT; i++) {
        const struct connection *outgoing = peer->lanes[i].connection, *in = peer->incoming[i];
        const struct connection *next = peer->lanes[i].next;
        CHECK(!outgoing || (outgoing->outgoing && outgoing->peer == peer));
        CHECK(!next || (outgoing && next->peer == peer && next->state == CONNECTION_HELLO));
        CHECK(!in || (!in->outgoing && in->peer == peer && in->state == CONNECTION_OPEN));
        CHECK(peer->lanes[i].backoff_ns <= PEER_BACKOFF_MAX_MS * NS_PER_MS);
        CHECK(peer->lanes[i].frames_bytes <= PEER_FRAMES_BYTES_MAX);
        connected |= outgoing || in;
    }
    CHECK(peer->address || connected);
    CHECK(peer->id != peers->options.member_id && !peers_is_removed(peers, peer->id));
    peer_queue_validate(&peer->messages);
}

void peers_validate(const struct peers *peers)
{
    size_t incoming = 0;
    for (size_t i = 0; i < peers->count; i++) {
        CHECK(i == 0 || peers->table[i - 1]->id < peers->table[i]->id);
        peer_validate(peers, peers->table[i]);
    }
    LIST_FOR_EACH (link, &peers->connections) {
        const struct connection *connection = container_of(link, struct connection, link);
        connection_validate(connection);
        incoming += !connection->outgoing;
    }
    CHECK(incoming == peers->incoming_count && incoming <= PEER_INCOMING_MAX);
}

/* --- life ------------------------------------------------------------------------------------- */

struct peers *peers_new(const struct peers_options *options)
{
    CHECK(options->member_id);
    struct peers *peers = mem_xzalloc(sizeof(*peers));
    peers->options = *options;
    peers->address = options->address ? mem_xstrdup(options->address) : NULL;
    peers->options.address = peers->address;
    bool url_fits = options->client_url && strlen(options->client_url) <= FRAME_ADDRESS_MAX;
    peers->client_url = url_fits ? mem_xstrdup(options->client_url) : NULL;
    peers->options.client_url = peers->client_url;
    rand_init(&peers->rand, options->seed);
    list_init(&peers->connections);
    return peers;
}

enum err_code peers_listen(struct peers *peers, const char *address, struct err *err)
{
    const struct net_acceptor acceptor = {connection_accepted, peers};
    CHECK(!peers->listener && peers->options.handler.message);
    return net_listen(peers->options.net, address, &acceptor, &peers->listener, err);
}

void peers_close(struct peers *peers, void (*closed)(void *context), void *context)
{
    CHECK(!peers->closing);
    peers->closing = true;
    peers->closed = closed;
    peers->closed_context = context;
    net_listener_close(peers->options.net, peers->listener);
    LIST_FOR_EACH_SAFE (link, &peers->connections)
        connection_end(container_of(link, struct connection, link), false);
}

void peers_abandon(struct peers *peers)
{
    if (!peers)
        return;
    for (struct list *link; (link = list_pop_front(&peers->connections));)
        connection_free(container_of(link, struct connection, link));
    for (size_t i = 0; i < peers->count; i++)
        peer_free(peers->table[i]);
    raft_received_release(&peers->received);
    free(peers->removed);
    free(peers->address);
    free(peers->client_url);
    free(peers);
}

void peers_finish(struct peers *peers)
{
    void (*closed)(void *context) = peers->closed;
    void *context = peers->closed_context;
    peers_abandon(peers);
    closed(context);
}
