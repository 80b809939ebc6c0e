/* concordfs diff: compares a file or folder at two points of its history. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/history/commands.h"
#include "cluster/command/history/output.h"
#include "cluster/command/history/patch.h"

static const char help[] =
    "usage: concordfs diff [OPTION..] A [B] [--] [PATH]\n"
    "\n"
    "Prints the changes of a file or folder from revision A to revision B, as a unified diff for\n"
    "\"patch -p1\". B defaults to now, and PATH to the working directory. Lines that begin with "
    "\"#\"\n"
    "name what a patch cannot express: folders, owners, extended attributes and binary files.\n"
    "\n" OPTIONS_HELP "\n" REVISION_ARGUMENT_HELP "\n"
    "Examples:\n"
    "  concordfs diff 15m\n"
    "  concordfs diff yesterday today app.conf\n"
    "  concordfs diff before-upgrade -- nginx\n"
    "\n"
    "Exit status: 0 compared, 1 failed, 2 usage, 3 PATH exists in neither revision.\n";

struct diff_command {
    struct invocation invocation;
    bool wants_exit_code;
    struct revision_argument before, after;
    struct patch_writer writer;
    size_t printed_count;
};

static const struct option_row options[] = {
    {"exit-code", 0, NULL, "exit with 1 if there are differences",
     OPTION_FLAG(struct diff_command, wants_exit_code)},
    INVOCATION_OPTIONS(struct diff_command),
    {0},
};

static enum err_code print_page(struct diff_command *command, const struct change_list *page,
                                struct err *err)
{
    struct buf patch = {0};
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < page->count && code == ERR_OK; i++) {
        buf_clear(&patch);
        code = patch_append(&command->writer, page->items, page->count, i, &patch, err);
        if (code != ERR_OK || patch.size == 0)
            continue;
        if (command->invocation.is_json)
            output_change_json(&command->invocation, &page->items[i], &patch,
                               !command->printed_count);
        else
            output_patch(&command->invocation, buf_bytes(&patch));
        command->printed_count++;
    }
    buf_release(&patch);
    return code;
}

/* Without this check, a misspelled path or pin would look like a file without changes. */
static enum err_code check_exists(struct diff_command *command, struct err *err)
{
    struct invocation *invocation = &command->invocation;
    bool exists = false;
    enum err_code code = reader_exists(&invocation->client, invocation->location.scope,
                                       command->before.revision, &exists, err);
    if (code != ERR_OK || exists)
        return code;
    return err_set(err, ERR_NOT_FOUND,
                   "\"%s\" is no pin, and no file or folder in either of the two revisions",
                   invocation_path(invocation));
}

static enum err_code compare(struct diff_command *command, struct err *err)
{
    struct invocation *invocation = &command->invocation;
    struct change_list page = {0};
    struct comparison comparison = {.scope = invocation->location.scope,
                                    .before = command->before.revision,
                                    .after = command->after.revision};
    enum err_code code = reader_compare_page(&invocation->client, &comparison, &page, err);
    if (code == ERR_OK && page.count == 0)
        code = check_exists(command, err);
    if (code == ERR_OK && invocation->is_json)
        printf("{\"from\":%" PRId64 ",\"to\":%" PRId64 ",\"changes\":[", command->before.source,
               command->after.source ? command->after.source : comparison.after);
    while (code == ERR_OK && page.count && !ferror(stdout)) {
        code = print_page(command, &page, err);
        change_list_clear(&page);
        if (code == ERR_OK && !comparison.is_done)
            code = reader_compare_page(&invocation->client, &comparison, &page, err);
    }
    if (code == ERR_OK && invocation->is_json)
        puts("]}");
    comparison_release(&comparison);
    change_list_release(&page);
    return code;
}

static int run(struct diff_command *command)
{
    struct invocation *invocation = &command->invocation;
    struct err err = {0};
    const char *after = NULL;
    if (invocation->word_count == 0)
        return cmd_usage("diff", "the revision A is missing");
    int status = revision_argument_check("diff", "the revision", invocation->words[0], 1);
    if (status == CMD_OK)
        status = invocation_open_when_and_path(invocation, &after);
    if (status == CMD_OK)
        status = invocation_resolve(invocation, invocation->words[0], REVISION_TO_READ,
                                    &command->before);
    if (status == CMD_OK && after)
        status = invocation_resolve(invocation, after, REVISION_TO_READ, &command->after);
    if (status != CMD_OK)
        return status;
    command->writer =
        (struct patch_writer){.client = &invocation->client, .location = &invocation->location};
    enum err_code code = compare(command, &err);
    patch_writer_release(&command->writer);
    if (code != ERR_OK)
        return invocation_fail(invocation, code, &err);
    return command->wants_exit_code && command->printed_count ? CMD_FAILED : CMD_OK;
}

static int diff_main(void *state, struct command_line *line)
{
    struct diff_command *command = state;
    (void)line;
    return invocation_finish(&command->invocation, run(command));
}

COMMAND(diff, CMD_GROUP_HISTORY, "A [B] [PATH]", "compare two revisions, times or pins", help,
        options, diff_main, CMD_STATE(struct diff_command),
        CMD_OPERANDS("WHEN WHEN,PATH PATH", INT_MAX), .parse = invocation_parse);
