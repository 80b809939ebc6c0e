/* mount.concordfs with -o remount. See mount_remount.h. */
#include <poll.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "cluster/client/client.h"
#include "fs/program/mount_remount.h"
#include "fs/program/mountpoint.h"

/* The kernel reports a close to the daemon only after close(2) has returned, so a file that was
 * just closed can make it respond with BUSY for a moment. */
#define BUSY_WAIT_MS 1000
#define POLL_MS 10

struct flags_change {
    unsigned long before, after;
};

/* Has the daemon check options, and also apply them if applies is set. ret gets the flags of
 * mount(2) without and with the change. */
static enum err_code request(struct client *client, const char *options, bool applies,
                             struct flags_change *ret, struct err *err)
{
    const struct socket_request request = {
        .kind = SOCKET_MOUNT, .mount = {SOCKET_MOUNT_REMOUNT, applies, bytes_of_text(options)}};
    struct socket_response response;
    enum err_code code = client_call(client, &request, &response, err);
    for (int waited = 0; code == ERR_BUSY && waited < BUSY_WAIT_MS; waited += POLL_MS) {
        (void)poll(NULL, 0, POLL_MS);
        code = client_call(client, &request, &response, err);
    }
    if (code == ERR_INVALID)
        return err_set(err, code, "the daemon cannot remount: it serves a backup");
    if (code)
        return code;
    char *text = bytes_to_text(response.status), *rest;
    ret->before = strtoul(text, &rest, 10);
    ret->after = strtoul(rest, NULL, 10);
    free(text);
    return ERR_OK;
}

static bool set_flags(const char *mountpoint, unsigned long flags)
{
    return mount(NULL, mountpoint, NULL, MS_REMOUNT | flags, NULL) == 0;
}

static enum err_code remount(struct client *client, const char *mountpoint, const char *options,
                             struct err *err)
{
    struct flags_change flags = {0};
    enum err_code code = request(client, options, false, &flags, err);
    if (code)
        return code;
    if (!set_flags(mountpoint, flags.after))
        return err_set(err, ERR_IO, "the kernel rejected the new flags: %s", strerror(errno));
    code = request(client, options, true, &flags, err);
    if (code)
        (void)set_flags(mountpoint, flags.before);
    return code;
}

static bool is_same_folder(const char *left, const char *right)
{
    struct stat a, b;
    return stat(left, &a) == 0 && stat(right, &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

int cmd_remount(const struct mount_arguments *arguments)
{
    const char *named = arguments->options.data_path;
    char *data = NULL, *mountpoint = mountpoint_resolve(arguments->directory);
    struct client client = {0};
    struct err err = {0};
    enum err_code code =
        mountpoint_is_ours(mountpoint)
            ? client_find(mountpoint, &data, &err)
            : err_set(&err, ERR_INVALID, "no concordfs filesystem is mounted there");
    if (data && named && !is_same_folder(named, data))
        code = err_set(&err, ERR_CONFLICT,
                       "a remount cannot change the option \"data\"; the data is in \"%s\"", data);
    if (!code)
        code = client_open(&client, data, &err);
    if (!code)
        code = remount(&client, mountpoint, arguments->remount, &err);
    if (code) {
        err_wrap(&err, code, "\"%s\" was not remounted", mountpoint);
        cmd_fail_reading("mount", code, &err);
    }
    client_close(&client);
    free(data);
    free(mountpoint);
    return code ? CMD_FAILED : CMD_OK;
}
