/* Decides what a close does with a rewrite or a new file. There are two promises, in this order:
 *
 *   1. When the command that wrote the file has returned, the file is saved.
 *   2. Nobody sees half a file.
 *
 * So a wrong guess may cost an extra version, but never a save:
 *
 *     is the file still held?   interrupted   written       unwritten
 *     certainly                 defer         defer         defer
 *     perhaps                   defer         save marked   defer
 *     no                        discard       save          save
 *
 * If the file is perhaps held and nothing has been written, the save waits. Every redirection
 * begins with such a close: the shell opens the file, duplicates the descriptor, and closes the
 * original.
 *
 * Pure. closing.h gathers the facts.
 */
#ifndef FS_OPEN_VERDICT_H
#define FS_OPEN_VERDICT_H

#include <stdbool.h>

struct close_facts {
    bool is_held;        /* by a user, so another close will follow */
    bool may_be_held;    /* by a doubtful user */
    bool is_interrupted; /* a writer was killed, so the content is incomplete */
    bool is_written;     /* the unsaved content is more than an empty file */
};

enum verdict {
    VERDICT_DEFER,
    VERDICT_SAVE,
    VERDICT_SAVE_MARKED, /* as unfinished, until the last close (mark.h) */
    VERDICT_DISCARD,     /* the content becomes a conflict */
};

static inline enum verdict verdict_of(struct close_facts facts)
{
    if (facts.is_held)
        return VERDICT_DEFER;
    if (facts.may_be_held)
        return facts.is_written && !facts.is_interrupted ? VERDICT_SAVE_MARKED : VERDICT_DEFER;
    return facts.is_interrupted ? VERDICT_DISCARD : VERDICT_SAVE;
}

#endif
