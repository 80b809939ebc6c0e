/* "Did you mean": finds the known names that are closest to a mistyped one.
 *
 *     struct suggestion suggestion = {.typed = bytes_of_text(word), .prefix = "--"};
 *     for (each name)
 *         suggestion_consider(&suggestion, name);
 *     printf("unknown option%s", suggestion_text(&suggestion));
 *
 * A name is close if it begins with the typed word, or differs from it by one edit; by two edits if
 * the word has more than five bytes. An edit inserts, deletes, replaces or swaps letters. Case is
 * ignored. The text contains only known names, never the typed word.
 */
#ifndef PROTO_BASE_SUGGESTION_H
#define PROTO_BASE_SUGGESTION_H

#include "proto/base/bytes.h"

#define SUGGESTION_NAMES_MAX 4
#define SUGGESTION_NAME_SIZE_MAX 32

struct suggestion {
    struct bytes typed;
    const char *prefix; /* printed before each name; may be NULL */

    const char *names[SUGGESTION_NAMES_MAX]; /* the first of the closest names */
    size_t count, distance;
    char text[64 + SUGGESTION_NAMES_MAX * (SUGGESTION_NAME_SIZE_MAX + 8)];
};

/* Borrows name, which has at most SUGGESTION_NAME_SIZE_MAX bytes. */
void suggestion_consider(struct suggestion *suggestion, const char *name);
/* Returns ` (did you mean "a" or "b"?)`, or "" if no name is close. It lives in suggestion. */
const char *suggestion_text(struct suggestion *suggestion);

#endif
