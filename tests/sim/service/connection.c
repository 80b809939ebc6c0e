/* The feeder of a simulated client: a model of its connection to the real feeds of a member. */
#include <stdio.h>

#include "cluster/fleet/host_protocol.h"
#include "tests/sim/service/daemon.h"

#define SILENCE_MS SECONDS(5) /* after which a host gives up its connection */
#define DIAL_PAUSE_MAX_MS SECONDS(5)

static struct mirror *fed_mirror(const struct daemon *daemon)
{
    return host_fed_mirror(&daemon->process.host);
}

/* Returns the entry that a member has for this host, and marks the host as seen now. member is an
 * index, which is one less than the member's id. */
static struct report_entry *change_entry(struct daemon *daemon, size_t member)
{
    const struct member_key *id = &daemon->machine->id;
    struct report_entry *entry =
        report_table_change(&daemon->site->reports, member + 1, bytes_of(id, sizeof *id));
    entry->seen_ms = daemon->site->now_ms;
    return entry;
}

static void send_report(struct daemon *daemon)
{
    if (daemon->link != LINK_UP || !machine_is_reachable(daemon->machine, false))
        return;
    change_entry(daemon, daemon->member)->report = daemon->process.report;
}

/* Ends the feed. The member notices that after member_notices_ms, and the host dials again after
 * host_notices_ms. */
static void break_link(struct daemon *daemon, int64_t member_notices_ms, int64_t host_notices_ms)
{
    if (daemon->link == LINK_UP) {
        host_say(&daemon->process.host, LOG_LEVEL_INFO, "the connection ends");
        feeds_unsubscribe(daemon->site->feeds, &daemon->subscriber);
        daemon->dropped_ms[daemon->member] = daemon->site->now_ms + member_notices_ms;
    }
    daemon->link = LINK_BROKEN;
    daemon->machine->connected_ms = NEVER;
    daemon->dial_ms = daemon->site->now_ms + host_notices_ms;
}

/* Ends a connection with the host's knowledge. The member learns it at once if the network works,
 * and otherwise from the silence. why may be NULL. */
static void close_link(struct daemon *daemon, const char *why, int64_t pause_ms)
{
    bool is_heard = machine_is_reachable(daemon->machine, false);
    break_link(daemon, is_heard ? 0 : HOST_SILENCE_MAX_MS, pause_ms);
    daemon->link = LINK_DOWN;
    mirror_disconnect(fed_mirror(daemon), why);
}

void daemon_lose_member(struct daemon *daemon, size_t member, int64_t pause_ms)
{
    /* The pause models failed attempts to connect. The first failure would end a client with
     * --once, so that one gets no pause. */
    if (daemon->process.host.options.is_once)
        pause_ms = 0;
    if (daemon->link == LINK_UP && daemon->member == member)
        close_link(daemon, "the member has closed the connection", pause_ms);
    daemon->dropped_ms[member] = 0;
}

static void dial(struct daemon *daemon)
{
    struct site *site = daemon->site;
    daemon->member = (size_t)draw(site, MEMBER_COUNT);
    if (!cluster_has_member(site, daemon->member))
        daemon->member = (daemon->member + 1) % MEMBER_COUNT;
    if (!cluster_has_member(site, daemon->member) || !machine_is_reachable(daemon->machine, true)) {
        close_link(daemon, "no member answers", draw(site, DIAL_PAUSE_MAX_MS));
        host_note_outage(&daemon->process.host,
                         &(struct err){.code = ERR_NO_LEADER, .text = "no member answers"});
        return;
    }
    struct feed_position position = mirror_connect(fed_mirror(daemon), &daemon->stream);
    feeds_subscribe(site->feeds, &daemon->subscriber, BYTES_LITERAL(FOLDER), &position);
    site_trace(site, "host%zu connects to member %zu", daemon->machine->number, daemon->member);
    struct report_entry *entry = change_entry(daemon, daemon->member);
    entry->is_connected = true;
    entry->connected_ms = daemon->machine->connected_ms = site->now_ms;
    daemon->dropped_ms[daemon->member] = 0;
    daemon->link = LINK_UP;
    send_report(daemon);
}

void connection_drop(struct daemon *daemon)
{
    break_link(daemon, HOST_SILENCE_MAX_MS, 0);
    close_link(daemon, NULL, 0);
}

