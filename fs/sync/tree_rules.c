#include "fs/sync/tree_rules.h"

#include <grp.h>
#include <pwd.h>

#include "proto/base/check.h"

#define ID_UNKNOWN UINT32_MAX

struct account {
    const char *name; /* borrowed from a rule */
    bool is_group;
    uint32_t id;
};

static void forget_result(struct tree_rules *self)
{
    file_set_unref(self->input);
    file_set_unref(self->output);
    self->input = self->output = NULL;
    buf_release(&self->accounts);
}

void tree_rules_release(struct tree_rules *self)
{
    forget_result(self);
    sync_rules_release(&self->rules);
    self->digest = (struct file_digest){0};
}

enum err_code tree_rules_load(struct tree_rules *self, const struct file_set *source,
                              struct objects *objects, struct err *err)
{
    const struct file_entry *entry = file_set_find(source, SYNC_RULES_NAME);
    if (entry && entry->kind != FILE_REGULAR)
        return err_set(err, ERR_INVALID, SYNC_RULES_NAME " must be a regular file");
    if (entry && file_digest_equal(&entry->digest, &self->digest))
        return ERR_OK;
    tree_rules_release(self);
    if (!entry)
        return ERR_OK;
    struct buf text = {0};
    enum err_code code = sync_rules_check_size(entry->size, err);
    if (!code)
        code = objects_read(objects, entry, &text, err);
    if (!code)
        code = sync_rules_parse(buf_bytes(&text), &self->rules, err);
    if (!code)
        self->digest = entry->digest;
    buf_release(&text);
    return code;
}

/* ---- users and groups ---- */

/* A static build finds the users and groups of LDAP only through getpwnam and getgrnam
 * (static_link.c). */
static uint32_t look_up(const char *name, bool is_group)
{
    const struct group *group = is_group ? getgrnam(name) : NULL;
    const struct passwd *user = is_group ? NULL : getpwnam(name);
    return group ? group->gr_gid : user ? user->pw_uid : ID_UNKNOWN;
}

static bool has_account_changed(const struct tree_rules *self)
{
    const struct account *accounts = (const void *)self->accounts.data;
    for (size_t i = 0; i < self->accounts.size / sizeof *accounts; i++)
        if (look_up(accounts[i].name, accounts[i].is_group) != accounts[i].id)
            return true;
    return false;
}

static uint32_t find_id(struct tree_rules *self, const struct sync_rule_account *named,
                        bool is_group)
{
    const struct account *accounts = (const void *)self->accounts.data;
    if (!named->name || named->is_number)
        return named->number;
    for (size_t i = 0; i < self->accounts.size / sizeof *accounts; i++)
        if (accounts[i].is_group == is_group && strcmp(accounts[i].name, named->name) == 0)
            return accounts[i].id;
    const struct account account = {named->name, is_group, look_up(named->name, is_group)};
    buf_append(&self->accounts, bytes_of(&account, sizeof account));
    return account.id;
}

/* ---- entries ---- */

static enum err_code add_words(struct tree_rules *self, struct file_entry *entry, struct err *err)
{
    struct sync_rules_match match =
        sync_rules_match(&self->rules, entry->path, entry->kind == FILE_FOLDER);
    const struct sync_rule *rule = match.owner;
    struct file_words *words = &entry->words;
    words->fate = (uint8_t)match.fate;
    if (!rule || self->ignores_owners)
        return ERR_OK;
    words->has_uid = rule->user.name != NULL;
    words->has_gid = rule->group.name != NULL;
    words->uid = find_id(self, &rule->user, false);
    words->gid = find_id(self, &rule->group, true);
    if (words->uid != ID_UNKNOWN && words->gid != ID_UNKNOWN)
        return ERR_OK;
    bool lacks_user = words->uid == ID_UNKNOWN;
    return err_set(err, ERR_INVALID,
                   SYNC_RULES_NAME ", line %u: this host has no %s \"%.80s\"; create it, or "
                                   "correct the rule for \"%s\"",
                   rule->line, lacks_user ? "user" : "group",
                   lacks_user ? rule->user.name : rule->group.name, entry->path);
}

enum err_code tree_rules_vet(struct tree_rules *self, const struct file_entry *entry,
                             struct err *err)
{
    struct file_entry copy = *entry;
    return file_entry_has_words(entry) ? add_words(self, &copy, err) : ERR_OK;
}

struct file_set *tree_rules_strip(struct file_set *files)
{
    struct file_edits edits = {0};
    struct file_set *stripped;
    if (file_set_find(files, SYNC_RULES_NAME))
        file_edits_remove(&edits, SYNC_RULES_NAME);
    CHECK(file_set_edit(files, &edits, &stripped, NULL) == ERR_OK);
    return stripped;
}

/* Makes the result from the last output, by matching only the entries that have changed. Without a
 * last output, the result is derived from input, so that the two sets share the entries without
 * words. */
static enum err_code derive(struct tree_rules *self, struct file_set *input, struct file_set **ret,
                            struct err *err)
{
    struct file_edits edits = {0};
    enum err_code code = ERR_OK;
    for (struct file_set_diff diff = {.from = self->input, .to = input};
         !code && file_set_diff_next(&diff);) {
        if (!diff.after) {
            file_edits_remove(&edits, diff.before->path);
            continue;
        }
        struct file_entry entry = *diff.after;
        if (add_words(self, &entry, err) != ERR_OK && !self->defers_unknown)
            code = ERR_INVALID;
        if (self->input || file_entry_has_words(&entry))
            file_edits_put(&edits, &entry);
    }
    if (!code)
        return file_set_edit(self->input ? self->output : input, &edits, ret, err);
    file_edits_release(&edits);
    return code;
}

enum err_code tree_rules_apply(struct tree_rules *self, struct file_set *files, bool ignores_owners,
                               struct file_set **ret, struct err *err)
{
    struct file_set *input = tree_rules_strip(files);
    if (ignores_owners != self->ignores_owners || has_account_changed(self))
        forget_result(self);
    self->ignores_owners = ignores_owners;
    enum err_code code = derive(self, input, ret, err);
    if (code) {
        file_set_unref(input);
        return code;
    }
    file_set_unref(self->input);
    file_set_unref(self->output);
    self->input = input;
    self->output = file_set_ref(*ret);
    return ERR_OK;
}
