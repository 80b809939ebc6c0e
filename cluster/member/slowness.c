#include "cluster/member/slowness.h"

#include <inttypes.h>
#include <stdlib.h>

/* 4 bytes each: flush and named flush in ms, and the rate; 1 byte: it has made progress. From release
 * 2.1 on, 4 more bytes follow: the lasting flush in ms. */
enum { KIND_REPORT = PEER_KIND_OWN + 120, REPORT_SIZE = 13 };

#define PERIOD_NS (25 * NS_PER_MS) /* below a tick, which gives a member among others its turns */
#define REPORT_PERIOD_NS (250 * NS_PER_MS)
#define REPORT_LIFE_NS (2 * NS_PER_S)
#define MEASURE_LIFE_NS (30 * NS_PER_S) /* an older flush or rate is forgotten */

#define FLUSH_MAX_NS (10 * NS_PER_S) /* a longer one is no progress, and adds no more delay */
#define FAR_SUCCESSOR_NS (50 * NS_PER_MS)
#define DISTANT_LEADER_FACTOR 4
#define FLUSH_HUNG_NS (2 * NS_PER_S)
#define HAND_OVER_PAUSE_NS (10 * NS_PER_S)
#define APPLY_MAX_NS (60 * NS_PER_S) /* a batch that takes longer hangs */

/* The limits beyond which a disk or link is "named": reported as slow in the log and the status.
 * The rate is in bytes per second, and NAMED_AFTER_NS is how long a change must last. */
#define NAMED_FLUSHES_NS (200 * NS_PER_MS) /* two in a row */
#define NAMED_FLUSH_NS NS_PER_S            /* a single one */
#define NAMED_ROUND_TRIP_NS (150 * NS_PER_MS)
#define NAMED_RATE (100 * 1000 * 1000 / 8)
#define NAMED_AFTER_NS NS_PER_S
#define LOG_PAUSE_NS (60 * NS_PER_S)

static int64_t later(int64_t one, int64_t other)
{
    return one > other ? one : other;
}

static int64_t shorter(int64_t one, int64_t other)
{
    return one < other ? one : other;
}

/* ---- this member ---- */

static struct slowness_report measure_disk(const struct slowness *slowness, int64_t now)
{
    const struct logwriter *writer = slowness->writer;
    bool is_recent = now - writer->flush_ended_ns < MEASURE_LIFE_NS;
    int64_t last = is_recent ? writer->flush_took_ns[0] : 0;
    int64_t age_ns = logwriter_flush_age_ns(writer, now);
    /* An election may have waited for the last flush, and now wait for that of another member. After a
     * third of the last one's length, the age of the other extends the timeout as far (delay_of). But
     * that age is only known from reports, which lag. */
    bool is_fresh = now - writer->flush_ended_ns < last / 3 + 4 * REPORT_PERIOD_NS;
    struct slowness_report own = {
        .flush_ns = later(last, age_ns),
        .lasting_flush_ns =
            later(is_fresh ? last : shorter(last, writer->flush_took_ns[1]), age_ns)};
    if (own.flush_ns >= NAMED_FLUSH_NS)
        own.named_flush_ns = own.flush_ns;
    else if (shorter(last, writer->flush_took_ns[1]) >= NAMED_FLUSHES_NS)
        own.named_flush_ns = last;
    return own;
}

/* Returns the rate of a slow link to a peer, else 0. */
static uint64_t slow_rate(const struct peer_link *link, int64_t now)
{
    return link->rate < NAMED_RATE && now - link->rate_ns < MEASURE_LIFE_NS ? link->rate : 0;
}

/* Returns true if the applier is working off a backlog, or is in a long batch that does not
 * count as hung yet. Records the state for the next call. */
static bool is_applying_slowly(struct slowness *slowness, int64_t now)
{
    const struct applier *applier = slowness->applier;
    raft_index applied = raft_applied(slowness->common->raft);
    bool is_applying = applier->is_writing || applier->count > 0;
    bool has_backlog = slowness->was_applying && is_applying && applied > slowness->applied;
    slowness->applied = applied;
    slowness->was_applying = is_applying;
    int64_t batch_ns = applier->is_writing ? now - applier->batch_began_ns : 0;
    return has_backlog || (batch_ns >= PERIOD_NS && batch_ns < APPLY_MAX_NS);
}

