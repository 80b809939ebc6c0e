#include "cluster/command/history/command_rule.h"

#include "proto/base/limits.h"
#include "proto/history.h"
#include "proto/temp_name.h"

#define TOOL_PAUSE_NS (60 * (kv_time)NS_PER_S)
#define PAUSE_NS (2 * (kv_time)NS_PER_S) /* longer than an election */

#define TOOL_SPAN_MAX 250000
#define PROGRAM_SPAN_MAX 50000
#define UNKNOWN_SPAN_MAX 10000

/* Returns true for a program that ends with its work, and so may pause longer (command_rule.h). */
static bool is_tool(const struct note *note)
{
    static const char *const tools[] = {
        "borg",   "bsdtar", "cat",   "chgrp", "chmod",   "chown", "cp",      "cpio", "curl",
        "dd",     "find",   "git",   "gzip",  "install", "ln",    "mkdir",   "mv",   "patch",
        "restic", "rm",     "rmdir", "rsync", "scp",     "sed",   "setfacl", "tar",  "tee",
        "touch",  "unlink", "unzip", "wget",  "xz",      "zstd"};
    for (size_t i = 0; i < ARRAY_COUNT(tools); i++)
        if (strcmp(note->author.program, tools[i]) == 0)
            return true;
    return false;
}

/* Returns true if the revision of note begins a command. */
static bool is_beginning(const struct note *note)
{
    bool is_api_request = !note->author.has_uid;
    return is_api_request || note->action || note->author.role != AUTHOR_PROGRAM ||
           author_is_shell(bytes_of_text(note->author.program));
}

static bool is_same_process(const struct note *left, const struct note *right)
{
    return left->author.process == right->author.process && bytes_equal(left->host, right->host) &&
           left->author.has_uid == right->author.has_uid && left->author.uid == right->author.uid &&
           left->author.login_uid == right->author.login_uid &&
           bytes_equal(left->api_user, right->api_user) &&
           left->publisher_id == right->publisher_id;
}

static bool follows_without_pause(const struct command_step *step,
                                  const struct command_step *earlier)
{
    const struct note *note = step->note;
    kv_time pause_ns = note->author.process && is_tool(note) ? TOOL_PAUSE_NS : PAUSE_NS;
    return !is_beginning(note) && earlier->time >= step->time - pause_ns;
}

bool command_may_reach(const struct command_step *step, const struct command_step *earlier)
{
    CHECK(earlier->revision < step->revision);
    kv_rev continued = step->note->author.continues;
    return step->revision - earlier->revision <= COMMAND_GAP_MAX &&
           (follows_without_pause(step, earlier) || (continued && earlier->revision >= continued));
}

bool command_includes(const struct command_step *step, const struct command_step *earlier)
{
    const struct note *note = earlier->note;
    if (!is_same_process(step->note, note) || !command_may_reach(step, earlier))
        return false;
    if (earlier->revision == step->note->author.continues)
        return true;
    if (!follows_without_pause(step, earlier))
        return false;
    /* In "cmd >file", the process is a shell until it has opened the file. */
    return note->author.role == AUTHOR_OPENING ||
           (!is_beginning(note) && strcmp(note->author.program, step->note->author.program) == 0);
}

size_t command_span_max(const struct note *note)
{
    if (is_tool(note))
        return TOOL_SPAN_MAX;
    return note->author.program[0] ? PROGRAM_SPAN_MAX : UNKNOWN_SPAN_MAX;
}

bool command_is_editor(const struct note *note)
{
    static const char *const editors[] = {"editor", "emacs", "ex",   "gvim",    "kate",
                                          "kwrite", "nano",  "nvim", "pico",    "soffice",
                                          "vi",     "view",  "vim",  "vimdiff", "vimx"};
    size_t size = strcspn(note->author.program, ".-"); /* "vim.basic", "emacs-29" */
    for (size_t i = 0; i < ARRAY_COUNT(editors); i++)
        if (bytes_equal(bytes_of(note->author.program, size), bytes_of_text(editors[i])))
            return true;
    return false;
}

bool command_is_swap_file(const struct note *note, struct bytes key)
{
    return temp_name_is_swap(key) && !is_tool(note) && !is_beginning(note);
}
