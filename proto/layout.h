/* Names, inodes and attributes <-> keys and values. Pure.
 *
 * A key below the prefix is split at '/', and each component is one file name, in the same bytes: "port",
 * "100%", "a%20b", "caf\xe9". Escapes spell only the components that cannot be file names, and those that
 * would read as such an escape. A component with an escape has '%' and NUL as %25 and %00 throughout:
 *
 *     component                            file name
 *     a, NUL, b                            a%00b
 *     a, NUL, b%                           a%00b%25
 *     empty                                %_
 *     "."  ".."  ".snapshot"               %2E  %2E%2E  %2Esnapshot
 *     ".fs" in the root                    %2Efs
 *     longer than 255 bytes                chunks of at most 253 bytes, each but the last followed by %+; a
 *                                          "x%+" is a directory whose children continue the same component
 *     "a%00b"  "%_"  "%2E"                 a%2500b  %25_  %252E
 *     "a%2500b"                            a%252500b, and so on
 *
 * and the value of a key that is a directory as well is %@ in that directory (not in the root, which has
 * none: there "%@" is an ordinary name).
 *
 * So names and components map one to one, both ways. Scripts may hold paths in which each '%' is escaped: with
 * another escape than %25 they lead to the same keys, but "100%25" is itself a name, of the key "100%25".
 */
#ifndef FS_LAYOUT_H
#define FS_LAYOUT_H

#include <sys/stat.h>

#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/base/limits.h"
#include "proto/kv.h"
#include "proto/meta.h"

#define LAYOUT_SNAPSHOT ".snapshot"
#define LAYOUT_CONTROL ".fs"
#define LAYOUT_OWN_VALUE "%@"
#define LAYOUT_CHUNK_MAX 253                    /* encoded bytes before "%+" */

/* ---- names ---- */

enum layout_place { LAYOUT_IN_ROOT, LAYOUT_IN_DIRECTORY, LAYOUT_IN_PARTIAL };

struct layout_name {                            /* what a file name means */
    enum { LAYOUT_COMPONENT, LAYOUT_PARTIAL, LAYOUT_OWN } kind;
    size_t size;                                /* of the raw bytes */
    uint8_t raw[NAME_SIZE_MAX];
};

/* Decodes one file name. False: one of the reserved names, which stand for no key, or below a "x%+" a name
 * that continues no component. A PARTIAL is a candidate: layout_chunk_fits decides once the component is
 * known. */
bool layout_decode_name(struct bytes name, enum layout_place place, struct layout_name *ret);

/* Encodes the chunk of a raw component that begins at offset (0: the first) into ret; how many raw bytes
 * it covers. ret_partial: more follows, and ret ends in "%+". */
size_t layout_encode_chunk(struct bytes component, size_t offset, enum layout_place place,
                           uint8_t ret[NAME_SIZE_MAX], size_t *ret_size, bool *ret_partial);
/* Whether a chunk of component begins at offset. */
bool layout_chunk_fits(struct bytes component, size_t offset, enum layout_place place);

/* ---- whole paths ---- */

/* A key that starts with prefix -> a path without a leading '/', components encoded. False: it does not
 * start with the prefix. Appends. A key equal to a directory prefix is "%_", as one ending in '/'. */
bool layout_path_of_key(struct bytes prefix, struct bytes key, struct buf *ret_path);
/* The way back, of what layout_path_of_key gives ("%@" as last component: the directory's own key).
 * False: not canonical, too long, or outside. Appends. */
bool layout_key_of_path(struct bytes prefix, struct bytes path, struct buf *ret_key);
/* Empty or ending in '/', at most KEY_SIZE_MAX / 2. */
bool layout_prefix_is_valid(struct bytes prefix);

/* ---- attributes ---- */

/* -o owner=: replaces the owner, the group or both of every file and folder. Read-only mounts only. */
struct layout_owner {
    bool has_uid, has_gid;
    uid_t uid;
    gid_t gid;
    bool opens_guarded;                         /* file_mode applies even if is_guarded */
};