/* Notes when slow work last advanced: a flush, a long frame or a long apply. Requests do not time
 * out while it does. */
static void note_progress(struct slowness *slowness, int64_t now)
{
    struct common *common = slowness->common;
    int64_t *shared = &slowness->shared_progress_ns;
    if (slowness->writer->flush_took_ns[0] >= FLUSH_SLOW_NS)
        *shared = later(*shared, slowness->writer->flush_ended_ns);
    int64_t age_ns = logwriter_flush_age_ns(slowness->writer, now);
    if (age_ns >= NAMED_FLUSH_NS && age_ns < FLUSH_MAX_NS)
        *shared = now;
    for (size_t i = 0; common->peers && i < peers_count(common->peers); i++) {
        struct peer_status peer;
        peers_status(common->peers, i, &peer);
        if (peer.id == common->leader || raft_role(common->raft) == RAFT_LEADER)
            *shared =
                later(*shared, later(peer.link.sending_ns, peer.link.receiving_ns[PEER_RAFT]));
    }
    if (!MUTANT(SLOW_PROGRESS_IGNORED))
        common->speed.progress_ns =
            is_applying_slowly(slowness, now) ? now : later(common->speed.progress_ns, *shared);
}

/* ---- reports ---- */

static void append_ms(struct buf *frame, int64_t ns)
{
    buf_append_le32(frame, (uint32_t)shorter(ns / NS_PER_MS, UINT32_MAX));
}

static void send_reports(struct slowness *slowness, const struct slowness_report *own, int64_t now)
{
    struct common *common = slowness->common;
    bool has_progress =
        slowness->shared_progress_ns && now - slowness->shared_progress_ns < 2 * REPORT_PERIOD_NS;
    if (!common_has_peers(common) || now < slowness->next_report_ns)
        return;
    for (size_t i = 0; i < peers_count(common->peers); i++) {
        struct peer_status peer;
        peers_status(common->peers, i, &peer);
        uint64_t rate = slow_rate(&peer.link, now);
        /* A peer gets a report only if there is something to report: a slow disk, recent progress,
         * or a slow link to that peer. */
        if (!peer.connected || (own->flush_ns < FLUSH_SLOW_NS && !has_progress && !rate))
            continue;
        struct buf frame = {0};
        append_ms(&frame, own->flush_ns);
        append_ms(&frame, own->named_flush_ns);
        buf_append_le32(&frame, (uint32_t)rate);
        buf_append_u8(&frame, has_progress);
        append_ms(&frame, own->lasting_flush_ns);
        (void)!peers_send_frame(common->peers, peer.id, PEER_RAFT, KIND_REPORT, buf_bytes(&frame));
        buf_release(&frame);
        slowness->next_report_ns = now + REPORT_PERIOD_NS;
    }
}

static size_t place_of(const struct slowness *slowness, raft_id id)
{
    size_t place = 0;
    while (place < slowness->report_count && slowness->reports[place].id != id)
        place++;
    return place;
}

/* Returns the report of a peer; zeros if it is not slow. */
static struct slowness_report report_of(const struct slowness *slowness, raft_id id)
{
    size_t place = place_of(slowness, id);
    return place < slowness->report_count ? slowness->reports[place] : (struct slowness_report){0};
}

static void forget_old_reports(struct slowness *slowness, int64_t now)
{
    for (size_t i = slowness->report_count; i-- > 0;)
        if (now - slowness->reports[i].received_ns > REPORT_LIFE_NS)
            slowness->reports[i] = slowness->reports[--slowness->report_count];
}

