/* The modes that "publish --chmod" states. Pure.
 *
 * A mode is that of a plain file. Folders and executable files also get x wherever it has r. No
 * mode has set-ID or sticky bits, or lets all users write.
 */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_CHMOD_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_CHMOD_H

#include "cluster/command/fleet/source_tree.h"

struct chmod_rule {
    const char *pattern; /* as in exclusions.h, or NULL */
    mode_t mode;
};

/* Starts as zeros. */
struct chmod_rules {
    struct chmod_rule *items;
    size_t count;
    struct arena arena;
};

/* Adds the rule of text, which is "[PATTERN=]MODE". Errors: INVALID, with a remedy. */
enum err_code chmod_rules_add(struct chmod_rules *rules, const char *text,
                              struct err *err) MUST_USE;
/* Returns the last rule that matches entry or a folder above it, or NULL. Only "*" and no pattern
 * cover the top folder, and nothing covers a link. */
const struct chmod_rule *chmod_rules_find(const struct chmod_rules *rules,
                                          const struct source_entry *entry);
/* Returns the mode of entry's copy, which had old_mode. As with chmod, a folder keeps its set-ID
 * bits, and a file loses them. */
mode_t chmod_rule_apply(const struct chmod_rule *rule, const struct source_entry *entry,
                        mode_t old_mode);
void chmod_rules_release(struct chmod_rules *rules);

#endif
