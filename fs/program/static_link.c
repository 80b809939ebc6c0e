/* Only in the program of "make static": replaces what its libraries would take from the host.
 *
 * The host's modules for NSS, gconv and OpenSSL belong to other versions of these libraries, and
 * would crash the program. So:
 *   - nothing can be loaded;
 *   - names come from glibc's built-in sources, which are the files in /etc and DNS;
 *   - other users and groups, as of LDAP or sssd, come from the host's getent(1);
 *   - OpenSSL's configuration is read only if OPENSSL_CONF names it.
 *
 * contrib/static/link makes the linker send calls of NAME to each __wrap_NAME of this file. */
#include <dlfcn.h>
#include <errno.h>
#include <grp.h>
#include <openssl/ssl.h>
#include <pwd.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/check.h"

#ifdef __GLIBC__
#include <nss.h>
#endif

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
#define WRAP(name) __typeof__(name) __wrap_##name, __real_##name

__attribute__((constructor)) static void configure_libraries(void)
{
#ifdef __GLIBC__
    static const char *const sources[][2] = {
        {"passwd", "files"}, {"group", "files"}, {"initgroups", "files"}, {"hosts", "files dns"}};
    for (size_t i = 0; i < ARRAY_COUNT(sources); i++)
        CHECK(__nss_configure_lookup(sources[i][0], sources[i][1]) == 0);
#endif
    if (!getenv("OPENSSL_CONF"))
        CHECK(OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL) == 1);
}

/* ---- modules ---- */

WRAP(dlopen);
WRAP(dlsym);
__typeof__(dlopen) __wrap___libc_dlopen_mode;

void *__wrap_dlopen(const char *path, int flags)
{
    (void)path, (void)flags;
    return NULL;
}

/* glibc loads its own modules with this function. */
void *__wrap___libc_dlopen_mode(const char *path, int flags)
{
    return __wrap_dlopen(path, flags);
}

/* Finds nothing. The real dlsym allocates memory when it fails, which is unsafe in the signal
 * handler of table_fault.c. */
void *__wrap_dlsym(void *handle, const char *name)
{
    (void)handle, (void)name;
    return NULL;
}

/* ---- users and groups ---- */

/* Returns the output of getent, or NULL if it cannot be run. The output goes to a file in memory,
 * not to a pipe, because fgetgrent seeks back when a line is long. */
static FILE *run_getent(const char *database, const char *key)
{
    const char *argv[] = {"getent", database, "--", key, NULL};
    posix_spawn_file_actions_t actions;
    pid_t child;
    int fd = memfd_create("getent", MFD_CLOEXEC);
    if (fd < 0)
        return NULL;
    posix_spawn_file_actions_init(&actions);
    int error = posix_spawn_file_actions_adddup2(&actions, fd, STDOUT_FILENO);
    if (!error)
        error = posix_spawnp(&child, argv[0], &actions, NULL, (char *const *)argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    while (!error && waitpid(child, NULL, 0) < 0 && errno == EINTR)
        continue;
    FILE *output = !error && lseek(fd, 0, SEEK_SET) == 0 ? fdopen(fd, "r") : NULL;
    if (!output)
        close(fd);
    return output;
}

static FILE *find_id(const char *database, unsigned id)
{
    char key[16];
    (void)snprintf(key, sizeof key, "%u", id);
    return run_getent(database, key);
}

/* getent would take a name such as "+0" for a number. */
static FILE *find_name(const char *database, const char *name)
{
    char *end;
    (void)strtoul(name, &end, 10);
    return *end ? run_getent(database, name) : NULL;
}

static struct passwd *take_user(FILE *output)
{
    if (!output)
        return NULL;
    struct passwd *user = fgetpwent(output);
    (void)fclose(output);
    return user;
}

static struct group *take_group(FILE *output)
{
    if (!output)
        return NULL;
    struct group *group = fgetgrent(output);
    (void)fclose(output);
    return group;
}

WRAP(getpwuid);
WRAP(getpwnam);
WRAP(getgrgid);
WRAP(getgrnam);

struct passwd *__wrap_getpwuid(uid_t id)
{
    struct passwd *user = __real_getpwuid(id);
    return user ? user : take_user(find_id("passwd", id));
}

struct passwd *__wrap_getpwnam(const char *name)
{
    struct passwd *user = __real_getpwnam(name);
    return user ? user : take_user(find_name("passwd", name));
}

struct group *__wrap_getgrgid(gid_t id)
{
    struct group *group = __real_getgrgid(id);
    return group ? group : take_group(find_id("group", id));
}

struct group *__wrap_getgrnam(const char *name)
{
    struct group *group = __real_getgrnam(name);
    return group ? group : take_group(find_name("group", name));
}

/* ---- certificate authorities ---- */

WRAP(SSL_CTX_set_default_verify_paths);

/* OpenSSL knows only the paths of the distribution that has built it. */
int __wrap_SSL_CTX_set_default_verify_paths(SSL_CTX *context)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine, Arch */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* RHEL */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
    };
    if (!getenv(X509_get_default_cert_file_env()) && !getenv(X509_get_default_cert_dir_env()))
        for (size_t i = 0; i < ARRAY_COUNT(bundles); i++)
            if (access(bundles[i], R_OK) == 0)
                return SSL_CTX_load_verify_file(context, bundles[i]);
    return __real_SSL_CTX_set_default_verify_paths(context);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
