/* The rules file of sync. A refusal is one printable line. Accepted rules are complete, and their
 * patterns match as fnmatch alone would. */
#include <fnmatch.h>

#include "proto/base/check.h"
#include "proto/sync_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_rule(const struct sync_rule *rule)
{
    static const char *const paths[] = {"a", "c d", "ssl", "a b/x.cz", "ssl/server.key"};
    const struct path_pattern *pattern = &rule->pattern;
    CHECK(rule->fate || rule->user.name || rule->group.name);
    CHECK(rule->user.number < UINT32_MAX && rule->group.number < UINT32_MAX);
    CHECK(pattern->glob[0] && pattern->glob[0] != '/');
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        const char *slash = pattern->is_anchored ? NULL : strrchr(paths[i], '/');
        CHECK(path_pattern_matches(pattern, paths[i], true) ==
              (fnmatch(pattern->glob, slash ? slash + 1 : paths[i], FNM_PATHNAME) == 0));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct sync_rules rules;
    struct err err;
    if (sync_rules_parse(bytes_of(data, size), &rules, &err)) {
        CHECK(bytes_starts_with(bytes_of_text(err.text), BYTES_LITERAL(SYNC_RULES_NAME)));
        for (const char *letter = err.text; *letter; letter++)
            CHECK((uint8_t)*letter >= ' ');
        return 0;
    }
    for (size_t i = 0; i < rules.count; i++) {
        CHECK(rules.items[i].line > (i ? rules.items[i - 1].line : 0));
        check_rule(&rules.items[i]);
    }
    CHECK(sync_rules_match(&rules, "ssl/keys", true).fate == FATE_PLAIN);
    sync_rules_release(&rules);
    return 0;
}
