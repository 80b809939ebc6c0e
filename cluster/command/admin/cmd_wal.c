/* concordfs wal: the log as text. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "cluster/client/client.h"
#include "cluster/command/options.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/mem.h"
#include "wal/dump.h"

static const char help[] =
    "usage: concordfs wal dump [DIR]\n"
    "\n"
    "Prints the records of a member's log, one per line: position, type, term, index, size, and whether\n"
    "the checksum is correct; never the contents. Also works for a damaged log, as far as it is readable,\n"
    "and for the log of a running member, whose last record may then look incomplete.\n"
    "\n"
    "  DIR                 the data folder, a folder of its mount, or the log's own folder; without it\n"
    "                      the default data folder\n"
    OPTIONS_HELP
    "\n"
    "Examples:\n"
    "  concordfs wal dump /var/lib/concordfs | tail\n"
    "\n"
    "Exit status: 0 the log is intact, 1 damaged or unreadable, 2 usage, 3 no log found.\n";

static const char *const actions[] = {"dump"};

static const struct option_row options[] = {
    {.group = option_data_rows, .help = "the same as DIR"},
    {0},
};

static void print_record(void *context, const char *line)
{
    (void)context;
    terminal_print_line(stdout, "%s", line);
}

/* A data folder keeps its log in "wal". */
static char *log_folder(const char *folder)
{
    struct stat stat_result;
    char *inner = mem_xformat("%s/wal", folder);
    if (stat(inner, &stat_result) == 0 && S_ISDIR(stat_result.st_mode))
        return inner;
    free(inner);
    return mem_xstrdup(folder);
}

static int dump(const char *place)
{
    char *folder = NULL, *log = NULL;
    struct err err = {0};
    enum err_code code = client_find_stopped(place, &folder, &err);
    if (code == ERR_OK) {
        log = log_folder(folder);
        code = wal_dump(log, print_record, NULL, &err);
    }
    free(log);
    free(folder);
    return code == ERR_OK ? cmd_finish("wal", CMD_OK) : cmd_fail_reading("wal", code, &err);
}

static int wal_main(void *state, struct command_line *line)
{
    return line->action < 0 ? cmd_usage("wal", "\"dump\" is missing") : dump(*(const char **)state);
}

COMMAND(wal, CMD_GROUP_DIAGNOSIS, "dump [DIR]", "print the records of a member's log", help,
        options, wal_main, CMD_STATE(const char *), CMD_ACTIONS(actions), CMD_PLACE,
        .unknown_action = "\"dump\" is missing; unknown action");
