#include "fs/open/states.h"

#include "proto/base/check.h"
#include "proto/base/hash.h"

#define BIT(state) (1U << (state))
/* At most so many handles of an image, and images of a file, are validated. Otherwise opening many
 * would take quadratic time. */
#define VALIDATED_HANDLES_MAX 256

/* ---- transitions: from each state to these ---- */

static const unsigned image_moves[] = {
    [IMAGE_SHARED] = BIT(IMAGE_PROVISIONAL) | BIT(IMAGE_REWRITE),
    [IMAGE_PROVISIONAL] = BIT(IMAGE_NEW) | BIT(IMAGE_SHARED) | BIT(IMAGE_REWRITE),
    [IMAGE_NEW] = BIT(IMAGE_SHARED) | BIT(IMAGE_REWRITE),
    [IMAGE_REWRITE] = BIT(IMAGE_SHARED),
};

static const unsigned truncation_moves[] = {
    [TRUNCATION_FIRM] = BIT(TRUNCATION_YIELDS) | BIT(TRUNCATION_REPLACED),
    [TRUNCATION_YIELDS] = BIT(TRUNCATION_FIRM) | BIT(TRUNCATION_REPLACED) | BIT(TRUNCATION_TAKEN),
    [TRUNCATION_REPLACED] = BIT(TRUNCATION_FIRM) | BIT(TRUNCATION_YIELDS) | BIT(TRUNCATION_TAKEN),
    [TRUNCATION_TAKEN] = BIT(TRUNCATION_FIRM),
};

static const unsigned handle_moves[] = {
    [HANDLE_OPENING] =
        BIT(HANDLE_PLAIN) | BIT(HANDLE_CREATOR) | BIT(HANDLE_REWRITER) | BIT(HANDLE_RELATIVE),
    [HANDLE_PLAIN] = 0,
    [HANDLE_CREATOR] = BIT(HANDLE_REWRITER),
    [HANDLE_REWRITER] = 0,
    [HANDLE_RELATIVE] = BIT(HANDLE_PLAIN),
};

#define AFTER_DATA (BIT(READING_CONTENT) | BIT(READING_AT_END))

static const unsigned reading_moves[] = {
    [READING_CONTENT] = AFTER_DATA,
    [READING_AT_END] = AFTER_DATA | BIT(READING_ASKING),
    [READING_ASKING] = AFTER_DATA | BIT(READING_FOLLOWING),
    [READING_FOLLOWING] = AFTER_DATA | BIT(READING_OUTDATED),
    [READING_OUTDATED] = AFTER_DATA | BIT(READING_FOLLOWING) | BIT(READING_EMPTIED),
    [READING_EMPTIED] = AFTER_DATA | BIT(READING_FOLLOWING) | BIT(READING_STUCK),
    [READING_STUCK] = AFTER_DATA | BIT(READING_FOLLOWING),
};

/* Aborts unless the table moves allows the transition. Returns true if the state changes. */
static bool check_move(const unsigned *moves, unsigned from, unsigned to, struct record *record)
{
    CHECK(from == to || moves[from] & BIT(to));
    if (from != to)
        record_touch(record);
    return from != to;
}

void image_enter(struct image *image, enum image_state state)
{
    if (check_move(image_moves, image->state, state, &image->record))
        image->state = state;
}

void image_enter_truncation(struct image *image, enum image_truncation truncation)
{
    if (check_move(truncation_moves, image->truncation, truncation, &image->record))
        image->truncation = truncation;
}

void handle_enter(struct handle *handle, enum handle_state state)
{
    if (check_move(handle_moves, handle->state, state, &handle->record))
        handle->state = state;
    handle->awaits_content = state == HANDLE_CREATOR && handle->readable;
}

void handle_enter_reading(struct handle *handle, enum handle_reading reading)
{
    if (check_move(reading_moves, handle->reading, reading, &handle->record))
        handle->reading = reading;
}

void handle_note_use(struct handle *handle)
{
    if (handle->state == HANDLE_OPENING)
        handle_enter(handle, handle->may_be_relative ? HANDLE_RELATIVE : HANDLE_PLAIN);
}

/* ---- invariants ---- */

static void validate_handle(const struct handle *handle, const struct image *image)
{
    const struct users *users = &handle->users;
    CHECK(handle->image == image && handle->node->open == image->node->open);
    CHECK(handle_by_id(image->handles, handle->id) == handle);
    CHECK(handle->readable || handle->writable);
    CHECK(handle->writable || (!handle->changed && handle->state != HANDLE_REWRITER));
    CHECK(users->count <= users->capacity);
    CHECK(users->count == 0 || (handle->writable && !handle->refused));
    CHECK(!handle->is_displaced || handle_is_output(handle));
    CHECK(handle->reading < READING_ASKING || handle->asks_since_ms);
    /* A rewrite with unsaved data has joined handles only if it is the coherent image. But a bare
     * truncation is joined while its lock request waits for saves. */
    CHECK(!handle->is_joined || !image_is_apart(image) || !image_is_dirty(image) ||
          image_is_bare(image) || save_is_running(&image->save));
}

static void validate_handles(const struct image *image)
{
    uint32_t count = 0, readers = 0, writers = 0;
    LIST_FOR_EACH(link, &image->shown_by) {
        const struct handle *handle = container_of(link, struct handle, of_image);
        if (++count > VALIDATED_HANDLES_MAX)
            return;
        validate_handle(handle, image);
        readers += handle->readable;
        writers += handle->writable;
    }
    CHECK(readers == image->readers && writers == image->writers);
    /* Each handle holds a reference, and so does a running save. */
    CHECK(image->references >= count + save_is_running(&image->save));
}

static void validate_image(const struct image *image, const struct open_file *file)
{
    const struct staging *staging = &image->staging;
    CHECK(image->node->open == file && image->references > 0);
    CHECK(image->by_place.hash == hash_bytes(0, buf_bytes(&image->place)));
    CHECK(image->node->pending == !list_is_empty(&image->node->of_pending));
    CHECK(!image->closed || image->writers == 0);
    /* A rewrite is private, and replaces a file that has been saved. */
    CHECK(!image_is_rewrite(image) || (image != file->shared && !image->node->pending));
    CHECK(image->truncation < TRUNCATION_REPLACED || image_is_rewrite(image));
    CHECK(image->truncation != TRUNCATION_TAKEN || !staging_has_content(staging));
    CHECK(!staging_has_content(staging) || (staging->begun && image->was_changed));
    CHECK(!staging->is_frozen || save_is_running(&image->save) || image->attempt.is_open);
    /* saver names the one save of the file that may run, and blocks all others. */
    CHECK(file->saver != image || save_is_running(&image->save));
    validate_handles(image);
}

void open_file_validate(const struct open_file *file)
{
    uint32_t count = 0;
    bool has_shared = !file->shared, has_coherent = !file->coherent;
    LIST_FOR_EACH(link, &file->images) {
        const struct image *image = container_of(link, struct image, of_file);
        if (++count > VALIDATED_HANDLES_MAX)
            return;
        validate_image(image, file);
        has_shared |= image == file->shared;
        has_coherent |= image == file->coherent;
    }
    CHECK(has_shared && has_coherent);
}
