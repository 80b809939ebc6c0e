/* The connections of one member: raft messages and the member's own frames to and from its peers,
 * in frames (cluster/peer/frame.h) over byte streams (cluster/net/net.h).
 *
 *     peers_send        queues a message (payloads are referenced, not copied)
 *     peers_send_frame  queues bytes of the member's own
 *     peers_flush       once a turn: what is queued leaves, one write per connection
 *     peers_turn        timers: connecting, backing off, giving up; tells what was lost
 *
 * A connection carries one direction of one channel: who connects sends. To each peer go two
 * channels, RAFT (always connected) and BULK (connected when there is something to send), so that a
 * heartbeat never waits behind a transfer. Who connects says HELLO (version, level, cluster,
 * from, to, generation, channel, address); the other side answers with its own HELLO or with REFUSED
 * and a sentence, and nothing else. Messages leave after the answer.
 *
 * Who connects without having been set is a peer as long as it is connected, and is answered at the
 * address of its hello: a member that is behind does not know yet who leads, or asks for its vote.
 *
 * Each connection keeps no more data in flight than its link delivers in about a round trip (pacer.h). While data waits
 * for that, heartbeats, votes and responses pass it, also in the middle of a large frame (peer_writer.c).
 *
 * On a net that knows keys (net.h) a connection may be encrypted, and both sides have proved their keys then. Which way
 * this member connects, and what it accepts, follows from peers_set_encryption and peers_set_key. A connection of the old
 * way goes on until the one that takes its place is open. Where encryption is required, whoever proves no known key is
 * refused before anything else of its hello is looked at, and is told no ids.
 *
 * With a witness (peers_witness), messages also wait until it releases the connection.
 *
 * It never decides anything about membership, never repeats a message,
 * and never sends to or accepts from an id that was removed. It does not read clocks but
 * options.clock, and draws chance from options.seed alone.
 *
 * Invariants
 *   - A message is delivered only if its `to` is this member; its `from` is that of the hello, or,
 *     of a forwarded request (PROP, READ_INDEX, TRANSFER_LEADER name whom they are for), another
 *     member. Nothing from a local thread (RAFT_APPEND_THREAD, ...), of a local type or with
 *     responses is delivered: the connection is closed with a sentence. A forwarded request that
 *     comes back to the member named in it is passed over.
 *   - Of the append answers queued for a peer in one turn the last alone is sent (the last says
 *     all). Urgent messages may pass bulk ones (peer_queue.h); the order of everything else is kept.
 *   - No frame makes anything be allocated before its header is checked (CRC, ids, kind, size).
 *   - Queues are bounded (limits.h). What does not fit, and what waits when a connection fails, is
 *     dropped and reported by unreachable; raft repeats it.
 *   - No callback runs inside peers_send, peers_send_frame, peers_flush, peers_set or peers_remove.
 *   - A connection accepted from a peer replaces an older one of that peer and channel.
 *
 * Cost, per peer and turn: one allocation and one net_write for the frame, whatever it holds; each
 * payload is copied once into it; each message is one block in the queue. Received: a frame that
 * lies within one read is decoded where it lies, a larger one is read into a buffer of its size;
 * either way each payload is copied once, into a blob of its own. A frame in parts is copied once more on each side.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_PEER_H
#define CLUSTER_PEER_H

#include "cluster/platform/clock.h"
#include "cluster/membership/membership.h"
#include "cluster/net/net.h"
#include "cluster/raft/raft.h"
#include "proto/base/histogram.h"

struct peers;

enum peer_channel { PEER_RAFT, PEER_BULK, PEER_CHANNEL_COUNT };

/* Why a member refuses a connection; travels as a number. */
enum peer_refusal {
    PEER_REFUSED_VERSION = 1,   /* another version of the protocol */
    PEER_REFUSED_CLUSTER,       /* of another cluster */
    PEER_REFUSED_TO,            /* the hello is for another member than this */
    PEER_REFUSED_FROM,          /* the sender's id cannot be: 0, a local thread's, this member's */
    PEER_REFUSED_REMOVED,       /* the sender was removed from the cluster */
    PEER_REFUSED_MEMBER,        /* handler.hello said EXISTS: another data folder than the one it knows */
    PEER_REFUSED_FRAME,         /* a malformed frame or message */
    PEER_REFUSED_FULL,          /* no room for another peer */
    PEER_REFUSED_JOIN,          /* of a request to join: the sentence says why; it is final */
    PEER_REFUSED_JOIN_LATER,    /* likewise, but asking again may help */
    PEER_REFUSED_NOT_NOW,       /* handler.hello cannot say yes: its disk fails, ... It says nothing of the sender */
    PEER_REFUSED_PLAIN,         /* only encrypted connections are accepted */
    PEER_REFUSED_KEY,           /* the sender has another key than is known of it, or none is known */
    PEER_REFUSED_DOUBT,         /* another process of the sender's member was connected, and is being asked */
    PEER_REFUSED_CLONE,         /* and it has answered */
    PEER_REFUSED_RECOVERED,     /* the sender's cluster was replaced by this one */
};