static void on_frame(void *part, raft_id from, uint32_t kind, struct bytes bytes)
{
    struct slowness *slowness = part;
    struct common *common = slowness->common;
    size_t place = place_of(slowness, from);
    CHECK(kind == KIND_REPORT);
    if (bytes.size < REPORT_SIZE || place == ARRAY_COUNT(slowness->reports))
        return;
    slowness->report_count += place == slowness->report_count;
    const uint8_t *lasting = bytes.data + (bytes.size < REPORT_SIZE + 4 ? 0 : REPORT_SIZE);
    slowness->reports[place] =
        (struct slowness_report){.id = from,
                                 .received_ns = common_now(common),
                                 .flush_ns = get_le32(bytes.data) * NS_PER_MS,
                                 .lasting_flush_ns = get_le32(lasting) * NS_PER_MS,
                                 .named_flush_ns = get_le32(bytes.data + 4) * NS_PER_MS,
                                 .rate = get_le32(bytes.data + 8)};
    if (bytes.data[12] && membership_is_voter(&common->membership, from) &&
        !MUTANT(SLOW_PROGRESS_IGNORED))
        common->speed.progress_ns = common_now(common);
}

/* ---- the majority ---- */

static int compare_times(const void *one, const void *other)
{
    int64_t a = *(const int64_t *)one, b = *(const int64_t *)other;
    return (a > b) - (a < b);
}

/* Returns the time within which needed of the count peers respond, or all of them. */
static int64_t time_of(int64_t *times, size_t count, size_t needed)
{
    if (!count || !needed)
        return 0;
    qsort(times, count, sizeof *times, compare_times);
    return times[(needed < count ? needed : count) - 1];
}

/* Returns what a peer adds to a commit: two round trips, and a flush on each side. Each side may
 * have to finish another flush first, which makes four. */
static int64_t delay_of(int64_t round_trip_ns, int64_t flush_ns)
{
    return 2 * round_trip_ns + 4 * shorter(flush_ns, FLUSH_MAX_NS);
}

/* Measures what the fastest majority adds to a commit, and decides whether this member's loop may
 * block in a flush. The followers with the lowest ids may, as many as the leader can spare. */
static void judge_majority(struct slowness *slowness, const struct slowness_report *own)
{
    struct common *common = slowness->common;
    const struct raft_id_set *voters = &common->membership.configuration.voters;
    raft_id self = common->identity.member_id;
    int64_t trips[RAFT_MEMBERS_MAX], delays[RAFT_MEMBERS_MAX], leader_trip = 0;
    int64_t distances[RAFT_MEMBERS_MAX], lasting[RAFT_MEMBERS_MAX], leader_distance = 0;
    size_t heard = 0, steady = 0;
    for (size_t i = 0; i < voters->count; i++) {
        struct peer_status peer;
        if (!common_hears(common, voters->ids[i], &peer))
            continue;
        trips[heard] = peer.link.round_trip_ns;
        distances[heard] = peer.link.distance_ns;
        leader_distance = peer.id == common->leader ? peer.link.distance_ns : leader_distance;
        struct slowness_report report = report_of(slowness, peer.id);
        lasting[heard] = delay_of(peer.link.round_trip_ns,
                                  later(own->lasting_flush_ns, report.lasting_flush_ns));
        delays[heard++] = delay_of(peer.link.round_trip_ns, later(own->flush_ns, report.flush_ns));
        leader_trip = peer.id == common->leader ? peer.link.round_trip_ns : leader_trip;
        /* Counts the voters that are left to the leader if this follower and all with lower ids
         * block in a flush. */
        steady += peer.id == common->leader || peer.id > self;
    }
    struct speed *speed = &common->speed;
    /* Together with this member, half of the voters, rounded down, are a majority. */
    speed->round_trip_ns = later(leader_trip, time_of(trips, heard, voters->count / 2));
    speed->distance_ns = later(leader_distance, time_of(distances, heard, voters->count / 2));
    speed->delay_ns = later(delay_of(speed->round_trip_ns, own->flush_ns),
                            time_of(delays, heard, voters->count / 2));
    speed->election_delay_ns = later(delay_of(speed->round_trip_ns, own->lasting_flush_ns),
                                     time_of(lasting, heard, voters->count / 2));
    speed->is_disk_slow = own->flush_ns >= FLUSH_SLOW_NS;
    speed->is_dispensable = !raft_id_set_contains(voters, self) || steady > voters->count / 2;
}

