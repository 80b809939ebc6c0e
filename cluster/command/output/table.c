#include "cluster/command/output/table.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"

#define GAP 2
#define NOTE_INDENT 4

struct cell {
    const char *color;
    struct buf text;
};

struct table_layout {
    size_t count;
    size_t widths[TABLE_COLUMNS_MAX];
    bool is_omitted[TABLE_COLUMNS_MAX];
    size_t omitted_count; /* they are the first of table.optional */
    bool is_terminal, has_notes_below;
};

static struct cell *cells_of(const struct table *table, size_t *ret_count)
{
    *ret_count = table->cells.size / sizeof(struct cell);
    return (struct cell *)(void *)table->cells.data;
}

void table_add(struct table *table, const char *color, struct bytes text)
{
    struct cell cell = {.color = color};
    buf_append(&cell.text, text);
    buf_append(&table->cells, bytes_of(&cell, sizeof cell));
}

void table_add_format(struct table *table, const char *color, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *text = mem_xvformat(format, arguments);
    va_end(arguments);
    table_add(table, color, bytes_of_text(text));
    free(text);
}

/* Scripts may cut the lines of a pipe at the byte offsets of the titles. */
static size_t width_of(struct bytes text, bool is_terminal)
{
    if (is_terminal)
        return style_width(text);
    struct buf escaped = {0};
    style_append(COLOR_NONE, text, &escaped);
    size_t size = escaped.size;
    buf_release(&escaped);
    return size;
}

static bool is_too_wide(const struct table_layout *layout)
{
    size_t total = 0;
    for (size_t i = 0; i < layout->count - layout->has_notes_below; i++)
        if (!layout->is_omitted[i])
            total += layout->widths[i] + GAP;
    return total - GAP > style_screen_of(STDOUT_FILENO).columns;
}

static struct table_layout narrowed(const struct table *table, const struct table_layout *full)
{
    struct table_layout layout = *full;
    for (const char *const *title = table->optional; *title && is_too_wide(&layout); title++) {
        for (size_t i = 0; i < layout.count; i++)
            layout.is_omitted[i] |= strcmp(table->titles[i], *title) == 0;
        layout.omitted_count++;
    }
    return is_too_wide(&layout) ? *full : layout;
}

static struct table_layout layout_of(const struct table *table)
{
    struct table_layout layout = {.is_terminal = isatty(STDOUT_FILENO)};
    size_t count;
    const struct cell *cells = cells_of(table, &count);
    for (; layout.count < TABLE_COLUMNS_MAX && table->titles[layout.count]; layout.count++)
        layout.widths[layout.count] = strlen(table->titles[layout.count]);
    CHECK(layout.count > 0);
    CHECK(count % layout.count == 0);
    for (size_t i = 0; i < count; i++) {
        size_t width = width_of(buf_bytes(&cells[i].text), layout.is_terminal);
        if (width > layout.widths[i % layout.count])
            layout.widths[i % layout.count] = width;
    }
    layout.has_notes_below = table->has_notes && is_too_wide(&layout);
    return table->optional ? narrowed(table, &layout) : layout;
}

/* row is NULL for the header. */
static void format_row(const struct table *table, const struct table_layout *layout,
                       const struct cell *row, struct buf *ret)
{
    size_t padding = 0, columns = layout->count - layout->has_notes_below;
    for (size_t i = 0; i < columns; i++) {
        if (layout->is_omitted[i])
            continue;
        struct bytes text = row ? buf_bytes(&row[i].text) : bytes_of_text(table->titles[i]);
        if (!text.size)
            text = BYTES_LITERAL("-");
        buf_append_format(ret, "%*s", (int)padding, "");
        style_append(row ? row[i].color : COLOR_BOLD, text, ret);
        padding = layout->widths[i] - width_of(text, layout->is_terminal) + GAP;
    }
    buf_append_u8(ret, '\n');
    if (row && layout->has_notes_below && row[layout->count - 1].text.size) {
        buf_append_format(ret, "%*s", NOTE_INDENT, "");
        style_append_wrapped(NOTE_INDENT, buf_bytes(&row[layout->count - 1].text), ret);
    }
}

static void format_omitted(const struct table *table, const struct table_layout *layout,
                           struct buf *ret)
{
    struct buf text = {0};
    for (size_t i = 0; i < layout->omitted_count; i++)
        buf_append_format(&text, "%s%s", i ? ", " : "Too narrow for ", table->optional[i]);
    buf_append_format(&text, "; append \"| cat\" to see all.");
    style_append_wrapped(0, buf_bytes(&text), ret);
    buf_release(&text);
}

void table_format(struct table *table, struct buf *ret)
{
    struct table_layout layout = layout_of(table);
    size_t count;
    const struct cell *cells = cells_of(table, &count);
    format_row(table, &layout, NULL, ret);
    for (size_t i = 0; i < count; i += layout.count)
        format_row(table, &layout, &cells[i], ret);
    if (layout.omitted_count)
        format_omitted(table, &layout, ret);
    table_release(table);
}

void table_print(struct table *table)
{
    struct buf text = {0};
    table_format(table, &text);
    (void)fwrite(text.data, 1, text.size, stdout);
    buf_release(&text);
}

void table_release(struct table *table)
{
    size_t count;
    struct cell *cells = cells_of(table, &count);
    for (size_t i = 0; i < count; i++)
        buf_release(&cells[i].text);
    buf_release(&table->cells);
}