/* Kinds of the member's own frames: numbers from here on, up to UINT16_MAX. */
#define PEER_KIND_OWN 64

/* Each is called on the loop, from the net's callbacks or from peers_turn. It may call everything
 * here but peers_close and peers_abandon. Those marked optional may be NULL; all, if it does not listen. */
struct join_request;
struct join_answer;

struct peers_handler {
    /* Borrowed for the call; payload blobs have one reference, so that a leader may still fill in
     * the stamps of proposals. Whoever keeps one takes a reference, and writes before that. */
    void (*message)(void *context, const struct raft_message *message);
    /* bytes are borrowed for the call. Optional: such a frame is then refused. */
    void (*frame)(void *context, raft_id from, uint32_t kind, struct bytes bytes);
    /* Messages to that peer were lost, once for all since the last call: raft_report_unreachable.
     * snapshot: a MsgSnap among them: raft_report_snapshot(failed). One that was written to the
     * stream before it broke is not among them: whether it arrived is not known. */
    void (*unreachable)(void *context, raft_id id, bool snapshot);
    /* A connection from that peer ended, and not because this side wanted it or another replaced
     * it. On RAFT it may mean that a leader is gone. Optional. */
    void (*connection_lost)(void *context, raft_id id, enum peer_channel channel);
    /* That peer refuses this member; text is its sentence. Repeated with each attempt. Optional. */
    void (*refused)(void *context, raft_id id, enum peer_refusal why, const char *text);
    /* A hello (of a connection in either direction) whose cluster, ids and version are right.
     * Anything but OK refuses it with err's sentence: EXISTS for good, anything else for now. Optional: all
     * are fine. */
    enum err_code (*hello)(void *context, raft_id from, uint64_t generation, struct err *err);
    void *context;
    /* Somebody asks to become a member: answered by peers_join_answer, which may come at once. Borrowed for
     * the call. Optional: such a connection is then refused. */
    void (*join)(void *context, const struct join_request *request);
    /* Somebody at that address was refused for what it proved, or did not, or as of another cluster. Repeated with each attempt. Optional. */
    void (*stranger)(void *context, const char *address, enum peer_refusal why, const char *text);
    /* A hello of another cluster. Returns RECOVERED if this cluster has replaced that one, and may set a report for the
     * refusal, borrowed until the next call; DOUBT if that is still being decided; else 0. Optional. */
    enum peer_refusal (*former)(void *context, uint64_t cluster_id, struct bytes *ret_report);
};

/* Who checks that members are what they were (cluster/member/rollback). Hellos and frames of messages carry its reports, which are
 * opaque here. With a witness, no message leaves on a new connection before peers_release; own frames do. */
struct peers_witness {
    /* Returns the report for that peer; borrowed until the next call. */
    struct bytes (*report)(struct peers_witness *witness, raft_id to);
    /* Takes the report of a hello on RAFT that is right in all else. Returns why it is refused, with err; 0: it is not. An
     * incoming one may call peers_reconnect, and may set a report for the refusal, borrowed like the above. Optional. */
    enum peer_refusal (*hello)(struct peers_witness *witness, raft_id from, bool is_outgoing, struct bytes report,
                               struct bytes *ret_report, struct err *err);
    /* Takes the report of a refusal by a peer that could send messages, before handler.refused. Optional. */
    void (*refused)(struct peers_witness *witness, raft_id by, enum peer_refusal why, struct bytes report);
    /* Takes the report of a frame, before its messages. Optional. */
    void (*heard)(struct peers_witness *witness, raft_id from, struct bytes report);
};