/* Finds the nearest voter that has all committed entries, and no slow disk. */
static bool find_successor(const struct slowness *slowness, struct peer_status *ret)
{
    const struct common *common = slowness->common;
    const struct raft_id_set *voters = &common->membership.configuration.voters;
    bool is_found = false;
    for (size_t i = 0; i < voters->count; i++) {
        struct peer_status peer;
        if (!common_hears(common, voters->ids[i], &peer) ||
            raft_match(common->raft, peer.id) < raft_committed(common->raft) ||
            report_of(slowness, peer.id).flush_ns >= NAMED_FLUSHES_NS ||
            (is_found && peer.link.round_trip_ns >= ret->link.round_trip_ns))
            continue;
        *ret = peer;
        is_found = true;
    }
    return is_found;
}

/* Hands the leadership to the nearest member if the leader's flush hangs while the others commit
 * without it. It waits longer if that member is far away, since all saves would become slower. */
static void hand_over(struct slowness *slowness, int64_t now)
{
    struct common *common = slowness->common;
    raft_index committed = raft_committed(common->raft);
    if (raft_role(common->raft) != RAFT_LEADER || now < slowness->next_hand_over_ns ||
        logwriter_flush_age_ns(slowness->writer, now) < FLUSH_HUNG_NS ||
        committed <= raftlog_last(&common->raftlog) || MUTANT(SLOW_LEADER_STAYS))
        return;
    struct peer_status best = {0};
    if (!find_successor(slowness, &best) ||
        (best.link.round_trip_ns >= FAR_SUCCESSOR_NS &&
         logwriter_flush_age_ns(slowness->writer, now) < FLUSH_MAX_NS))
        return;
    slowness->next_hand_over_ns = now + HAND_OVER_PAUSE_NS;
    common_say(common, LOG_LEVEL_WARNING,
               "a flush of this member's disk is stalled: handing the leadership to %s",
               common_name_of(common, best.id));
    common_failed(common, raft_transfer_leader(common->raft, best.id));
}

/* ---- notices ---- */

struct listing {
    struct raft_id_set ids;
    struct buf text;
};

static void list_member(struct listing *listing, const struct membership_member *member)
{
    (void)!raft_id_set_add(&listing->ids, member->id);
    buf_append_format(&listing->text, "%s%s", listing->text.size ? "; " : "", member->name);
}

static void list_disk(struct listing *listing, const struct membership_member *member,
                      int64_t flush_ns)
{
    if (!flush_ns)
        return;
    list_member(listing, member);
    buf_append_format(&listing->text, ", a flush takes %" PRId64 " ms", flush_ns / NS_PER_MS);
}

/* Returns true if this voter and others that are far nearer than the leader are a majority. Only a
 * follower can tell: the leader does not know the distances between the others. */
static bool is_leader_distant(const struct common *common, const struct peer_status *leader)
{
    const struct raft_id_set *voters = &common->membership.configuration.voters;
    size_t near = 1;
    if (leader->id != common->leader || leader->link.distance_ns < FAR_SUCCESSOR_NS ||
        !raft_id_set_contains(voters, common->identity.member_id))
        return false;
    for (size_t i = 0; i < voters->count; i++) {
        struct peer_status peer;
        near += common_hears(common, voters->ids[i], &peer) &&
                peer.link.distance_ns < leader->link.distance_ns / DISTANT_LEADER_FACTOR;
    }
    return near > voters->count / 2;
}

