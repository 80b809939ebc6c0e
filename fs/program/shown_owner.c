#include "fs/program/shown_owner.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/mem.h"

/* The highest number means "no id" to the kernel. */
static bool parse_id(const char *text, uint32_t *ret)
{
    if (text[strspn(text, "0123456789")])
        return false;
    unsigned long long number = strtoull(text, NULL, 10);
    *ret = (uint32_t)number;
    return number < UINT32_MAX;
}

static enum err_code unknown(const char *kind, const char *name, struct err *err)
{
    return err_set(err, ERR_IO, "this host has no %s \"%s\"; create it, or give a number", kind,
                   name);
}

/* takes_group is set for the form "USER:", in which the group is the login group of that user. */
static enum err_code find_user(const char *name, bool takes_group, struct layout_owner *owner,
                               struct err *err)
{
    bool is_number = parse_id(name, &owner->uid);
    owner->has_uid = true;
    if (is_number && !takes_group)
        return ERR_OK;
    const struct passwd *user = is_number ? getpwuid(owner->uid) : getpwnam(name);
    if (!user && is_number)
        return err_set(err, ERR_IO, "user %s has no login group; give USER:GROUP", name);
    if (!user)
        return unknown("user", name, err);
    owner->uid = user->pw_uid;
    owner->gid = user->pw_gid;
    owner->has_gid = takes_group;
    return ERR_OK;
}

static enum err_code find_group(const char *name, struct layout_owner *owner, struct err *err)
{
    owner->has_gid = true;
    if (parse_id(name, &owner->gid))
        return ERR_OK;
    const struct group *group = getgrnam(name);
    if (!group)
        return unknown("group", name, err);
    owner->gid = group->gr_gid;
    return ERR_OK;
}

enum err_code shown_owner_resolve(struct mount_options *options, struct err *err)
{
    if (!options->owner)
        return ERR_OK;
    /* Private keys have mode 0600, unless both an owner and fmask= are given. */
    struct layout_owner owner = {.opens_guarded = options->has_fmask};
    char *group = mem_xstrdup(options->owner), *user = strsep(&group, ":");
    bool has_group = group && group[0];
    enum err_code code = ERR_OK;
    if ((!user[0] && !has_group) || (has_group && strchr(group, ':')))
        code = err_set(err, ERR_INVALID, "it needs USER, USER:GROUP or :GROUP, not \"%s\"",
                       options->owner);
    if (!code && user[0])
        code = find_user(user, group && !has_group, &owner, err);
    if (!code && has_group)
        code = find_group(group, &owner, err);
    if (!code)
        options->fs.owner = owner;
    free(user);
    const char *name = mount_options_names(options, "chown") ? "chown" : "owner";
    return code ? err_wrap(err, code, "-o %s=", name) : ERR_OK;
}

void shown_owner_set_default(struct mount_options *options)
{
    struct layout_owner *owner = &options->fs.owner;
    if (geteuid() == 0 || options->allow_other || owner->has_uid)
        return;
    owner->has_uid = true;
    owner->uid = geteuid();
}

/* The line's value is not applied instead: mount(8) may have used another line, and a daemon that
 * starts after a crash could find another value. */
const char *shown_owner_loss_warning(const struct mount_options *options, bool is_client)
{
#define LOSS "warning: owner= in /etc/fstab has no effect, because mount(8) has not passed it on; "
    const char *lost = options->lost_owner, *remembered = options->owner;
    if (!lost || (remembered && strcmp(remembered, lost) == 0))
        return NULL;
    return is_client ? LOSS "write chown= in its place, then unmount and mount again"
                     : LOSS "remove it, since it and chown= are only for client mounts";
}

const char *shown_owner_warning(const struct mount_options *options)
{
    if (!options->owner && (options->has_ids || options->has_fmask))
        return "uid=, gid= and fmask= do not apply to keys that authentication makes private: "
               "these have the mode 0600; let a service read them with -o chown=USER:GROUP";
    if (options->owner && options->owner[0] == ':' && !options->has_fmask)
        return "keys that authentication makes private have the mode 0600; let the given group "
               "read them with -o fmask=027";
    return NULL;
}