void connection_tick(struct daemon *daemon)
{
    for (size_t i = 0; i < MEMBER_COUNT; i++) {
        if (daemon->dropped_ms[i] && daemon->site->now_ms >= daemon->dropped_ms[i]) {
            daemon->dropped_ms[i] = 0;
            change_entry(daemon, i)->is_connected = false;
        }
    }
    if (!daemon->process.host.feeder)
        return;
    if (daemon->link == LINK_UP && !machine_is_reachable(daemon->machine, false))
        break_link(daemon, HOST_SILENCE_MAX_MS, SILENCE_MS);
    if (daemon->link == LINK_UP)
        daemon->machine->contact_ms = daemon->site->now_ms;
    else if (daemon->site->now_ms >= daemon->dial_ms)
        dial(daemon);
    /* No rollout waits for a client with --once, so the checks treat it like one that has left. */
    if (daemon->link == LINK_UP && daemon->process.host.options.is_once)
        promises_note_once(daemon->machine);
}

/* ---- the feed ---- */

static bool is_ready(struct feed_subscriber *subscriber)
{
    return mirror_wants_input(fed_mirror(container_of(subscriber, struct daemon, subscriber)));
}

static void deliver(struct feed_subscriber *subscriber, struct blob *message)
{
    struct daemon *daemon = container_of(subscriber, struct daemon, subscriber);
    if (machine_is_reachable(daemon->machine, false))
        mirror_receive(fed_mirror(daemon), blob_bytes(message));
}

/* In this scenario, a member never has a reason to end a feed. */
static void on_feed_ended(struct feed_subscriber *subscriber, const struct err *why)
{
    promises_require(container_of(subscriber, struct daemon, subscriber)->site, false, why->text);
}

static void on_stream_failed(struct mirror_feeder *feeder, const struct err *why)
{
    struct daemon *daemon = container_of(feeder, struct daemon, stream);
    promises_require(daemon->site, why->code == ERR_CANCELED, why->text);
    if (daemon->link == LINK_UP)
        break_link(daemon, 0, 0);
}

static void request_barrier(struct mirror_feeder *feeder, uint64_t barrier)
{
    struct daemon *daemon = container_of(feeder, struct daemon, stream);
    if (daemon->link == LINK_UP)
        feeds_request_barrier(daemon->site->feeds, &daemon->subscriber, barrier);
}

static void on_drained(struct mirror_feeder *feeder)
{
    struct daemon *daemon = container_of(feeder, struct daemon, stream);
    if (daemon->link == LINK_UP)
        feeds_resume(daemon->site->feeds, &daemon->subscriber);
}

/* ---- struct feeder ---- */

static void identify(struct feeder *feeder, struct feeder_identity *ret)
{
    *ret = (struct feeder_identity){.group = "web"};
    (void)snprintf(ret->name, sizeof ret->name, "host%zu",
                   container_of(feeder, struct daemon, feeder)->machine->number);
}

static void report(struct feeder *feeder, const struct host_report *state)
{
    struct daemon *daemon = container_of(feeder, struct daemon, feeder);
    daemon->process.report = *state;
    send_report(daemon);
}

static void reconnect(struct feeder *feeder)
{
    close_link(container_of(feeder, struct daemon, feeder), NULL, 0);
}

static void close_feeder(struct feeder *feeder, void (*closed)(void *context), void *context)
{
    struct daemon *daemon = container_of(feeder, struct daemon, feeder);
    machine_note_exit(daemon->machine);
    close_link(daemon, NULL, 0);
    system_post(&daemon->system, closed, context);
}

void connection_init(struct daemon *daemon)
{
    const struct member_key *id = &daemon->machine->id;
    daemon->subscriber =
        (struct feed_subscriber){.host = rollout_host_number(bytes_of(id, sizeof *id)),
                                 .is_ready = is_ready,
                                 .send = deliver,
                                 .ended = on_feed_ended};
    daemon->stream = (struct mirror_feeder){
        .failed = on_stream_failed, .request_barrier = request_barrier, .drained = on_drained};
    daemon->feeder = (struct feeder){
        .identify = identify, .report = report, .reconnect = reconnect, .close = close_feeder};
}
