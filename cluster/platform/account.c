#include "cluster/platform/account.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/mount_table.h"
#include "proto/base/units.h"

#define PASSWD "/etc/passwd"

/* Returns NULL if the file may be on a concordfs mount, as the target of a link may. */
static FILE *open_passwd(void)
{
    struct mount_table table;
    (void)mount_table_read(&table);
    const struct mount_entry *mount = mount_table_find(&table, PASSWD);
    int fd = mount && mount->prefix ? -1 : open(PASSWD, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    mount_table_release(&table);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    if (fd >= 0 && !file)
        close(fd);
    return file;
}

/* Returns true if line, "NAME:PASSWORD:UID:...", is that of uid. line is then cut to NAME. */
static bool take_name(char *line, uint32_t uid)
{
    uint64_t found;
    (void)strsep(&line, ":");
    (void)strsep(&line, ":");
    const char *number = strsep(&line, ":");
    return number && units_count(bytes_of_text(number), &found) && found == uid;
}

struct account_name account_name(uint32_t uid)
{
    struct account_name name;
    char *line = NULL;
    size_t size = 0;
    bool is_found = false;
    FILE *file = open_passwd();
    while (file && !is_found && getline(&line, &size, file) > 0)
        is_found = take_name(line, uid);
    if (is_found)
        (void)snprintf(name.text, sizeof name.text, "%s", line);
    else
        (void)snprintf(name.text, sizeof name.text, "%" PRIu32, uid);
    free(line);
    if (file)
        (void)fclose(file);
    return name;
}
