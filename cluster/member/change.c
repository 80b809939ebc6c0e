#include "cluster/member/change.h"

#define CHANGE_RETRY_NS (500 * NS_PER_MS)

static struct node_change *change_of(struct list *link)
{
    return container_of(link, struct node_change, link);
}

static void finish(struct changes *changes, struct node_change *change, enum err_code code,
                   const struct err *err)
{
    change->code = code;
    if (code != ERR_OK && err)
        change->err = *err;
    else if (code != ERR_OK)
        err_set(&change->err, code, "%s", err_text(code));
    list_push_back(&changes->finished, &change->link);
}

void changes_submit(struct changes *changes, struct node_change *change)
{
    struct common *common = changes->common;
    int64_t timeout_ns = change->timeout_ms ? change->timeout_ms * NS_PER_MS : common->timeo_ns;
    change->members.token[0] = common->identity.member_id ^ common->identity.generation;
    change->members.token[1] = rand_u64(&common->rand) << 20 | (++changes->count & 0xfffff);
    change->members.decided_on = common->membership.index;
    change->submitted_ns = common_now(common);
    change->deadline_ns = change->submitted_ns + timeout_ns;
    change->tried_ns = INT64_MIN;
    change->was_proposed = false;
    change->err = (struct err){0};
    if (common_is_ending(common))
        finish(changes, change, ERR_CLOSING, NULL);
    else
        list_push_back(&changes->waiting, &change->link);
    common_wake(common);
}

void changes_init(struct changes *changes)
{
    list_init(&changes->waiting);
    list_init(&changes->finished);
}

static void propose(struct changes *changes, struct node_change *change)
{
    struct common *common = changes->common;
    struct buf context = {0};
    membership_context_encode(&change->members, &context);
    change->change.context = buf_bytes(&context);
    enum err_code code = raft_propose_conf_change(common->raft, &change->change, false);
    change->change.context = BYTES_EMPTY;
    buf_release(&context);
    change->was_proposed |= common_failed(common, code) == ERR_OK;
    change->tried_ns = common_now(common);
}

/* Returns true while a mount of this member may still trust its kernel caches for longer than another member's
 * change allows. */
static bool waits_for_mount(struct changes *changes, const struct node_change *change, int64_t now)
{
    bool admits = change->change.changes[0].type != RAFT_CHANGE_UPDATE;
    if (!admits || !changes->common->is_alone || !changes->applier->observer)
        return false;
    if (changes->admits_ns == 0)
        changes->admits_ns = now + KV_ADMIT_MS * NS_PER_MS;
    return now < changes->admits_ns;
}

/* Goes back to being alone if no change is under way. */
static void end_waiting(struct changes *changes, bool was_proposed)
{
    if (!was_proposed && list_is_empty(&changes->waiting))
        changes->admits_ns = 0;
}

/* Returns when the change is proposed again; the same after the core has refused it. */
static int64_t retry_ns(const struct node_change *change)
{
    return change->tried_ns == INT64_MIN ? INT64_MIN : change->tried_ns + CHANGE_RETRY_NS;
}

static bool work(void *part)
{
    struct changes *changes = part;
    struct common *common = changes->common;
    int64_t now = common_now(common);
    LIST_FOR_EACH_SAFE(link, &changes->waiting) {
        struct node_change *change = change_of(link);
        if (now >= common_deadline_ns(common, change->submitted_ns, change->deadline_ns)) {
            list_remove(link);
            finish(changes, change, change->was_proposed ? ERR_TIMEOUT : ERR_NO_LEADER, NULL);
            end_waiting(changes, change->was_proposed);
        } else if (raft_leader(common->raft) != RAFT_NOBODY && now >= retry_ns(change) &&
                   !waits_for_mount(changes, change, now)) {
            propose(changes, change);
        }
    }
    return false;
}

void changes_applied(struct changes *changes, const uint64_t token[2], enum err_code code,
                     const struct err *err)
{
    LIST_FOR_EACH_SAFE(link, &changes->waiting) {
        struct node_change *change = change_of(link);
        if (change->members.token[0] == token[0] && change->members.token[1] == token[1]) {
            list_remove(link);
            finish(changes, change, code, err);
        }
    }
}

static void fail(void *part)
{
    struct changes *changes = part;
    struct list *link;
    while ((link = list_pop_front(&changes->waiting))) {
        struct node_change *change = change_of(link);
        finish(changes, change, change->was_proposed ? ERR_TIMEOUT : ERR_CLOSING, NULL);
    }
}

static bool deliver(void *part)
{
    struct changes *changes = part;
    LIST_HEAD(changed);
    list_splice_back(&changed, &changes->finished);
    bool any = !list_is_empty(&changed);
    struct list *link;
    while ((link = list_pop_front(&changed))) {
        struct node_change *change = change_of(link);
        change->done(change, change->code);
    }
    return any;
}

static int64_t next_wake_ns(const void *part)
{
    const struct changes *changes = part;
    struct common *common = changes->common;
    int64_t next = INT64_MAX;
    for (const struct list *link = changes->waiting.next; link != &changes->waiting;
         link = link->next) {
        const struct node_change *change = container_of(link, struct node_change, link);
        /* The election of a leader makes a turn by itself. */
        bool again = change->tried_ns != INT64_MIN && raft_leader(common->raft) != RAFT_NOBODY;
        int64_t due = again ? retry_ns(change) : INT64_MAX;
        if (changes->admits_ns && (change->tried_ns == INT64_MIN || due < changes->admits_ns))
            due = changes->admits_ns;
        int64_t deadline_ns = common_deadline_ns(common, change->submitted_ns, change->deadline_ns);
        due = deadline_ns < due ? deadline_ns : due;
        next = due < next ? due : next;
    }
    return next;
}

static bool is_idle(const void *part)
{
    const struct changes *changes = part;
    return list_is_empty(&changes->finished);
}

static void on_membership(void *part, raft_index since)
{
    struct changes *changes = part;
    (void)since;
    changes->admits_ns = 0;
}

const struct part_ops changes_part = {
    .work = work,
    .deliver = deliver,
    .next_wake_ns = next_wake_ns,
    .stop = fail,
    .fail = fail,
    .is_idle = is_idle,
    .on_membership = on_membership,
};
