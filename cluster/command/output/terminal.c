#include "cluster/command/output/terminal.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

static bool is_layout(struct bytes text)
{
    return text.data[0] == '\n' || text.data[0] == '\t' ||
           bytes_starts_with(text, BYTES_LITERAL("\r\n"));
}

static void take_character(struct bytes *text, enum terminal_kind kind, struct buf *ret)
{
    char room[5];
    struct bytes rest = *text;
    if (kind != TERMINAL_NAME && is_layout(rest)) {
        buf_append_u8(ret, rest.data[0]);
        *text = bytes_skip(rest, 1);
        return;
    }
    struct bytes shown = log_take_character(text, room);
    /* shown points into the text itself if the character needs no escape. */
    if (kind != TERMINAL_JSON || shown.data == rest.data) {
        buf_append(ret, shown);
        return;
    }
    size_t size = bytes_utf8_size(rest); /* the last byte of a control character is its code */
    buf_append_format(ret, "\\u%04x", size ? rest.data[size - 1] : 0xfffdU);
    *text = bytes_skip(rest, size ? size : 1);
}

void terminal_escape(struct bytes text, enum terminal_kind kind, struct buf *ret)
{
    while (text.size)
        take_character(&text, kind, ret);
}

void terminal_unescape(struct bytes text, struct buf *ret)
{
    while (text.size) {
        char digits[3] = "";
        if (text.size >= 4 && bytes_starts_with(text, BYTES_LITERAL("\\x")))
            memcpy(digits, text.data + 2, 2);
        uint8_t byte =
            strspn(digits, "0123456789abcdef") == 2 ? (uint8_t)strtol(digits, NULL, 16) : 0;
        bool is_escape = byte && (byte < ' ' || byte > '~');
        buf_append_u8(ret, is_escape ? byte : text.data[0]);
        text = bytes_skip(text, is_escape ? 4 : 1);
    }
}

static bool is_output_checked, is_output_shown, are_errors_shown;

/* Standard output is checked once, because a listing has a write for each key. */
bool terminal_is_shown(FILE *file)
{
    if (file != stdout)
        return (file == stderr && are_errors_shown) || isatty(fileno(file));
    if (!is_output_checked)
        is_output_shown = isatty(STDOUT_FILENO);
    is_output_checked = true;
    return is_output_shown;
}

void terminal_assume_shown(FILE *file)
{
    CHECK(file == stdout || file == stderr);
    if (file == stdout)
        is_output_checked = is_output_shown = true;
    else
        are_errors_shown = true;
}

void terminal_write(FILE *to, struct bytes text, enum terminal_kind kind)
{
    struct buf escaped = {0};
    if (terminal_is_shown(to)) {
        terminal_escape(text, kind, &escaped);
        text = buf_bytes(&escaped);
    }
    if (text.size)
        fwrite(text.data, 1, text.size, to);
    buf_release(&escaped);
}

void terminal_escape_ci_commands(struct bytes text, struct buf *ret)
{
    for (size_t i = 0; i < text.size; i++) {
        if (i && text.data[i] == '#' && text.data[i - 1] == '#')
            buf_append(ret, BYTES_LITERAL("\\x23"));
        else
            buf_append_u8(ret, text.data[i]);
    }
}

void terminal_write_for_ci(FILE *to, struct bytes lines)
{
    struct buf escaped = {0};
    terminal_escape_ci_commands(lines, &escaped);
    terminal_write(to, buf_bytes(&escaped), TERMINAL_TEXT);
    buf_release(&escaped);
}

void terminal_print_line(FILE *to, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *line = mem_xvformat(format, arguments);
    va_end(arguments);
    struct buf shown = {0};
    if (terminal_is_shown(to))
        terminal_escape(bytes_of_text(line), TERMINAL_NAME, &shown);
    else
        buf_append(&shown, bytes_of_text(line));
    buf_append_u8(&shown, '\n');
    fwrite(shown.data, 1, shown.size, to); /* in one piece: standard error has no buffer */
    buf_release(&shown);
    free(line);
}

/* Uses no quotes if possible. */
void terminal_shell_word(const char *word, struct buf *ret)
{
    bool is_plain = word[0] != '\0';
    for (const char *at = word; *at; at++)
        is_plain &= isalnum((unsigned char)*at) || strchr("%+,-./:@_", *at);
    buf_append_u8(ret, ' ');
    if (is_plain)
        buf_append(ret, bytes_of_text(word));
    else
        text_shell_quote(word, ret);
}