struct layout {                                 /* what attributes are made of beside the store */
    struct bytes prefix;
    uint64_t cluster_id;
    uid_t uid;
    gid_t gid;
    mode_t file_mode, directory_mode;           /* defaults of files and directories without a record */
    struct layout_owner owner;
    kv_time start;                              /* of a root that nothing ever changed */
    bool is_guarded;                            /* clients of the cluster are users with roles: what one of
                                                   them has put is for the daemon's user alone */
};

/* Owner and mode of what has no record, or where its record does not say. */
struct layout_defaults {
    uid_t uid;
    gid_t gid;
    mode_t mode;
};
struct layout_defaults layout_defaults(const struct layout *layout, enum meta_type type);

/* What stands at a name. attr is complete (st_ino and nlink included). */
struct fs_file {
    struct stat attr;
    bool has_key;                               /* there is a value; else a directory or a node */
    bool is_implicit;                           /* a directory without a record */
    bool is_erased;                             /* as in kv_name */
    bool has_own_value;                         /* a directory whose name is a key, too */
    kv_rev create_revision, mod_revision;       /* of the value, or of a node's record */
    kv_rev origin;                              /* that wrote the value: the same under any name of the file */
    kv_rev generation;                          /* the last one that did more than extend the file */
    kv_rev meta_mod_revision;                   /* 0: no record counts */
    kv_rev directory_create_revision, directory_mod_revision, change_revision;
    uint64_t name_count;                        /* of a directory */
    struct meta meta;                           /* the record that counts: the value's or the directory's;
                                                   its xattrs live in the arena */
};

/* Returns true if newer is known to begin with the content of older, an earlier version of the same file. */
static inline bool layout_extends(const struct fs_file *newer, const struct fs_file *older)
{
    return older->attr.st_size == 0 || newer->generation <= older->origin;
}

/* The file that name (the answer of KV_LOOKUP or KV_LIST at directory) shows. own_value: the value of a
 * key that is a directory too ("%@"), else the directory comes first. revision: 0 for the live tree,
 * else st_ino is the past's. False: nothing stands there in that form. */
bool layout_file(const struct layout *layout, struct bytes directory, const struct kv_name *name,
                 bool own_value, kv_rev revision, struct arena *arena, struct fs_file *ret);
/* The root, of what a lookup of the prefix found (NULL: nothing). */
void layout_root(const struct layout *layout, const struct kv_name *name, kv_rev revision,
                 struct arena *arena, struct fs_file *ret);
/* st_ino of a version in the past: equal versions have equal numbers, the top bit is set. */
uint64_t layout_past_ino(uint64_t live_ino, kv_rev version_revision);
/* A directory attribute of ours (.snapshot, .fs): read-only, no names counted. */
void layout_virtual(const struct layout *layout, uint64_t ino, mode_t mode, size_t size, kv_time time,
                    struct stat *ret);

/* Returns st_blocks for size bytes of data. */
static inline blkcnt_t layout_blocks(uint64_t size) { return (blkcnt_t)((size + 511) / 512); }
mode_t layout_type_of(enum meta_type type);     /* S_IFREG ... */
static inline struct timespec layout_timespec(kv_time time)
{
    kv_time borrowed = time % NS_PER_S < 0;     /* before 1970 */
    return (struct timespec){time / NS_PER_S - borrowed, time % NS_PER_S + borrowed * NS_PER_S};
}
/* A time outside the years 1677 to 2262 becomes the nearest one, as on other filesystems. */
static inline kv_time layout_time(struct timespec time)
{
    const kv_time limit_s = INT64_MAX / NS_PER_S;
    if (time.tv_sec >= limit_s || time.tv_sec < -limit_s)
        return (time.tv_sec < 0 ? -limit_s : limit_s) * NS_PER_S;
    return (kv_time)time.tv_sec * NS_PER_S + time.tv_nsec;
}

#endif
