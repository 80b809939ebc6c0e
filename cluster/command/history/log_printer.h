/* Prints the entries of "concordfs log" on standard output. */
#ifndef CLUSTER_COMMAND_HISTORY_LOG_PRINTER_H
#define CLUSTER_COMMAND_HISTORY_LOG_PRINTER_H

#include "cluster/command/history/erased.h"
#include "cluster/command/history/invocation.h"
#include "cluster/command/history/merged_log.h"
#include "cluster/command/history/patch.h"

struct log_printer {
    struct invocation *invocation;
    enum log_unit unit;
    bool wants_patch, wants_one_line;
    bool wants_files;              /* a large command has all its changes, not only a summary */
    long long count;               /* of printed entries */
    struct patch_writer writer;    /* zeroed; patch_writer_release ends it */
    struct erasure_cache erasures; /* likewise with erasure_cache_release */
};

/* Errors: those of patch_append. */
enum err_code log_printer_print(struct log_printer *printer, const struct command_entry *command,
                                struct err *err) MUST_USE;

#endif
