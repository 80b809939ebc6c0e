/* cluster/write/divergence.h has the rule and the frame. A position is an applied index with the
 * hash of all changes up to it, and a "word" is the frame in which a member reports one. */
#include "cluster/member/storage/comparer.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/member/storage/transfer.h"

enum { DIVERGENCE_KIND_WORD = PEER_KIND_OWN + 32 };

/* Sends position to all other members. With asks, they respond with their own position at that
 * index. */
static void tell(struct comparer *comparer, struct store_position position, bool asks)
{
    struct common *common = comparer->common;
    uint8_t frame[DIVERGENCE_WORD_SIZE];
    struct divergence_word word = {asks, raft_current_term(common->raft), position};
    divergence_word_encode(&word, frame);
    TRACE(common->trace, "position told index=%" PRIu64, position.index);
    common_tell(common, DIVERGENCE_KIND_WORD, bytes_of(frame, sizeof frame));
}

/* Stops this member for good, because its store differs from those of the others. */
static void fence(struct comparer *comparer, const struct divergence_finding *finding)
{
    struct common *common = comparer->common;
    struct err err = {0}, ignored;
    char who[64];
    const char *path = common->data_path;
    snprintf(who, sizeof who, "%zu of %zu voters have", finding->votes, finding->voters);
    enum err_code code =
        err_set(&err, ERR_DIVERGED,
                "the state of this member differs from the other members: at entry %" PRIu64
                " it has hash %016" PRIx64 ", %s %016" PRIx64
                "; it has stopped, and its log is intact: fetch their state with \"concordfs "
                "rebuild%s%s\", then start it again",
                finding->own.index, finding->own.hash, finding->votes ? who : "the leader has",
                finding->other, path ? " --data " : "", path ? path : "");
    /* This is the member's last act, so the loop may wait for the disk. Without the verdict the
     * next start would serve until the others report their positions. */
    if (common->home && home_judge(common->home, HOME_CONDEMNED, &ignored) != ERR_OK)
        common_say(common, LOG_LEVEL_ERROR, "%s", ignored.text);
    common_say(common, LOG_LEVEL_ERROR, "%s", err.text);
    common_fail(common, code, &err);
}

static void judge(struct comparer *comparer)
{
    struct common *common = comparer->common;
    struct divergence_finding finding;
    if (common_store_is_held(common)) /* what would be judged is being replaced */
        return;
    if (divergence_judge(&comparer->divergence, &common->membership.configuration.voters,
                         common->identity.member_id, common->leader,
                         raft_current_term(common->raft), common_now(common), &finding))
        fence(comparer, &finding);
}

static void on_frame(void *part, raft_id from, uint32_t kind, struct bytes bytes)
{
    struct comparer *comparer = part;
    struct common *common = comparer->common;
    struct divergence *divergence = &comparer->divergence;
    struct divergence_word word;
    (void)kind;
    if (!divergence_word_decode(bytes, &word))
        return;
    divergence_claim(divergence, from, &word);
    /* An earlier request that still waits for its entry is kept. Otherwise, a member that always
     * lags behind would never respond. */
    if (word.asks && from == common->leader && comparer->wanted <= divergence->last)
        comparer->wanted = word.position.index;
    judge(comparer);
    common_wake(common);
}

static bool has_company(const struct comparer *comparer)
{
    return common_has_peers(comparer->common) && comparer->common->membership.count > 1;
}

/* A member without a store has an empty placeholder, which has a position too. If two members
 * reported that position, they would outvote the one whose store is intact. */
static bool may_tell(const struct comparer *comparer)
{
    return !comparer->transfer->lacks_store;
}

/* Returns true if this member leads and has applied more than it has told the others. */
static bool has_news(const struct comparer *comparer)
{
    return has_company(comparer) && may_tell(comparer) &&
           raft_role(comparer->common->raft) == RAFT_LEADER &&
           comparer->divergence.last > comparer->told;
}

static bool end(void *part)
{
    struct comparer *comparer = part;
    struct divergence *divergence = &comparer->divergence;
    struct store_position position;
    int64_t now = comparer->common->phase_ns;
    if (comparer->wanted && comparer->wanted <= divergence->last) {
        if (may_tell(comparer) && divergence_find(divergence, comparer->wanted, &position))
            tell(comparer, position, false);
        comparer->wanted = 0;
        judge(comparer);
    }
    if (has_news(comparer) && now >= comparer->tell_ns &&
        divergence_find(divergence, divergence->last, &position)) {
        comparer->told = position.index;
        comparer->tell_ns = now + DIVERGENCE_PERIOD_NS;
        tell(comparer, position, true);
    }
    if (now >= divergence_next_ns(divergence))
        judge(comparer);
    return false;
}

static int64_t next_wake_ns(const void *part)
{
    const struct comparer *comparer = part;
    int64_t doubt = divergence_next_ns(&comparer->divergence);
    if (!has_news(comparer))
        return doubt;
    return comparer->tell_ns < doubt ? comparer->tell_ns : doubt;
}

static enum err_code on_installed(void *part, bool fetched, struct err *err)
{
    struct comparer *comparer = part;
    (void)fetched, (void)err;
    comparer_begin(comparer);
    return ERR_OK;
}

void comparer_begin(struct comparer *comparer)
{
    divergence_begin(&comparer->divergence, store_position(comparer->common->store));
    comparer->wanted = 0;
}

const struct part_ops comparer_part = {
    .end = end,
    .next_wake_ns = next_wake_ns,
    .on_installed = on_installed,
    .on_frame = on_frame,
    .frame_first = DIVERGENCE_KIND_WORD,
    .frame_last = DIVERGENCE_KIND_WORD,
};
