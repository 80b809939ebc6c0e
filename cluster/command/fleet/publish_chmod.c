#include "cluster/command/fleet/publish_chmod.h"

#include <stdlib.h>

#include "proto/base/mem.h"

static enum err_code parse_mode(const char *text, mode_t *ret, struct err *err)
{
    size_t digits = strspn(text, "01234567");
    if (text[digits] || digits < 3 || digits > 4)
        return err_set(err, ERR_INVALID,
                       "needs the octal mode of a plain file, as in --chmod 644 --chmod "
                       "'*.key=600'; folders and executable files then get x wherever it has r");
    *ret = (mode_t)strtoul(text, NULL, 8);
    if (*ret & 07000)
        return err_set(err, ERR_INVALID,
                       "has a set-ID or sticky bit; omit it, and use chmod in a member's mount");
    if (*ret & S_IWOTH)
        return err_set(err, ERR_INVALID,
                       "would let all users write; use 644, or 664 for the group of a team");
    return ERR_OK;
}

enum err_code chmod_rules_add(struct chmod_rules *rules, const char *text, struct err *err)
{
    struct chmod_rule rule = {0};
    const char *equals = strrchr(text, '=');
    if (parse_mode(equals ? equals + 1 : text, &rule.mode, err))
        return ERR_INVALID;
    if (equals && text + strspn(text, "./") == equals)
        return err_set(err, ERR_INVALID,
                       "has a pattern that matches nothing; omit it and the \"=\" to cover DIR "
                       "and all in it");
    if (equals) {
        size_t size = (size_t)(equals - text);
        rule.pattern = memcpy(ARENA_NEW_ARRAY(&rules->arena, char, size + 1), text, size);
    }
    rules->items = mem_xrealloc(rules->items, (rules->count + 1) * sizeof rule);
    rules->items[rules->count++] = rule;
    return ERR_OK;
}

const struct chmod_rule *chmod_rules_find(const struct chmod_rules *rules,
                                          const struct source_entry *entry)
{
    mode_t type = entry->status.st_mode;
    for (size_t i = S_ISLNK(type) ? 0 : rules->count; i-- > 0;) {
        const char *pattern = rules->items[i].pattern;
        if (!pattern || strcmp(pattern, "*") == 0 ||
            exclusions_cover_path(&(struct exclusions){&pattern, 1}, entry->path, S_ISDIR(type)))
            return &rules->items[i];
    }
    return NULL;
}

mode_t chmod_rule_apply(const struct chmod_rule *rule, const struct source_entry *entry,
                        mode_t old_mode)
{
    mode_t source = entry->status.st_mode, executable = rule->mode | (rule->mode & 0444) >> 2;
    if (S_ISDIR(source))
        return executable | (old_mode & 07000);
    return source & S_IXUSR ? executable : rule->mode;
}

void chmod_rules_release(struct chmod_rules *rules)
{
    free(rules->items);
    arena_release(&rules->arena);
    *rules = (struct chmod_rules){0};
}
