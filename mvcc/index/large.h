/* Reads values that are stored in chunks (proto/pieces.h). Threads and errors are as in index.h. */
#ifndef MVCC_LARGE_H
#define MVCC_LARGE_H

#include "mvcc/index/index.h"
#include "proto/pieces.h"

/* The placeholder has the size between these. */
#define LARGE_TEXT_START "concordfs: large value of "
#define LARGE_TEXT_END " bytes; get this key by its name"

struct large_list {
    struct bytes list;
    uint64_t base_id;  /* not 0: it is stored as a patch on this chunk (proto/piece_edit.h) */
    struct bytes base; /* the content of that chunk */
};

/* Reads the whole chunk that extent is a part of. CORRUPT: it is missing, or too short. */
enum err_code large_piece(const struct view *view, kv_rev revision,
                          const struct piece_extent *extent, struct arena *arena, struct bytes *ret,
                          struct err *err) MUST_USE;
/* Reads the whole list of a version in chunks, however it is stored. */
enum err_code large_list_read(const struct view *view, const struct head *head, struct arena *arena,
                              struct large_list *ret, struct err *err) MUST_USE;
/* The same for callers that need only the list. */
enum err_code large_list(const struct view *view, const struct head *head, struct arena *arena,
                         struct bytes *ret, struct err *err) MUST_USE;
/* Finds out whether the version of head, or one of its chunks, is erased. Versions share chunks. */
enum err_code large_is_erased(const struct view *view, const struct head *head, bool *ret,
                              struct err *err) MUST_USE;
/* Reads the first size bytes of the value of head, or all if it has fewer. */
enum err_code large_read(const struct view *view, const struct head *head, uint64_t size,
                         struct arena *arena, struct bytes *ret, struct err *err) MUST_USE;
/* Reads the value for an answer that has many: above REQUEST_SIZE_MAX it is a sentence that says
 * how large it is. */
enum err_code large_read_or_mark(const struct view *view, const struct head *head,
                                 struct arena *arena, struct bytes *ret, struct err *err) MUST_USE;

#endif
