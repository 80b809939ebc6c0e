#include "cluster/fleet/expiry_list.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/rpc/metrics_text.h"
#include "proto/base/readable.h"

#define METRIC "concordfs_expiry_timestamp_seconds"

static const char *const kind_names[] = {[EXPIRY_CERTIFICATE] = "certificate",
                                         [EXPIRY_INVITATION] = "invitation",
                                         [EXPIRY_CREDENTIAL] = "credential"};

/* Inserts item in order. A full list drops the item that is due last, which may be the new one. */
void expiry_list_add(struct expiry_list *list, const struct expiry_item *item)
{
    size_t at = list->count;
    while (at > 0 && validity_due_s(list->items[at - 1].validity) > validity_due_s(item->validity))
        at--;
    if (at == EXPIRY_LIST_MAX)
        return;
    if (list->count < EXPIRY_LIST_MAX)
        list->count++;
    memmove(&list->items[at + 1], &list->items[at], (list->count - at - 1) * sizeof *item);
    list->items[at] = *item;
}

static void add_file(struct expiry_list *list, struct validity validity, const char *option,
                     const char *path)
{
    struct expiry_item item = {.kind = EXPIRY_CERTIFICATE, .path = path, .validity = validity};
    (void)snprintf(item.name, sizeof item.name, "%s", option);
    if (validity.end_s) /* 0: the file was not given */
        expiry_list_add(list, &item);
}

void expiry_list_add_tls(struct expiry_list *list, struct tls_validity files,
                         const char *certificate_option, const char *authority_option)
{
    add_file(list, files.certificate, certificate_option, files.certificate_path);
    add_file(list, files.authority, authority_option, files.authority_path);
}

static bool is_due(const struct expiry_list *list, const struct expiry_item *item)
{
    return list->now_s >= validity_due_s(item->validity);
}

static void format_end(int64_t end_s, int64_t now_s, struct buf *ret)
{
    buf_append_format(ret, " %s at %s", end_s > now_s ? "expires" : "has expired",
                      readable_utc(end_s).text);
}

static void format_item(const struct expiry_item *item, int64_t now_s, struct buf *ret)
{
    if (item->kind == EXPIRY_CERTIFICATE) {
        buf_append_format(ret, "a certificate in the file of %s", item->name);
        format_end(item->validity.end_s, now_s, ret);
        buf_append_format(
            ret, "; renew \"%s\", which needs no restart, and see the log if this warning stays",
            item->path);
        return;
    }
    buf_append_format(ret, "the %s for \"%s\"", kind_names[item->kind], item->name);
    format_end(item->validity.end_s, now_s, ret);
    buf_append_format(ret,
                      "; replace it with a new one from \"concordfs host invite%s%s\", or if it is "
                      "no longer needed, run \"concordfs host revoke --invitation %016" PRIx64 "\"",
                      item->kind == EXPIRY_CREDENTIAL ? " --publish" : "",
                      item->is_read_only ? " --read-only" : "", item->id);
}

void expiry_list_write_status(const struct expiry_list *list, const struct status_writer *to)
{
    for (size_t i = 0; i < list->count && is_due(list, &list->items[i]); i++) {
        struct buf line = {0};
        format_item(&list->items[i], list->now_s, &line);
        status_write_format(to, STATUS_EXPIRY, "%.*s", (int)line.size, (const char *)line.data);
        buf_release(&line);
    }
}

void expiry_list_write_metric(const struct expiry_list *list, struct buf *ret)
{
    metrics_text_header(ret, METRIC, METRIC_GAUGE,
                        "The end of a certificate, credential or invitation that is in use.");
    for (size_t i = 0; i < list->count; i++) {
        const struct expiry_item *item = &list->items[i];
        struct buf labels = {0};
        buf_append_format(&labels, "kind=\"%s\",name=\"%s\"", kind_names[item->kind], item->name);
        if (item->kind != EXPIRY_CERTIFICATE)
            buf_append_format(&labels, ",id=\"%016" PRIx64 "\"", item->id);
        buf_append_format(&labels, ",due=\"%s\"", is_due(list, item) ? "true" : "false");
        buf_append_u8(&labels, 0);
        metrics_text_sample(ret, METRIC, (const char *)labels.data, (double)item->validity.end_s);
        buf_release(&labels);
    }
}
