/* Whether a FLUSH publishes. It comes with every close(2) of a descriptor, also of a copy: a
 * shell's `echo 8080 > f` is OPEN, SETATTR(size 0), FLUSH, WRITE, FLUSH, because dup2 closes the
 * first descriptor; and a forked child sends FLUSH for a file that its parent goes on writing.
 *
 *   from another process while the opener has it   answered at once; the bytes stay staged
 *   from the opener, a bare truncate               the first one waits: a WRITE is to be expected
 *   from the opener, otherwise dirty               one txn
 *   from the opener, nothing dirty                 after a WRITE or another process's FLUSH the
 *                                                  opener has handed the file on
 *   the opener has handed it on, or has ended      each one that finds something dirty: one txn
 *
 * What is left is published by FSYNC, by RELEASE, or by the timers of image.c.
 *
 * Pure: no kv, no clock. */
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
    /* the opener's FLUSH of a bare truncate was not published; cleared by a new one */
    bool held_back;
};

/* One FLUSH, and the state it finds. */
struct flush_facts {
    bool by_opener;      /* its process opened the handle */
    bool opener_is_gone; /* that process has ended; counts when by_opener is false */
    bool wrote;          /* a WRITE came through the handle */
    bool is_dirty;       /* the image has something to save */
    bool is_bare;        /* and that is an emptied or empty file alone */
    bool is_saving;
};

/* Decides, and notes in flush what this FLUSH tells of the opener. */
bool flush_publishes(struct flush *flush, const struct flush_facts *facts);

#endif
