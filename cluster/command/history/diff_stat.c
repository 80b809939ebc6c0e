#include "cluster/command/history/diff_stat.h"

#include <stdlib.h>

#include "cluster/command/history/describe.h"
#include "cluster/command/history/output.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/mem.h"

#define NAME_WIDTH_MAX 50 /* a longer name shifts the rest of its line */
#define BAR_WIDTH_MAX 24

struct diff_stat_row {
    struct bytes name; /* escaped, also for a pipe, where it must stay on its line */
    size_t added, removed;
    const char *word; /* in place of a bar without lines */
    bool is_directory;
};

/* Counts only within hunks, because the header has lines with "+++" and "---" too. A hunk begins
 * with "@@", and the next header with "diff". */
static void count_lines(struct bytes patch, struct diff_stat_row *row)
{
    bool is_in_hunk = false;
    for (size_t i = 0; i < patch.size; i++) {
        uint8_t first = patch.data[i];
        if (i > 0 && patch.data[i - 1] != '\n')
            continue;
        is_in_hunk = first == '@' || (is_in_hunk && first != 'd');
        row->added += is_in_hunk && first == '+';
        row->removed += is_in_hunk && first == '-';
    }
}

void diff_stat_add(struct diff_stat *stat, const struct location *location,
                   const struct file_change *change, struct bytes patch, bool is_erased)
{
    struct buf name = {0}, escaped = {0};
    describe_change(location, change, &name);
    terminal_escape(buf_bytes(&name), TERMINAL_NAME, &escaped);
    if (stat->count == stat->capacity) {
        stat->capacity = stat->capacity * 2 + 16;
        stat->rows = mem_xrealloc(stat->rows, stat->capacity * sizeof(*stat->rows));
    }
    struct diff_stat_row *row = &stat->rows[stat->count++];
    *row = (struct diff_stat_row){.name = arena_copy(&stat->arena, buf_bytes(&escaped)),
                                  .word = is_erased ? "erased" : describe_kind(change->kind),
                                  .is_directory = change->difference.is_directory};
    count_lines(patch, row);
    buf_release(&name);
    buf_release(&escaped);
}

/* Counts the characters of UTF-8, by skipping continuation bytes. */
static int width_of(struct bytes name)
{
    int width = 0;
    for (size_t i = 0; i < name.size; i++)
        width += (name.data[i] & 0xc0) != 0x80;
    return width < NAME_WIDTH_MAX ? width : NAME_WIDTH_MAX;
}

/* most is the number of lines in the largest row. A scaled bar is rounded up, so that no change
 * disappears. */
static void print_bar(const struct invocation *invocation, const char *color, char sign,
                      size_t lines, size_t most)
{
    char bar[BAR_WIDTH_MAX];
    size_t size = most > BAR_WIDTH_MAX ? (lines * BAR_WIDTH_MAX + most - 1) / most : lines;
    memset(bar, sign, size);
    if (size)
        output_text(invocation, color, bytes_of(bar, size));
}

static void print_sum(const char *lead, size_t count, const char *noun, const char *rest)
{
    printf("%s%zu %s%s%s", lead, count, noun, count == 1 ? "" : "s", rest);
}

void diff_stat_print(const struct diff_stat *stat, const struct invocation *invocation)
{
    size_t added = 0, removed = 0, most = 0, folders = 0;
    int name_width = 0;
    if (stat->count == 0)
        return;
    for (const struct diff_stat_row *row = stat->rows; row != stat->rows + stat->count; row++) {
        added += row->added;
        removed += row->removed;
        folders += row->is_directory;
        most = row->added + row->removed > most ? row->added + row->removed : most;
        name_width = width_of(row->name) > name_width ? width_of(row->name) : name_width;
    }
    int number_width = snprintf(NULL, 0, "%zu", most);
    for (const struct diff_stat_row *row = stat->rows; row != stat->rows + stat->count; row++) {
        putchar(' ');
        output_text(invocation, COLOR_NONE, row->name);
        printf("%*s | ", name_width - width_of(row->name), "");
        if (row->added + row->removed)
            printf("%*zu ", number_width, row->added + row->removed);
        else
            fputs(row->word, stdout);
        print_bar(invocation, COLOR_GREEN, '+', row->added, most);
        print_bar(invocation, COLOR_RED, '-', row->removed, most);
        putchar('\n');
    }
    print_sum(" ", stat->count - folders, "file", folders ? "" : " changed");
    if (folders)
        print_sum(" and ", folders, "folder", " changed");
    if (added)
        print_sum(", ", added, "insertion", "(+)");
    if (removed)
        print_sum(", ", removed, "deletion", "(-)");
    putchar('\n');
}

void diff_stat_release(struct diff_stat *stat)
{
    free(stat->rows);
    arena_release(&stat->arena);
}
