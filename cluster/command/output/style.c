#include "cluster/command/output/style.h"

#include <locale.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <wchar.h>

#include "cluster/command/output/terminal.h"

bool style_has_escapes(int fd)
{
    const char *terminal = getenv("TERM");
    return isatty(fd) && !(terminal && strcmp(terminal, "dumb") == 0);
}

bool style_has_color(void)
{
    const char *no_color = getenv("NO_COLOR");
    return style_has_escapes(STDOUT_FILENO) && !(no_color && no_color[0]);
}

struct style_screen style_screen_of(int fd)
{
    struct winsize size = {0};
    (void)ioctl(fd, TIOCGWINSZ, &size);
    return (struct style_screen){.columns = size.ws_col ? size.ws_col : SIZE_MAX,
                                 .rows = size.ws_row ? size.ws_row : SIZE_MAX};
}

/* Returns the columns of one UTF-8 character, or 1 if that is unknown. It switches the locale for
 * the call, because the program runs in the C locale, in which wcwidth knows only ASCII. */
static size_t width_of_multibyte(struct bytes character)
{
    static locale_t utf8;
    wchar_t code = 0;
    if (!utf8)
        utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    if (!utf8)
        return 1;
    locale_t before = uselocale(utf8);
    int width = mbtowc(&code, (const char *)character.data, character.size) > 0 ? wcwidth(code) : 1;
    uselocale(before);
    return width < 0 ? 1 : (size_t)width;
}

size_t style_width(struct bytes text)
{
    struct buf escaped = {0};
    size_t width = 0;
    terminal_escape(text, TERMINAL_NAME, &escaped);
    for (text = buf_bytes(&escaped); text.size;) {
        size_t size = bytes_utf8_size(text);
        width += size == 1 ? 1 : width_of_multibyte(bytes_of(text.data, size));
        text = bytes_skip(text, size);
    }
    buf_release(&escaped);
    return width;
}

void style_append(const char *color, struct bytes text, struct buf *ret)
{
    bool is_colored = color[0] && style_has_color();
    if (is_colored)
        buf_append_format(ret, "\033[%sm", color);
    terminal_escape(text, TERMINAL_NAME, ret);
    if (is_colored)
        buf_append(ret, BYTES_LITERAL("\033[m"));
}

/* Returns text up to its first space outside double quotes. */
static struct bytes first_word(struct bytes text)
{
    size_t size = 0;
    for (bool is_quoted = false; size < text.size && (is_quoted || text.data[size] != ' '); size++)
        is_quoted ^= text.data[size] == '"';
    return bytes_of(text.data, size);
}

void style_append_wrapped(size_t indent, struct bytes text, struct buf *ret)
{
    size_t columns = style_screen_of(STDOUT_FILENO).columns, used = indent;
    while (text.size) {
        struct bytes word = first_word(text);
        size_t width = style_width(word);
        if (used > indent && used + 1 + width > columns) {
            buf_append_format(ret, "\n%*s", (int)indent, "");
            used = indent;
        } else if (used > indent) {
            buf_append_u8(ret, ' ');
            used++;
        }
        style_append(COLOR_NONE, word, ret);
        used += width;
        text = bytes_skip(text, word.size + 1);
    }
    buf_append_u8(ret, '\n');
}