struct peers_options {
    struct net *net;            /* borrowed until closed */
    struct clock *clock;        /* likewise; monotonic alone */
    uint64_t seed;              /* of back-off */
    uint64_t cluster_id;
    raft_id member_id;
    uint64_t generation;        /* of this member's data folder */
    unsigned level;             /* the highest one that this member knows (proto/level.h) */
    const char *address;        /* where it can be reached, for its hellos; NULL: nowhere. Copied */
    const char *client_url;     /* where clients of etcd reach it; likewise */
    struct trace *trace;        /* may be NULL */
    struct peers_handler handler;
    struct peers_witness *witness;      /* borrowed; may be NULL */
};

/* ---- life ---- */

struct peers *peers_new(const struct peers_options *options);
/* Takes connections at this address too; at most one address. As net_listen. */
enum err_code peers_listen(struct peers *peers, const char *address, struct err *err) MUST_USE;
/* Ends every connection; what is queued is dropped, what was written is still sent. closed runs
 * once, later, from the net or from peers_turn; peers is freed before it. No handler call after
 * this one. */
void peers_close(struct peers *peers, void (*closed)(void *context), void *context);
/* Frees memory and nothing else: for a member whose net has vanished (sim_net_crash). NULL is
 * fine. */
void peers_abandon(struct peers *peers);

/* ---- who they are ---- */

/* A peer and where it listens: connects from now on. A new address replaces the old one and its
 * connections. This member's own id and removed ones are passed over.
 * BUSY: more than RAFT_MEMBERS_MAX peers. */
enum err_code peers_set(struct peers *peers, raft_id id, const char *address) MUST_USE;
/* Who says where a peer is. */
enum peer_source { PEER_BY_MEMBERSHIP, PEER_BY_ITSELF, PEER_BY_OPERATOR, PEER_BY_OTHERS, PEER_SOURCE_COUNT };
/* Notes another address of a peer that was set. While the peer is not connected, its addresses are tried in turn; the hello
 * shows whether it is there. A connection that works is never given up for one. */
void peers_hint(struct peers *peers, raft_id id, enum peer_source source, struct bytes address);
/* The key of a peer that was set; zeros: it is not known, and the first one that it proves counts. Connections with
 * another key end. */
void peers_set_key(struct peers *peers, raft_id id, const struct member_key *key);
/* Returns true if the last hello that was refused in that peer's name had this key, which must be set. */
bool peers_has_refused_key(const struct peers *peers, raft_id id, const struct member_key *key);
/* Returns which of a member's keys the membership should have at that feature level. */
struct member_key peers_key_to_record(const struct net_keys *keys, unsigned level);
/* What this member accepts, and how it connects (peer_trust.c). At first UNDECIDED. */
void peers_set_encryption(struct peers *peers, enum encryption encryption);
/* Never again anything to or from this id; known or not. Its connections are told REFUSED_REMOVED,
 * and what was written before is still sent: a removed member hears of its removal. */
void peers_remove(struct peers *peers, raft_id id);
/* Refuses from now on members that do not know this level, which the cluster uses; those that are connected, too. */
void peers_require_level(struct peers *peers, unsigned level);
/* Forgets a peer that is not (yet) a member, without holding it against the id. */
void peers_forget(struct peers *peers, raft_id id);

/* ---- use ---- */

/* Queues a message for message->to. Borrowed for the call: references are taken on its payloads. An
 * unknown or removed peer, a full queue: dropped (and reported, if the peer is known). A proposal
 * of many entries may travel as several, in order. */
void peers_send(struct peers *peers, const struct raft_message *message);
/* Queues a frame of the member's own (kind from PEER_KIND_OWN on). bytes are copied, once. It
 * leaves behind the frames of the same channel sent before; nothing is promised about messages.
 * Frames that wait when a connection fails are lost silently: whoever asked asks again.
 * NOT_FOUND: no such peer, or removed. BUSY: the queue is full. TOO_BIG: over FRAME_SIZE_MAX. */
enum err_code peers_send_frame(struct peers *peers, raft_id to, enum peer_channel channel,
                               uint32_t kind, struct bytes bytes) MUST_USE;
/* Tells everyone who asked to join with that drawn id, and still waits: with the answer, or (NULL) refused
 * for that reason with the sentence. Nobody waits any more: fine, they ask again. */
void peers_join_answer(struct peers *peers, raft_id drawn, const struct join_answer *answer,
                       enum peer_refusal why, const char *text);
