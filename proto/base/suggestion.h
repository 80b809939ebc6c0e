/* "Did you mean": finds the known names that are closest to a mistyped one.
 *
 *     struct suggestion suggestion = {.typed = bytes_of_text(word), .prefix = "--"};
 *     for (each name)
 *         suggestion_consider(&suggestion, name);
 *     printf("unknown option%s", suggestion_text(&suggestion));
 *
 * Users follow suggestions, so a different word must not pass as a slip:
 * - A word that begins several names gets these names.
 * - Any other word gets the names that differ from it by one edit; by two edits if it has at least
 *   eight bytes. An edit inserts, deletes or replaces a letter, or swaps neighbours. A difference
 *   in case is no edit.
 * - A word that differs from a name only by the prefix no, un, in or ex gets nothing. If only the
 *   word has the prefix, it can still get another name: "unmount" gets "umount".
 *
 * The text contains only known names, never the typed word.
 */
#ifndef PROTO_BASE_SUGGESTION_H
#define PROTO_BASE_SUGGESTION_H

#include "proto/base/bytes.h"

#define SUGGESTION_NAMES_MAX 4
#define SUGGESTION_NAME_SIZE_MAX 32

struct suggestion_names {
    const char *names[SUGGESTION_NAMES_MAX]; /* the first ones */
    size_t count;
};

struct suggestion {
    struct bytes typed;
    const char *prefix; /* printed before each name; may be NULL */

    struct suggestion_names expansions, closest;
    size_t distance; /* of closest */
    bool has_opposite;
    char text[64 + SUGGESTION_NAMES_MAX * (SUGGESTION_NAME_SIZE_MAX + 8)];
};

/* Borrows name, which has at most SUGGESTION_NAME_SIZE_MAX bytes. */
void suggestion_consider(struct suggestion *suggestion, const char *name);
/* Returns ` (did you mean "a" or "b"?)`, or "" if no name is close. It lives in suggestion. */
const char *suggestion_text(struct suggestion *suggestion);

#endif
