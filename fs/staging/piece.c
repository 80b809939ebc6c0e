#include "fs/staging/piece.h"

#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/hash.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

/* Smaller chunks are copied, because a loan keeps the memory of a whole response, of which only the
 * chunk is counted. */
#define BORROWED_SIZE_MIN (64 * KIB)

static struct piece *make(enum piece_state state, struct draft *draft)
{
    struct piece *piece = mem_xalloc(sizeof(*piece));
    *piece = (struct piece){.state = state, .references = 1, .draft = draft};
    list_init(&piece->link);
    return piece;
}

static void enlist(struct piece *piece, struct pieces *pieces)
{
    piece->of = pieces;
    hash_table_insert(&pieces->by_id, &piece->by_id, hash_u64(piece->id));
}

static void drop_bytes(struct piece *piece)
{
    if (piece->of && piece->draft && !piece->is_kept)
        piece->of->cached_bytes -= draft_bytes(piece->draft).size;
    list_remove(&piece->link);
    draft_free(piece->draft);
    piece->draft = NULL;
}

struct piece *piece_new(struct share *share)
{
    return make(PIECE_OPEN, draft_new(share));
}

struct piece *piece_get(struct pieces *pieces, uint64_t id)
{
    HASH_TABLE_FOR_HASH(link, &pieces->by_id, hash_u64(id))
        if (container_of(link, struct piece, by_id)->id == id)
            return piece_ref(container_of(link, struct piece, by_id));
    struct piece *piece = make(PIECE_PUBLISHED, NULL);
    piece->id = id;
    enlist(piece, pieces);
    return piece;
}

struct piece *piece_ref(struct piece *piece)
{
    if (piece)
        piece->references++;
    return piece;
}

void piece_unref(struct piece *piece)
{
    if (!piece || --piece->references > 0)
        return;
    drop_bytes(piece);
    if (piece->of)
        hash_table_remove(&piece->of->by_id, &piece->by_id);
    if (piece->of && piece->state == PIECE_SENT) {
        piece->of->sent_count--;
        piece->of->abandoned(piece->of, piece->id);
    }
    free(piece);
}

struct bytes piece_bytes(struct piece *piece)
{
    if (piece->of && !piece->is_kept) {
        list_remove(&piece->link);
        list_push_back(&piece->of->cached, &piece->link);
    }
    return draft_bytes(piece->draft);
}

void piece_uncache(struct piece *piece)
{
    if (piece->of && piece->draft && !piece->is_kept)
        drop_bytes(piece);
}

void piece_cache(struct piece *piece, struct bytes bytes, struct loan *loan)
{
    struct pieces *pieces = piece->of;
    if (piece->draft)
        return;
    while (pieces->cached_bytes > PIECES_CACHED_MAX)
        drop_bytes(container_of(pieces->cached.next, struct piece, link));
    if (loan && bytes.size >= BORROWED_SIZE_MIN) {
        piece->draft = draft_borrow(loan, bytes);
    } else {
        piece->draft = draft_new(NULL);
        CHECK(draft_write(piece->draft, 0, bytes) == ERR_OK);
    }
    pieces->cached_bytes += bytes.size;
    list_push_back(&pieces->cached, &piece->link);
}

enum err_code piece_keep(struct piece *piece, struct share *share, struct bytes bytes)
{
    CHECK(piece->state == PIECE_PUBLISHED && !piece->is_kept);
    struct draft *draft = draft_new(share);
    enum err_code code = draft_write(draft, 0, bytes);
    if (code != ERR_OK) {
        draft_free(draft);
        return code;
    }
    drop_bytes(piece);
    piece->draft = draft;
    piece->is_kept = true;
    return ERR_OK;
}

void piece_on_sent(struct piece *piece, struct pieces *pieces)
{
    CHECK(piece->state == PIECE_QUEUED);
    drop_bytes(piece);
    piece->state = PIECE_SENT;
    pieces->sent_count++;
    enlist(piece, pieces);
}

void piece_on_resumed(struct piece *piece)
{
    CHECK(piece_is_stored(piece));
    piece->of->sent_count += piece->state != PIECE_SENT;
    piece->state = PIECE_SENT;
}

void piece_on_published(struct piece *piece)
{
    CHECK(piece_is_stored(piece));
    piece->of->sent_count -= piece->state == PIECE_SENT;
    piece->state = PIECE_PUBLISHED;
}
