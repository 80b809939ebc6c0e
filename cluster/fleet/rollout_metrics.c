#include "cluster/fleet/rollout_metrics.h"

#include "cluster/rpc/metrics_text.h"
#include "proto/base/limits.h"

#define VALUES_MAX (ROLLOUT_PHASE_ENDED + 1) /* get_states has the most samples: one a phase */

struct sample {
    const char *kind; /* the value of the metric's second label */
    double value;
};

/* Each returns the number of samples of one folder. */

static size_t get_states(const struct rollout_view *view, struct sample *ret)
{
    for (enum rollout_phase phase = 0; phase < VALUES_MAX; phase++)
        ret[phase] = (struct sample){rollout_phase_name(phase), phase == rollout_view_phase(view)};
    return VALUES_MAX;
}

static size_t get_step(const struct rollout_view *view, struct sample *ret)
{
    ret->value = rollout_has_target(&view->record) ? view->record.step + 1 : 0;
    return 1;
}

static size_t get_steps(const struct rollout_view *view, struct sample *ret)
{
    ret->value = (double)view->record.policy.step_count;
    return 1;
}

static size_t get_hosts(const struct rollout_view *view, struct sample *ret)
{
    const struct rollout_progress *progress = &view->record.progress;
    const struct sample counts[] = {{"concerned", progress->concerned},
                                    {"admitted", progress->admitted},
                                    {"applied", progress->applied},
                                    {"failed", progress->failed},
                                    {"not_counted", progress->excused},
                                    {"queued", progress->queued},
                                    {"going_back", view->record.way_back.left}};
    memcpy(ret, counts, sizeof counts);
    return ARRAY_COUNT(counts);
}

static size_t get_lost(const struct rollout_view *view, struct sample *ret)
{
    ret->value = view->record.losses.lost;
    return 1;
}

static size_t get_confirmed(const struct rollout_view *view, struct sample *ret)
{
    ret->value = (double)view->record.confirmed;
    return 1;
}

static size_t get_untested(const struct rollout_view *view, struct sample *ret)
{
    ret->value = (double)view->record.untested.target;
    return 1;
}

static size_t get_totals(const struct rollout_view *view, struct sample *ret)
{
    ret[0] = (struct sample){"confirmed", (double)view->record.confirmed_total};
    ret[1] = (struct sample){"failed", (double)view->record.failed_total};
    return 2;
}

/* Visits the results from the oldest to the newest. Undone, failed and withdrawn ones all count. */
static size_t get_last_failure(const struct rollout_view *view, struct sample *ret)
{
    kv_time seconds = 0;
    for (size_t i = view->record.result_count; i-- > 0;)
        if (view->record.results[i].outcome >= ROLLOUT_UNDONE)
            seconds = view->record.results[i].time / NS_PER_S;
    ret->value = (double)seconds;
    return 1;
}

static const struct metric {
    const char *name, *label, *help;
    enum metric_type type;
    size_t (*get)(const struct rollout_view *view, struct sample *ret);
} metrics[] = {
    {"concordfs_rollout_state", "state", "1 for the state of the folder's rollouts.", METRIC_GAUGE,
     get_states},
    {"concordfs_rollout_step", NULL, "The step of the running rollout, from 1; 0: none runs.",
     METRIC_GAUGE, get_step},
    {"concordfs_rollout_steps", NULL, "The number of steps of the policy.", METRIC_GAUGE,
     get_steps},
    {"concordfs_rollout_hosts", "kind", "The hosts of the running rollout.", METRIC_GAUGE,
     get_hosts},
    {"concordfs_rollout_lost_hosts", NULL, "Hosts that a rollout has left failing or unreachable.",
     METRIC_GAUGE, get_lost},
    {"concordfs_rollout_confirmed_revision", NULL, "The last confirmed revision of the folder.",
     METRIC_GAUGE, get_confirmed},
    {"concordfs_rollout_untested_revision", NULL,
     "The last revision that is held only for absent hosts; 0: none.", METRIC_GAUGE, get_untested},
    {"concordfs_rollout_results_total", "result", "Rollouts that have ended.", METRIC_COUNTER,
     get_totals},
    {"concordfs_rollout_last_failure_timestamp_seconds", NULL,
     "When a rollout has last failed; 0: none of the last eight has.", METRIC_GAUGE,
     get_last_failure},
};

/* Bytes are escaped as in a URL, so that different folders never have the same label. */
static void append_folder(struct bytes folder, struct buf *ret)
{
    for (size_t i = 0; i < folder.size; i++) {
        uint8_t byte = folder.data[i];
        if (byte <= ' ' || byte > '~' || strchr("\"\\%", byte))
            buf_append_format(ret, "%%%02X", byte);
        else
            buf_append_u8(ret, byte);
    }
}

/* Returns the labels of a sample, in space. label may be NULL. */
static const char *labels_of(struct bytes folder, const char *label, const char *value,
                             struct buf *space)
{
    buf_assign(space, BYTES_LITERAL("folder=\""));
    append_folder(folder, space);
    if (label)
        buf_append_format(space, "\",%s=\"%s", label, value);
    buf_append(space, bytes_of("\"", sizeof "\"")); /* with its NUL */
    return (const char *)space->data;
}

static void write_folder(const struct metric *metric, const struct rollout_view *view,
                         struct buf *ret)
{
    struct sample samples[VALUES_MAX] = {0};
    struct buf labels = {0};
    for (size_t i = 0, count = metric->get(view, samples); i < count; i++)
        metrics_text_sample(ret, metric->name,
                            labels_of(view->folder, metric->label, samples[i].kind, &labels),
                            samples[i].value);
    buf_release(&labels);
}

static void write_pauses(struct bytes list, struct buf *ret)
{
    static const char name[] = "concordfs_rollout_paused_timestamp_seconds";
    struct cursor cursor = cursor_of(list);
    struct buf labels = {0};
    if (list.size)
        metrics_text_header(ret, name, METRIC_GAUGE, "When the folder was paused.");
    for (struct rollout_pause pause; rollout_pauses_next(&cursor, &pause);) {
        kv_time seconds = pause.since / NS_PER_S;
        metrics_text_sample(ret, name, labels_of(pause.folder, NULL, NULL, &labels),
                            (double)seconds);
    }
    buf_release(&labels);
}

void rollout_metrics_write(const struct rollout_overview *overview, struct buf *ret)
{
    write_pauses(overview->pauses, ret);
    for (size_t i = 0; i < ARRAY_COUNT(metrics) && overview->count; i++) {
        metrics_text_header(ret, metrics[i].name, metrics[i].type, metrics[i].help);
        for (size_t k = 0; k < overview->count; k++)
            write_folder(&metrics[i], &overview->views[k], ret);
    }
}
