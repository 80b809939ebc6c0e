#include "cluster/command/history/output.h"

#include "cluster/command/history/history_json.h"
#include "cluster/command/output/terminal.h"
#include "cluster/command/history/describe.h"

static void write_colored(const struct invocation *invocation, const char *color, struct bytes text,
                          enum terminal_kind kind)
{
    bool is_colored = invocation->has_color && color[0];
    if (is_colored)
        printf("\033[%sm", color);
    terminal_write(stdout, text, kind);
    if (is_colored)
        fputs("\033[m", stdout);
}

void output_text(const struct invocation *invocation, const char *color, struct bytes text)
{
    struct buf line = {0};
    while (text.size) {
        size_t size = bytes_utf8_size(text);
        if (size)
            terminal_escape(bytes_of(text.data, size), TERMINAL_NAME, &line);
        else
            buf_append_u8(&line, text.data[0]); /* a pipe gets names in other encodings unchanged */
        text = bytes_skip(text, size ? size : 1);
    }
    write_colored(invocation, color, buf_bytes(&line), TERMINAL_NAME);
    buf_release(&line);
}

void output_change(const struct invocation *invocation, const char *indent,
                   const struct file_change *change, struct bytes remark)
{
    enum { KIND_WIDTH = 10 };
    static const char *const colors[] = {[CHANGE_CREATED] = COLOR_GREEN,
                                         [CHANGE_DELETED] = COLOR_RED,
                                         [CHANGE_MODIFIED] = COLOR_NONE,
                                         [CHANGE_RENAMED] = COLOR_CYAN,
                                         [CHANGE_EXCHANGED] = COLOR_CYAN};
    struct buf line = {0};
    buf_append_format(&line, "%-*s", KIND_WIDTH, describe_kind(change->kind));
    describe_change(&invocation->location, change, &line);
    buf_append(&line, remark);
    fputs(indent, stdout);
    output_text(invocation, colors[change->kind], buf_bytes(&line));
    putchar('\n');
    buf_release(&line);
}

/* In a header, "---" and "+++" begin names; in a hunk, they are changed lines. "@@" begins a hunk,
 * and "diff" or a comment ends it. */
static const char *color_of_line(uint8_t first, bool *is_in_hunk)
{
    if (first == '@' || first == 'd' || first == '#')
        *is_in_hunk = first == '@';
    if (!*is_in_hunk)
        return COLOR_BOLD;
    if (first == '@')
        return COLOR_CYAN;
    return first == '+' ? COLOR_GREEN : first == '-' ? COLOR_RED : COLOR_NONE;
}

void output_patch(const struct invocation *invocation, struct bytes patch)
{
    bool is_in_hunk = false;
    while (patch.size) {
        const uint8_t *end = memchr(patch.data, '\n', patch.size);
        struct bytes line = bytes_of(patch.data, end ? (size_t)(end - patch.data) : patch.size);
        write_colored(invocation, color_of_line(patch.data[0], &is_in_hunk), line, TERMINAL_TEXT);
        putchar('\n');
        patch = bytes_skip(patch, line.size + 1);
    }
}

void output_element(struct json_t *value, bool is_first)
{
    if (!is_first)
        putchar(',');
    pack_print(value, PACK_VALUE);
}

void output_change_json(const struct invocation *invocation, const struct file_change *change,
                        const struct buf *patch, bool is_first)
{
    output_element(history_json_change(&invocation->location, change, patch), is_first);
}
