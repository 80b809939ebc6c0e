/* The options for certificates and logins. See start.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/platform/path.h"
#include "cluster/start/start.h"
#include "proto/base/units.h"

/* Takes the path of a file that is there, or "none". Links stay, because a renewal may move them. */
static enum err_code take_file(const char *option, const char *path, char ret[PATH_SIZE_MAX],
                               struct err *err)
{
    if (!path)
        return ERR_OK;
    if (strcmp(path, "none") == 0) {
        ret[0] = '\0';
        return ERR_OK;
    }
    char *whole = access(path, F_OK) == 0 ? path_keep_links(path) : NULL;
    if (!whole)
        return err_set(err, ERR_INVALID, "%s: \"%s\": %s", option, path, strerror(errno));
    enum err_code code =
        strchr(whole, '\n') || strlen(whole) >= PATH_SIZE_MAX
            ? err_set(err, ERR_INVALID, "%s: the path \"%s\" is too long or contains a line break",
                      option, path)
            : ERR_OK;
    if (code == ERR_OK)
        snprintf(ret, PATH_SIZE_MAX, "%s", whole);
    free(whole);
    return code;
}

/* Stores the path both as given and resolved. When a link is stored for the first time, as in the upgrade from 0.5, the
 * file that was in use stays the resolved one: the link may have moved since, and the members know only that key. */
static enum err_code take_peer_file(const char *option, const char *path,
                                    char resolved[PATH_SIZE_MAX], char link[PATH_SIZE_MAX],
                                    struct err *err)
{
    bool had_plain_file = !link[0] && access(resolved, F_OK) == 0;
    enum err_code code = take_file(option, path, link, err);
    if (code != ERR_OK || !path)
        return code;
    char *target = realpath(link, NULL);
    if (!target || strcmp(target, link) == 0) {
        memcpy(resolved, link, PATH_SIZE_MAX);
        link[0] = '\0';
    } else if (!had_plain_file) {
        code = take_file(option, target, resolved, err);
    }
    free(target);
    return code;
}

enum err_code start_take_certificates(struct start *start, const struct start_options *options,
                                      struct err *err)
{
    enum err_code code = take_file("--cert", options->certificate, start->certificate, err);
    if (code == ERR_OK)
        code = take_file("--key", options->key, start->key, err);
    if (code == ERR_OK)
        code = take_file("--client-ca", options->client_authority, start->client_authority, err);
    if (code == ERR_OK && !start->certificate[0] != !start->key[0])
        code = err_set(err, ERR_INVALID, "--cert and --key must be given together");
    if (code == ERR_OK && start->client_authority[0] && !start->certificate[0])
        code = err_set(err, ERR_INVALID, "--client-ca needs --cert and --key");
    return code;
}

/* Returns true if path names another file than a start without the option would use. Its spelling
 * does not count: an upgrade in place, or an older release, may have stored another one. "none"
 * brings no file that could be checked. */
static bool changes_peer_file(const char *path, const char *resolved, const char *link)
{
    const char *stored = link[0] ? link : resolved;
    return path && strcmp(path, "none") != 0 && !(stored[0] && path_is_same(path, stored));
}

static enum err_code take_peer_certificates(struct start *start,
                                            const struct start_options *options, struct err *err)
{
    const bool had_certificate = start->peer_certificate[0],
               had_authority = start->peer_authority[0];
    start->changes_peer_files =
        changes_peer_file(options->peer_certificate, start->peer_certificate,
                          start->peer_certificate_link) ||
        changes_peer_file(options->peer_key, start->peer_key, start->peer_key_link) ||
        changes_peer_file(options->peer_authority, start->peer_authority,
                          start->peer_authority_link);
    enum err_code code = take_peer_file("--peer-cert", options->peer_certificate,
                                        start->peer_certificate, start->peer_certificate_link, err);
    if (code == ERR_OK)
        code = take_peer_file("--peer-key", options->peer_key, start->peer_key,
                              start->peer_key_link, err);
    if (code == ERR_OK)
        code = take_peer_file("--peer-ca", options->peer_authority, start->peer_authority,
                              start->peer_authority_link, err);
    const bool has_certificate = start->peer_certificate[0],
               has_authority = start->peer_authority[0];
    /* Only an explicit "--peer-ca none" waives the authority. */
    bool goes_together =
        has_certificate == (start->peer_key[0] != '\0') &&
        (has_certificate ? had_certificate || options->peer_authority : !has_authority);
    bool switches =
        start->kind == START_AGAIN && start->has_options && has_certificate != had_certificate;
    if (switches && has_authority != had_authority)
        start->certificate_switch = CERTIFICATE_SWITCH_AT_ONCE;
    else if (switches && has_certificate)
        start->certificate_switch = CERTIFICATE_SWITCH_FIRST_ROUND;
    if (code == ERR_OK && !goes_together)
        code = err_set(err, ERR_INVALID,
                       "--peer-cert, --peer-key and --peer-ca must be given together");
    return code;
}

/* The daemon has another working directory, and later starts another one still. */
static bool has_relative_key(const char *token)
{
    for (const char *at = token; (at = strstr(at, "-key=")); at += 5)
        if (at[5] != '/')
            return true;
    return false;
}

/* Checks only the syntax. access_new (cluster/api/auth/access.h) checks the values. */
static enum err_code take_access(struct start *start, const struct start_options *options,
                                 struct err *err)
{
    const char *token = options->token, *cost = options->password_cost, *ttl = options->token_ttl_s;
    if (token && (strlen(token) >= sizeof start->token || strchr(token, '\n')))
        return err_set(err, ERR_INVALID, "--auth-token is too long");
    if (token && has_relative_key(token))
        return err_set(err, ERR_INVALID, "--auth-token: give the absolute path of each key file");
    if (token)
        snprintf(start->token, sizeof start->token, "%s", token);
    if (cost && (!*cost || strlen(cost) > 9 || cost[strspn(cost, "0123456789")]))
        return err_set(err, ERR_INVALID, "--bcrypt-cost: \"%s\" is not a number", cost);
    if (cost)
        start->password_cost = strtoull(cost, NULL, 10);
    if (ttl && (!units_whole_time(bytes_of_text(ttl), 1000, &start->token_ttl_s) ||
                start->token_ttl_s > 999999999))
        return err_set(err, ERR_INVALID,
                       "--auth-token-ttl: \"%s\" is not a number of seconds or a time such as 5m%s",
                       ttl, units_time_hint(bytes_of_text(ttl)));
    return ERR_OK;
}

enum err_code start_take_credentials(struct start *start, const struct start_options *options,
                                     struct err *err)
{
    enum err_code code = take_peer_certificates(start, options, err);
    return code == ERR_OK ? take_access(start, options, err) : code;
}

struct access_options start_access(const struct start *start)
{
    return (struct access_options){.token = start->token[0] ? start->token : NULL,
                                   .password_cost = (unsigned)start->password_cost,
                                   .token_ttl_s = (int64_t)start->token_ttl_s};
}
