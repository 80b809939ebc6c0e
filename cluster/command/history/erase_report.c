#include "cluster/command/history/erase_report.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/command/scrub/scrub.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/mem.h"
#include "proto/base/readable.h"

#define ERASE_IT_TOO "if it has the secret, correct it, and erase that path too"

/* Returns the item at index, or NULL behind the last one. */
static const struct erasure_item *item_at(const struct erase_report *report, size_t index)
{
    const struct erasure_item *items = (const void *)report->items.data;
    return index < report->items.size / sizeof *items ? &items[index] : NULL;
}

void erase_report_release(struct erase_report *report)
{
    buf_release(&report->items);
    buf_release(&report->pins);
    buf_release(&report->keys);
    arena_release(&report->arena);
}

static void add_pin(struct erase_report *report, const struct history_pin *pin)
{
    const struct history_pin *known = (const void *)report->pins.data;
    for (size_t i = 0; i < report->pins.size / sizeof *pin; i++)
        if (known[i].revision == pin->revision)
            return;
    buf_append(&report->pins, bytes_of(history_pins_copy(pin, 1, &report->arena), sizeof *pin));
}

void erase_report_add(struct erase_report *report, const struct erasure_plan *plan,
                      const struct history_result *result)
{
    kv_rev floor = plan->floor > plan->revision ? plan->floor : plan->revision;
    report->revision = plan->revision > report->revision ? plan->revision : report->revision;
    report->floor = floor > report->floor ? floor : report->floor;
    if (!result)
        return;
    buf_append(&report->items, bytes_of(plan->items, plan->item_count * sizeof *plan->items));
    for (size_t i = 0; i < result->count; i++)
        add_pin(report, &result->pins[i]);
}

const struct bytes *erase_report_keys(struct erase_report *report, size_t *ret_count)
{
    const struct erasure_item *item;
    buf_clear(&report->keys);
    for (size_t i = 0; (item = item_at(report, i)); i++)
        if (item->kind == ERASURE_FILE)
            buf_append(&report->keys, bytes_of(&item->key, sizeof item->key));
    *ret_count = report->keys.size / sizeof(struct bytes);
    if (*ret_count)
        qsort(report->keys.data, *ret_count, sizeof(struct bytes), bytes_compare_items);
    return (const void *)report->keys.data;
}

/* ---- output ---- */

static const char *path_of(struct erase_report *report, struct bytes key)
{
    struct buf path = {0};
    location_append_path(report->location, key, &path);
    const char *text = arena_text(&report->arena, buf_bytes(&path));
    buf_release(&path);
    return text;
}

void erase_report_print_files(struct erase_report *report, FILE *to)
{
    const struct erasure_item *item;
    size_t count = 0;
    for (size_t i = 0; (item = item_at(report, i)); i++) {
        if (!item->version_count && !item->bytes)
            continue;
        if (!count++)
            fprintf(to, "%10s  %8s  %s\n", "FREES", "VERSIONS", "FILE");
        const char *name =
            item->kind == ERASURE_UNSAVED  ? "(data of no version, such as refused writes)"
            : item->kind == ERASURE_OUTPUT ? "(the output of failed commands of hosts)"
            : item->key.size               ? path_of(report, item->key)
                                           : "(further files)";
        terminal_print_line(to, "%10s  %8" PRIu64 "  %s", readable_size(item->bytes).text,
                            item->version_count, name);
    }
}

const char *erase_report_sum_up(struct erase_report *report, bool is_done)
{
    const struct erasure_item *item;
    uint64_t versions = 0, bytes = 0;
    for (size_t i = 0; (item = item_at(report, i)); i++) {
        versions += item->version_count;
        bytes += item->bytes;
    }
    char *text = mem_xformat("%s %" PRIu64 " old version%s%s %s",
                             is_done ? "erased" : "would erase", versions, versions == 1 ? "" : "s",
                             is_done ? " on every member, and freed" : ", and free",
                             readable_size(bytes).text);
    const char *kept = arena_text(&report->arena, bytes_of_text(text));
    free(text);
    return kept;
}

static void print_remark(struct erase_report *report, const struct erasure_item *item)
{
    const char *path = path_of(report, item->key);
    if (item->kind == ERASURE_CURRENT)
        terminal_print_line(stderr,
                            "concordfs erase: \"%s\" still contains the text, which is NOT erased; "
                            "correct or remove that file, and erase again",
                            path);
    else if (item->kind == ERASURE_SIMILAR)
        terminal_print_line(stderr,
                            "concordfs erase: the deleted file \"%s\" may be unrelated, and keeps "
                            "its history; if it had the secret, erase that path too",
                            path);
    else if (item->kind == ERASURE_COPY)
        terminal_print_line(
            stderr,
            "concordfs erase: \"%s\" still exists, and is NOT erased; remove it and "
            "erase again, or if it lacks the secret, give that path too",
            path);
    else if (item->kind == ERASURE_SHARED)
        terminal_print_line(stderr,
                            "concordfs erase: old versions of \"%s\" have some of the same data, "
                            "which is NOT erased; " ERASE_IT_TOO,
                            path);
    else
        terminal_print_line(
            stderr, "concordfs erase: \"%s\" %s \"%s\", which is NOT erased; " ERASE_IT_TOO, path,
            item->kind == ERASURE_MOVED ? "was moved or linked to" : "has the hard link",
            path_of(report, item->other));
}

/* Returns true for a remark that does not affect the exit status. It names an independent file,
 * comparable to a copy made with cp, and an erasure by name does not promise to find those. */
static bool is_only_named(const struct erasure_item *item)
{
    return item->kind == ERASURE_SIMILAR || item->kind == ERASURE_SHARED;
}

/* The remarks that make the command fail are printed last. */
bool erase_report_print_remarks(struct erase_report *report)
{
    size_t pin_count = report->pins.size / sizeof(struct history_pin), file_count = 0;
    const struct erasure_item *item;
    (void)fflush(stdout);
    for (size_t i = 0; (item = item_at(report, i)); i++)
        if (is_only_named(item))
            print_remark(report, item);
    for (size_t i = 0; (item = item_at(report, i)); i++)
        if (item->kind >= ERASURE_MOVED && !is_only_named(item)) {
            print_remark(report, item);
            file_count++;
        }
    scrub_print_pins("concordfs erase: these pins keep such a version, which is NOT erased:",
                     (const void *)report->pins.data, pin_count);
    if (pin_count)
        fputs("Delete them with \"concordfs pin --delete\", and erase again. A rollout policy "
              "releases its own pin when the next change is confirmed.\n",
              stderr);
    return file_count || pin_count;
}