/* Lets messages leave on all connections that are open now. */
void peers_release(struct peers *peers);
/* Ends the connections to a peer and connects again, first at the address of the membership. */
void peers_reconnect(struct peers *peers, raft_id id);
/* Makes the next try to connect to a peer due now. */
void peers_try_now(struct peers *peers, raft_id id);
/* Hands what is queued to the net: to be called at the end of a turn. One MESSAGES frame per peer
 * as long as its messages fit FRAME_MESSAGES_BYTES. */
void peers_flush(struct peers *peers);
/* Drops the bulk messages that wait for a slow link, without a report. After a change of the leader they are useless,
 * and those of the old leader would delay the election. */
void peers_drop_backlog(struct peers *peers);
/* Timers and reports. At least when peers_next_wake_ns says so. */
void peers_turn(struct peers *peers, int64_t now_ns);
/* Monotonic; INT64_MAX: never. */
int64_t peers_next_wake_ns(const struct peers *peers);

/* ---- looking in ---- */

/* Why tries to connect to a peer fail although a process answers at its address. */
struct peer_mismatch {
    enum peer_refusal why;      /* 0: there was none since the last connection */
    bool is_refusal;            /* that process refuses this member; otherwise this member rejects that process */
    int64_t first_ns, last_ns;  /* monotonic; the first and the latest of an unbroken series */
    char address[MEMBER_ADDRESS_SIZE];
    char text[ERR_TEXT_SIZE];
};
/* A series ends when no mismatch occurs for this time: several tries at each address of a peer. */
#define PEER_MISMATCH_NS (5 * NS_PER_S)

/* For monitoring. Bytes are those of whole frames after the hello, on all channels, before encryption. */
struct peer_traffic {
    uint64_t sent_bytes, received_bytes;
    struct histogram round_trips;       /* in HISTOGRAM_FINE */
};
/* Records the time that a request to this peer and its response took. An unknown peer is ignored. */
void peers_note_round_trip(struct peers *peers, raft_id id, int64_t took_ns);

/* A frame that has been on its way for so long shows a slow link. */
#define PEER_SLOW_FRAME_NS (50 * NS_PER_MS)

/* Measurements of the link. Times are monotonic; 0: not known, or never. */
struct peer_link {
    int64_t round_trip_ns;      /* without this member's own queue */
    int64_t distance_ns;        /* that time without any queue */
    uint64_t rate;              /* bytes per second to the peer, when data last had to wait for long; */
    int64_t rate_ns;            /* that was then */
    int64_t sending_ns;         /* the peer acknowledged data on RAFT, while more had waited for PEER_SLOW_FRAME_NS */
    int64_t receiving_ns[PEER_CHANNEL_COUNT];   /* bytes arrived of a frame that began PEER_SLOW_FRAME_NS earlier */
};

struct peer_status {
    raft_id id;
    const char *address;        /* that is tried; borrowed until the next call; "": it only connects to us */
    bool connected;             /* ours to it, on RAFT: messages leave */
    bool is_held;               /* but not before peers_release */
    int64_t tried_ns;           /* monotonic; the last try to connect on RAFT succeeded or failed then; 0: none has */
    enum peer_refusal refusal;  /* of that try; 0: none */
    bool heard;                 /* its to us, on RAFT, is open */
    bool encrypted;             /* both of them are */
    struct net_keys keys;       /* that it has proved last; zeros: none yet */
    int64_t last_contact_ns;    /* monotonic; bytes from it on any connection; 0: never */
    uint64_t generation;        /* of its last good hello; 0: none yet */
    uint64_t level;             /* the highest one that it knows, by its last good hello */
    const char *client_url;     /* where clients of etcd reach it, by that hello; "": nowhere. Borrowed */
    size_t queued_messages, queued_bytes;
    bool has_unsent_messages;   /* queued, or written in part: a small frame would pass them */
    uint64_t dropped;           /* messages, since peers_new */
    struct peer_link link;
    const struct peer_traffic *traffic;     /* borrowed */
    const char *last_error;     /* borrowed; "" when connected: why not */
    const struct peer_mismatch *mismatch;   /* borrowed; NULL: none at present */
};

/* Known peers (set, or heard of and not removed), ascending by id. */
size_t peers_count(const struct peers *peers);
void peers_status(const struct peers *peers, size_t place, struct peer_status *ret);
/* False: no such peer. */
bool peers_find(const struct peers *peers, raft_id id, struct peer_status *ret);

/* CHECKs what this header and the ones below it promise. */
void peers_validate(const struct peers *peers);

#endif
