/* Decides whether a FLUSH publishes the staged changes.
 *
 * The kernel sends FLUSH for every close(2), including that of a duplicated descriptor. In a shell,
 * `echo 8080 > f` produces OPEN, SETATTR(size 0), FLUSH, WRITE, FLUSH, because dup2 closes the
 * first descriptor. A forked child sends FLUSH for a file that its parent is still writing. The
 * opener is the process that opened the file.
 *
 *   FLUSH                                       result
 *   from another process, while the opener      returns immediately; the data stays staged
 *     still uses the file
 *   from the opener, after only O_TRUNC         the first one is not published, because a WRITE
 *                                               is expected, unless a save is already running
 *   from the opener, with other changes         one transaction
 *   from the opener, without changes            after a WRITE or another process's FLUSH, marks
 *                                               the file as handed over
 *   after a handover or the opener's exit       one transaction if there are changes
 *   from the last writer, if neither it nor     one transaction
 *     an ancestor has the file any more
 *
 * Remaining changes are published by FSYNC, by RELEASE, or by the timers in image.c.
 *
 * Pure: uses neither the kv nor a clock.
 */
#ifndef FS_FLUSH_H
#define FS_FLUSH_H

#include <stdbool.h>

enum flush_opener {
    FLUSH_OPENER_HAS_IT,
    FLUSH_OPENER_SHARES_IT, /* another process has sent a FLUSH */
    FLUSH_OPENER_IS_OUT,    /* it closed the file with nothing to save, or has ended */
};

/* What a handle remembers of earlier FLUSHes. */
struct flush {
    enum flush_opener opener;
    /* the opener's FLUSH of a bare truncate was not published, or that came from ftruncate(2) */
    bool held_back;
};

/* One FLUSH, and the state it finds. */
struct flush_facts {
    bool by_opener;      /* its process opened the handle */
    bool opener_is_gone; /* that process has ended; counts when by_opener is false */
    bool is_last_user;   /* see the last row above; counts when by_opener is false */
    bool wrote;          /* a WRITE came through the handle */
    bool is_dirty;       /* the image has something to save */
    bool is_bare;        /* and that is an emptied or empty file alone */
    bool is_saving;
};

/* Decides, and notes in flush what this FLUSH tells of the opener. */
bool flush_publishes(struct flush *flush, const struct flush_facts *facts);

#endif