static void list_link(struct listing *listing, const struct slowness *slowness,
                      const struct membership_member *member, int64_t now)
{
    struct peer_status peer;
    if (!common_hears(slowness->common, member->id, &peer))
        return;
    uint64_t out = slow_rate(&peer.link, now), in = report_of(slowness, member->id).rate;
    bool is_distant_leader = is_leader_distant(slowness->common, &peer);
    bool is_far = is_distant_leader || peer.link.round_trip_ns >= NAMED_ROUND_TRIP_NS;
    if (!out && !in && !is_far)
        return;
    list_member(listing, member);
    if (out)
        buf_append_format(&listing->text, ", %.1f Mbit/s to it", (double)out * 8 / 1e6);
    if (in)
        buf_append_format(&listing->text, ", %.1f Mbit/s from it", (double)in * 8 / 1e6);
    if (is_far)
        buf_append_format(&listing->text, ", a round trip takes %" PRId64 " ms",
                          peer.link.round_trip_ns / NS_PER_MS);
    if (is_distant_leader)
        buf_append_format(&listing->text,
                          ", and it leads, which \"concordfs member transfer %s\" cures",
                          slowness->common->identity.name);
}

/* Shows a listing once its members have differed from the last one's for a while, and releases it.
 * The status has the current figures; the log gets a line now and then. */
static void show(struct common *common, enum kv_notice kind, const char *what,
                 struct slowness_notice *notice, struct listing *listing)
{
    int64_t now = common_now(common);
    const struct raft_id_set *ids = &listing->ids;
    bool is_same = ids->count == notice->named.count &&
                   memcmp(ids->ids, notice->named.ids, ids->count * sizeof *ids->ids) == 0;
    notice->changed_ns = is_same ? 0 : notice->changed_ns ? notice->changed_ns : now;
    bool is_new = !is_same && now - notice->changed_ns >= NAMED_AFTER_NS;
    if (is_new)
        notice->named = *ids;
    if (ids->count && (is_same || is_new)) {
        buf_append_u8(&listing->text, 0);
        const char *text = (const char *)listing->text.data;
        common_show_notice(common, kind, text);
        if ((is_new || !notice->is_logged) &&
            (!notice->logged_ns || now - notice->logged_ns >= LOG_PAUSE_NS)) {
            common_say(common, LOG_LEVEL_WARNING, "slow %s: %s", what, text);
            notice->logged_ns = now;
            notice->is_logged = true;
        }
    } else if (is_new) {
        common_end_notice(common, kind);
        if (notice->is_logged)
            common_say(common, LOG_LEVEL_NOTICE, "no %s is known to be slow any more", what);
        notice->is_logged = false;
    }
    buf_release(&listing->text);
}

static void show_notices(struct slowness *slowness, const struct slowness_report *own, int64_t now)
{
    struct common *common = slowness->common;
    struct listing disks = {0}, links = {0};
    for (size_t i = 0; i < common->membership.count; i++) {
        const struct membership_member *member = &common->membership.members[i];
        bool is_self = member->id == common->identity.member_id;
        list_disk(&disks, member,
                  is_self ? own->named_flush_ns : report_of(slowness, member->id).named_flush_ns);
        list_link(&links, slowness, member, now);
    }
    show(common, KV_NOTICE_SLOW_DISK, "disk", &slowness->disks, &disks);
    show(common, KV_NOTICE_SLOW_LINK, "link", &slowness->links, &links);
}

/* ---- turns ---- */

static void begin(void *part)
{
    struct slowness *slowness = part;
    int64_t now = slowness->common->phase_ns;
    if (now < slowness->next_ns)
        return;
    slowness->next_ns = now + PERIOD_NS;
    struct slowness_report own = measure_disk(slowness, now);
    forget_old_reports(slowness, now);
    note_progress(slowness, now);
    judge_majority(slowness, &own);
    send_reports(slowness, &own, now);
    hand_over(slowness, now);
    show_notices(slowness, &own, now);
}

/* A member that is alone has no ticks. Its notice needs turns to appear and to end. */
static int64_t next_wake_ns(const void *part)
{
    const struct slowness *slowness = part;
    bool is_watching = slowness->disks.changed_ns || slowness->disks.named.count;
    return is_watching ? slowness->next_ns + REPORT_PERIOD_NS : INT64_MAX;
}

const struct part_ops slowness_part = {.begin = begin,
                                       .next_wake_ns = next_wake_ns,
                                       .on_frame = on_frame,
                                       .frame_first = KIND_REPORT,
                                       .frame_last = KIND_REPORT};
