/* Credentials, receipts, pauses and the messages of publishers. What is accepted survives encoding,
 * and the guard admits no read of a file outside the prefix, and no write without the credential. */
#include "cluster/fleet/publish_guard.h"
#include "cluster/fleet/report_table.h"
#include "cluster/fleet/rollout/guard_record.h"
#include "proto/history_edit.h"
#include "proto/rollout_pause.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_guard(const struct publish_request *request, struct arena *arena)
{
    const struct publisher publisher = {.hash = {1}, .prefix = BYTES_LITERAL("/app/")};
    struct publish_guard guard = {.publisher = &publisher, .arena = arena};
    const struct kv_range *range = &guard.main.range;
    struct err err;
    if (publish_guard_admit(&guard, request, &err) != ERR_OK)
        return;
    /* Exactly the writes name the publisher's credential. */
    CHECK((guard.access == GUARD_STAGING || guard.access == GUARD_CHANGE) ==
          (guard.main.publisher.id != 0));
    if (guard.access == GUARD_FILE && range->range_end.size)
        CHECK(bytes_starts_with(range->key, publisher.prefix) &&
              bytes_starts_with(range->range_end, publisher.prefix) && range->size_max);
    else if (guard.access == GUARD_FILE)
        CHECK(bytes_starts_with(range->key, publisher.prefix) ||
              bytes_starts_with(range->key, BYTES_LITERAL(KV_META_PREFIX "/app/")) ||
              bytes_starts_with(range->key, BYTES_LITERAL(KV_DIR_PREFIX "/app/")) ||
              bytes_equal(range->key, BYTES_LITERAL(KV_DIR_PREFIX "/app")));
    bool has_paths = guard.query.kind == HISTORY_CONTENTS || guard.query.kind == HISTORY_LOCKS;
    struct cursor paths = cursor_of(guard.query.edits);
    for (struct history_edit path; has_paths && history_edit_next(&paths, &path);)
        CHECK(bytes_starts_with(path.key, publisher.prefix));
    if (guard.access == GUARD_HISTORY && !has_paths)
        CHECK(publisher_covers_scope(&publisher, &guard.query.scope));
    if (guard.access == GUARD_PIECE)
        /* The file to which the chunk must belong was never read, so no chunk is permitted. */
        CHECK(publish_guard_take_subject(&guard, 1, &err) == ERR_DENIED);
}

static void try_messages(struct bytes from, struct buf *again)
{
    struct arena arena = {0};
    struct publish_request request;
    struct socket_response response;
    if (publish_request_decode(from, &arena, &request)) {
        if (!request.is_hello)
            try_guard(&request, &arena);
        publish_request_encode(&request, again);
        CHECK(publish_request_decode(buf_bytes(again), &arena, &request));
    }
    if (publish_response_decode(from, &arena, &response))
        CHECK(response.status.size <= from.size);
    struct publish_survey survey, decoded;
    if (publish_survey_decode(from, &survey)) {
        buf_clear(again);
        publish_survey_encode(&survey, again);
        CHECK(publish_survey_decode(buf_bytes(again), &decoded) &&
              decoded.adopted == survey.adopted);
    }
    arena_release(&arena);
}

/* The leader reads the guard of a rollback as a publisher has sent it. */
static void try_rollback_guard(struct bytes from, struct buf *again)
{
    struct arena arena = {0};
    struct guard_record record;
    struct kv_item item = {.value = from, .mod_revision = INT64_MAX};
    if (guard_record_decode(&item, &arena, &record)) {
        struct exclusions_top top = {{HISTORY_TREE, BYTES_LITERAL("/app")}, record.prefix};
        (void)exclusions_match(&record.exclusions, &top,
                               &(struct history_difference){.key = BYTES_LITERAL("/app/a/b")});
        for (size_t i = 0; i < record.host_count; i++)
            CHECK(guard_record_find(&record, record.hosts[i].number));
        buf_clear(again);
        CHECK(guard_record_encode(&record, again) || again->size > HISTORY_GUARD_SIZE_MAX);
    }
    arena_release(&arena);
}

/* Apply and the guard read whatever an administrator has put at the key. */
static void try_pauses(struct bytes from, struct buf *again)
{
    const struct rollout_pause added = {.folder = BYTES_LITERAL("/app/")};
    struct rollout_pause pause;
    struct err err;
    buf_clear(again);
    rollout_pauses_keep_overlapping(from, added.folder, again);
    for (struct cursor list = cursor_of(buf_bytes(again)); rollout_pauses_next(&list, &pause);) {
        CHECK(rollout_overlaps(pause.folder, added.folder));
        CHECK(rollout_pause_refuse(&pause, &err) == ERR_DENIED);
    }
    buf_clear(again);
    bool fits = rollout_pauses_put(from, &added, again);
    CHECK(fits == rollout_pauses_find(buf_bytes(again), added.folder, NULL));
    buf_clear(again);
    rollout_pauses_remove(from, added.folder, again);
    CHECK(!rollout_pauses_find(buf_bytes(again), added.folder, NULL));
}

static void try_records(struct bytes from, struct buf *again)
{
    struct publisher publisher = {.prefix = BYTES_LITERAL("/")};
    struct host_invitation credential;
    buf_clear(again);
    publish_guard_filter_reports(&(struct publish_guard){.publisher = &publisher}, BYTES_EMPTY,
                                 from, again);
    /* Filtering a valid page for a publisher leaves a valid page. */
    struct report_page page;
    CHECK(!report_page_decode(from, 0, &page) || report_page_decode(buf_bytes(again), 0, &page));
    buf_clear(again);
    if (publisher_decode(from, &publisher)) {
        publisher_encode(&publisher, again);
        CHECK(publisher_decode(buf_bytes(again), &publisher));
    }
    buf_clear(again);
    receipts_add(from, 1, 2, again);
    CHECK(receipts_have_revision(buf_bytes(again), 2));
    CHECK(receipts_are_complete(buf_bytes(again), INT64_MAX));
    /* A publisher's credential never works as the invitation of a host. */
    if (publish_credential_parse(from, &credential, NULL) == ERR_OK)
        CHECK(host_invitation_parse(from, &credential, NULL) == ERR_INVALID);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf again = {0};
    try_messages(bytes_of(data, size), &again);
    try_records(bytes_of(data, size), &again);
    try_rollback_guard(bytes_of(data, size), &again);
    try_pauses(bytes_of(data, size), &again);
    buf_release(&again);
    return 0;
}
