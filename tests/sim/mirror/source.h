/* The source of simulated mirrors: a log of random changes, and members that apply it at their own
 * pace and serve the feed. Raft is not simulated here; a member answers a read barrier once it has
 * applied the whole log. */
#ifndef TESTS_SIM_MIRROR_SOURCE_H
#define TESTS_SIM_MIRROR_SOURCE_H

#include "cluster/fleet/feeds.h"
#include "proto/base/rand.h"
#include "proto/kv_pb.h"
#include "tests/sim/door/kv_direct.h"

#define SOURCE_MEMBERS 2
#define SOURCE_LOG_MAX 20000
#define PREFIX_COUNT 3
/* Markers of data outside of "/p/": this word in a name or note, and a run of this byte in a value.
 * host.c searches each message for them. Only a mirror of the last prefix, "/", may receive them.
 */
#define OUTER_WORD "outer"
#define OUTER_BYTE 0xee

extern const char *const prefixes[PREFIX_COUNT];

/* What a digest covers: names, modes and bytes; also revisions and their times; also the last
 * change within each folder. */
enum digest_detail { DIGEST_CONTENT, DIGEST_VERSIONS, DIGEST_FOLDER_TIMES };

struct source_entry {
    struct blob *payload; /* NULL: the jump in revisions with which a restored cluster begins */
    kv_time stamp;
    kv_rev revision;                 /* after it */
    uint64_t digests[PREFIX_COUNT];  /* after it, with DIGEST_VERSIONS */
    uint64_t contents[PREFIX_COUNT]; /* with DIGEST_CONTENT, if the source has rollouts */
};

struct source_member {
    struct kv_direct direct;
    size_t applied; /* entries of the log */
    struct feeds *feeds;
    bool has_quorum;
};

struct source {
    struct rand *rand;
    struct source_entry *log;
    size_t count;
    struct kv_direct newest; /* has applied the whole log */
    struct source_member members[SOURCE_MEMBERS];
    uint64_t cluster_id, next_piece;
    unsigned history; /* counts the restores, recoveries and rollbacks */
    kv_time clock;    /* from which the stamps of new entries are taken */
    struct feed_adoptions adoptions;
    bool has_rollouts;
    void (*appended)(struct source *source); /* is called after each entry; may be NULL */
    bool is_guarded;      /* members tell their hosts that the keys of etcd's clients are private */
    bool was_rolled_back; /* the cluster kept its id when it last went back */
};

void source_init(struct source *source, struct rand *rand, bool has_rollouts);
void source_release(struct source *source);

/* Appends an entry. If the store refuses it, it stays in the log without an effect. */
void source_append(struct source *source, struct entry_request request);
/* Takes payload. ret may be NULL; otherwise the caller releases its arena. */
void source_append_payload(struct source *source, struct blob *payload, struct store_result *ret);
/* Applies up to count entries, and answers requests. */
void source_run_member(struct source *source, struct source_member *member, size_t count,
                       int64_t now_ms);
/* Ends the feeds of member. Its store stays. */
void source_restart_member(struct source_member *member);
/* Drops the end of the log. A restore or recovery also makes it another cluster. */
void source_go_back(struct source *source, bool is_new_cluster);
/* Does what "concordfs host adopt" does: lets hosts accept a cluster that has gone back. */
void source_adopt(struct source *source);
/* Returns the entry that made revision or, for a skipped one, the last before it. */
const struct source_entry *source_entry_of(const struct source *source, kv_rev revision);

/* Hashes all names, attributes and contents that kv shows below prefix. run must complete the reads
 * that were submitted to kv; for a kv_direct, pass run_direct. */
uint64_t tree_digest(struct kv *kv, void (*run)(struct kv *kv), const char *prefix,
                     enum digest_detail detail);
void run_direct(struct kv *kv);

/* changes.c: makes one random change, of one or more entries. */
void source_change(struct source *source, bool may_be_huge);
/* Erases some old versions and pieces, whichever they are, and sometimes requests a scrub. */
void source_erase(struct source *source);

#endif
