/* A list with a header and aligned columns, for standard output.
 *
 *     struct table table = TABLE("NAME", "STATE");
 *     table_add(&table, COLOR_NONE, name);  table_add_format(&table, COLOR_GREEN, "ok");  ...
 *     table_print(&table);
 *
 * Cells are added row by row. They are escaped, also in a pipe, and never cut; an empty one is "-".
 * Only a terminal gets colours, and a layout that depends on its width. Single-threaded.
 */
#ifndef CLUSTER_COMMAND_TABLE_H
#define CLUSTER_COMMAND_TABLE_H

#include "cluster/command/output/style.h"

#define TABLE_COLUMNS_MAX 16
#define TABLE(...) ((struct table){.titles = {__VA_ARGS__}})

struct table {
    const char *titles[TABLE_COLUMNS_MAX];
    /* The last column has sentences. If the table is too wide, each goes below its row. */
    bool has_notes;
    /* The titles of columns that a narrow terminal can do without, the least useful first. They are
     * omitted only if that makes the table fit, and a last line then names them. */
    const char *const *optional; /* ends with NULL; may be NULL */
    struct buf cells;            /* private */
};

/* Copies text. color is one of style.h. */
void table_add(struct table *table, const char *color, struct bytes text);
void table_add_format(struct table *table, const char *color, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Each of these frees the cells. */
void table_format(struct table *table, struct buf *ret);
void table_print(struct table *table);
void table_release(struct table *table);

#endif
