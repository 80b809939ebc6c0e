/* The published file that tells sync clients who owns a file, and what becomes of a local one.
 *
 *     # PATTERN          WORD...
 *     ssl/               owner=postgres:postgres
 *     logrotate.d/nginx  override
 *     "my redis.conf"    seed
 *
 * Patterns are those of path_pattern.h, and one that matches a folder covers all that is below it.
 * People type this file, and a pattern that silently matches nothing can cost a local file. So the
 * parser refuses the likely slips, such as git's '!' or an invisible character. Pure.
 */
#ifndef PROTO_SYNC_RULES_H
#define PROTO_SYNC_RULES_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/path_pattern.h"

#define SYNC_RULES_NAME ".concordfs-sync" /* at the top of the folder that a client follows */
#define SYNC_RULES_SIZE_MAX ((size_t)128 << 10)

/* What becomes of a local file at a published path. The numbers are stored. */
enum file_fate { FATE_PLAIN, FATE_OVERRIDE, FATE_SEED };

/* A user or group. */
struct sync_rule_account {
    char *name; /* NULL if the rule has none */
    bool is_number;
    uint32_t number; /* below UINT32_MAX */
};

struct sync_rule {
    unsigned line;
    struct path_pattern pattern;
    enum file_fate fate;
    struct sync_rule_account user, group;
};

/* Zeroed memory has no rules. */
struct sync_rules {
    struct sync_rule *items;
    size_t count;
};

/* INVALID: text is too large, or has mistakes. The message begins with SYNC_RULES_NAME, describes
 * the first mistake, and lists the lines of the others. */
enum err_code sync_rules_parse(struct bytes text, struct sync_rules *ret, struct err *err) MUST_USE;
/* Does the first check of sync_rules_parse, for a caller that has yet to read the file. */
enum err_code sync_rules_check_size(uint64_t size, struct err *err) MUST_USE;
void sync_rules_release(struct sync_rules *rules);

struct sync_rules_match {
    enum file_fate fate;           /* of the last matching rule with one; a folder has none */
    const struct sync_rule *owner; /* the last matching rule with owner=, or NULL */
};

struct sync_rules_match sync_rules_match(const struct sync_rules *rules, const char *path,
                                         bool is_folder);

#endif
