/* The warnings in a host's report (host_report.h). They never change a verdict.
 *
 * A host sends what it has found, and the reader puts that into words. So a report stays small, and
 * hosts with different directories send equal warnings. Members keep the list as it was sent:
 *
 *     list     = warning ...
 *     warning  = varints kind, first, last, count and the size of names; names
 *
 * Pure.
 */
#ifndef PROTO_HOST_WARNING_H
#define PROTO_HOST_WARNING_H

#include "proto/kv.h"

#define HOST_WARNINGS_SIZE 512
#define HOST_WARNING_NAMES_MAX 3
#define HOST_WARNING_NAMES_SIZE 96 /* so that a list has room for the longest of four kinds */

/* The numbers are sent. */
enum host_warning_kind {
    HOST_WARNING_HIDDEN,     /* replaces one that a credential may not see */
    HOST_WARNING_INVITATION, /* --join is for another prefix */
    HOST_WARNING_UNREADABLE, /* --render has taken read access away */
    HOST_WARNING_EXPOSED,    /* only a folder of the cluster keeps the files private */
    HOST_WARNING_OUTSIDE,    /* files were added outside the PATHs */
    HOST_WARNING_NO_ACCESS,  /* the host keeps files with a rule from their service; since 0.9 */
    HOST_WARNING_OPENED,     /* a rule has opened files to their owner's own group; since 1.0 */
    HOST_WARNING_EDITED,     /* managed files were edited on the host; since 2.0 */
    HOST_WARNING_KINDS
};

/* As the last revision of a warning that concerns every change. */
#define HOST_WARNING_STANDING INT64_MAX

struct host_warning {
    enum host_warning_kind kind;
    /* It has arisen when the host took these revisions in one step. If first is above last, its
     * cause is on the host. */
    kv_rev first, last;
    uint64_t count;     /* of paths */
    struct bytes names; /* the first of them, each with a NUL; untrusted */
};

/* Zeroed memory is empty. */
struct host_warnings {
    uint16_t size;
    uint8_t data[HOST_WARNINGS_SIZE];
};

static inline struct bytes host_warnings_bytes(const struct host_warnings *list)
{
    return bytes_of(list->data, list->size);
}

/* Copies encoded warnings, which may be anything. Those beyond the limit are lost. */
void host_warnings_assign(struct host_warnings *list, struct bytes encoded);
/* Appends a copy of warning. Returns false if there is no room. */
bool host_warnings_add(struct host_warnings *list, const struct host_warning *warning);
/* Reads the next warning of host_warnings_bytes, and skips unknown kinds. Returns false at the end,
 * or where the list is malformed. ret borrows from it. */
bool host_warnings_next(struct cursor *list, struct host_warning *ret) MUST_USE;
/* Finds the first warning of kind, and returns false if there is none. ret borrows from list. */
bool host_warnings_find(const struct host_warnings *list, enum host_warning_kind kind,
                        struct host_warning *ret) MUST_USE;
/* Leaves only the revisions of each warning. */
void host_warnings_hide(struct host_warnings *list);

/* Appends path to the names of a warning, if it fits. The first one is shortened to fit. */
void host_warning_add_name(struct buf *names, const char *path);

/* Returns the word for kind in JSON. */
const char *host_warning_word(enum host_warning_kind kind);
/* Appends a sentence with the remedy. It is untrusted. */
void host_warning_format(const struct host_warning *warning, struct buf *ret);

#endif
