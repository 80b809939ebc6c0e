/* Reads differences and old files from a member. Errors are those of client_call. */
#ifndef CLUSTER_COMMAND_HISTORY_READER_H
#define CLUSTER_COMMAND_HISTORY_READER_H

#include "cluster/client/client.h"

/* A change of one file or folder between two revisions, either of which may read a pin. */
struct file_change {
    enum change_kind {
        CHANGE_CREATED,
        CHANGE_DELETED,
        CHANGE_MODIFIED,
        CHANGE_RENAMED,   /* with everything below it */
        CHANGE_EXCHANGED, /* two names were swapped, each with everything below it */
    } kind;
    struct history_difference difference; /* its key is the new name */
    /* RENAMED, EXCHANGED: the old name. MODIFIED: the file that was moved over it, or empty. */
    struct bytes from;
    kv_rev before_revision, after_revision;
};

/* With one of these aspects, the two sides of a change do not have the same content. */
#define CHANGE_CONTENT_ASPECTS (HISTORY_EXISTENCE | HISTORY_TYPE | HISTORY_CONTENT)

/* Zeroed memory is an empty list. */
struct change_list {
    struct file_change *items;
    size_t count, capacity;
    struct arena arena; /* of everything that items refer to */
};

/* Returns CHANGE_CREATED, CHANGE_DELETED or CHANGE_MODIFIED. */
enum change_kind change_kind_of(const struct history_difference *difference);
/* Appends a copy of difference, and returns it. The pointer is valid until the next append. */
struct file_change *change_list_add(struct change_list *list,
                                    const struct history_difference *difference, kv_rev before,
                                    kv_rev after);
void change_list_clear(struct change_list *list);
void change_list_release(struct change_list *list);

/* The position in a comparison. Fill in the first three fields, and zero the others. */
struct comparison {
    struct history_scope scope;
    kv_rev before, after;
    bool is_known; /* may be set too: this member has both revisions, so no quorum is needed */
    bool is_started, is_done;
    struct buf last_key;
};

/* Appends the next page of changes, in the order of keys. */
enum err_code reader_compare_page(struct client *client, struct comparison *comparison,
                                  struct change_list *ret, struct err *err) MUST_USE;
void comparison_release(struct comparison *comparison);
/* Appends all changes. */
enum err_code reader_compare(struct client *client, struct history_scope scope, kv_rev before,
                             kv_rev after, struct change_list *ret, struct err *err) MUST_USE;

/* Replaces ret by the content of a file, or the target of a link. */
enum err_code reader_content(struct client *client, struct bytes key, kv_rev revision,
                             struct buf *ret, struct err *err) MUST_USE;
/* Reads the note of revision, or else the last one before it; *ret is NULL if there is none. */
enum err_code reader_note(struct client *client, kv_rev revision, const struct kv_item **ret,
                          struct err *err) MUST_USE;
/* Finds the file at key without a quorum; revision 0 is the newest. ret lives until the client's
 * next call. */
enum err_code reader_find_file(struct client *client, struct bytes key, kv_rev revision,
                               struct history_state *ret, struct err *err) MUST_USE;
/* As reader_find_file, for the newest file that key has had. If that was deleted, it sets
 * *ret_revision to the last revision that has it. */
enum err_code reader_find_last_file(struct client *client, struct bytes key, kv_rev *ret_revision,
                                    struct history_state *ret, struct err *err) MUST_USE;
/* Finds whether the scope has a file or folder at revision (0: the newest). The caller must know
 * that this member has any other revision that it passes. */
enum err_code reader_exists(struct client *client, struct history_scope scope, kv_rev revision,
                            bool *ret, struct err *err) MUST_USE;
/* Finds whether the scope has a file or folder now, or may have had one in the history. With
 * is_local, it needs no quorum. */
enum err_code reader_has_existed(struct client *client, struct history_scope scope, bool is_local,
                                 bool *ret, struct err *err) MUST_USE;

#endif
