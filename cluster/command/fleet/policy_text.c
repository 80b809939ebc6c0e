#include "cluster/command/fleet/policy_text.h"

#include <inttypes.h>

#include "cluster/fleet/records.h"
#include "cluster/fleet/report_table.h"
#include "proto/base/units.h"

#define BLANKS " \t\r\n"
#define SEPARATORS BLANKS ","

static_assert(ROLLOUT_GROUP_SIZE == FLEET_NAME_SIZE, "steps name the groups of hosts");

static const struct rollout_step all_hosts = {.kind = ROLLOUT_STEP_PERCENT, .number = 100};

/* ---- parsing ---- */

/* Returns the number of leading bytes of text that are in set, or with !is_in, not in it. */
static size_t span(struct bytes text, const char *set, bool is_in)
{
    size_t size = 0;
    while (size < text.size && (text.data[size] && strchr(set, text.data[size])) == is_in)
        size++;
    return size;
}

/* Takes the next step from *rest. "10 %" is one step. */
static struct bytes take_word(struct bytes *rest)
{
    *rest = bytes_skip(*rest, span(*rest, SEPARATORS, true));
    size_t size = span(*rest, SEPARATORS, false);
    size_t next = size + span(bytes_skip(*rest, size), BLANKS, true);
    struct bytes word =
        bytes_of(rest->data, next < rest->size && rest->data[next] == '%' ? next + 1 : size);
    *rest = bytes_skip(*rest, word.size);
    return word;
}

/* Returns why word is no step, or NULL. A word that has only digits, signs and dots is taken for a
 * number, so "1.5" is refused instead of naming a group. */
static const char *parse_step(struct bytes word, struct rollout_step *ret)
{
    uint64_t number = 0;
    bool is_percent = word.data[word.size - 1] == '%';
    *ret = (struct rollout_step){.kind = ROLLOUT_STEP_GROUP};
    if (!is_percent && span(word, "0123456789.+-", true) < word.size) {
        if (!fleet_name_copy(word, ret->group))
            return "is not a group, number of hosts or percentage";
        return strcmp(ret->group, REPORT_MOUNT_GROUP) == 0
                   ? "names the mounts of members, which always show the newest state"
                   : NULL;
    }
    if (!units_count(bytes_of(word.data, word.size - is_percent), &number) || number == 0 ||
        number > (is_percent ? 100 : UINT32_MAX))
        return is_percent ? "is not a whole percentage from 1% to 100%"
                          : "is not a whole number of 1 or more hosts";
    ret->kind = is_percent ? ROLLOUT_STEP_PERCENT : ROLLOUT_STEP_COUNT;
    ret->number = (uint32_t)number;
    return NULL;
}

static bool is_all_hosts(const struct rollout_step *step)
{
    return step->kind == all_hosts.kind && step->number == all_hosts.number;
}

/* Returns why step cannot follow those of policy, or NULL. */
static const char *check_order(const struct rollout_policy *policy, const struct rollout_step *step)
{
    for (size_t i = 0; i < policy->step_count; i++) {
        const struct rollout_step *earlier = &policy->steps[i];
        if (is_all_hosts(earlier))
            return "follows 100%, which is the last step";
        if (earlier->kind != step->kind)
            continue;
        if (step->kind == ROLLOUT_STEP_GROUP && strcmp(earlier->group, step->group) == 0)
            return "is given twice";
        if (step->kind != ROLLOUT_STEP_GROUP && earlier->number >= step->number)
            return "adds no host: each step includes the hosts of earlier ones";
    }
    return NULL;
}

enum err_code policy_parse_steps(struct bytes text, struct rollout_policy *policy, struct err *err)
{
    struct rollout_policy parsed = *policy;
    parsed.step_count = 0;
    for (struct bytes word; (word = take_word(&text)).size;) {
        struct rollout_step step = all_hosts;
        bool is_last = span(text, SEPARATORS, true) == text.size;
        const char *fault =
            is_last && bytes_equal(word, BYTES_LITERAL("all")) ? NULL : parse_step(word, &step);
        if (fault || (fault = check_order(&parsed, &step)))
            return err_set(err, ERR_INVALID, "the step \"%.*s\" %s", (int)word.size,
                           (const char *)word.data, fault);
        if (parsed.step_count == ROLLOUT_STEPS_MAX - 1 && !is_all_hosts(&step))
            return err_set(err, ERR_INVALID, "there are at most %d steps before 100%%",
                           ROLLOUT_STEPS_MAX - 1);
        parsed.steps[parsed.step_count++] = step;
    }
    if (parsed.step_count == 0)
        return err_set(err, ERR_INVALID, "no step is given; an example is 1,10%%,100%%");
    if (!is_all_hosts(&parsed.steps[parsed.step_count - 1]))
        parsed.steps[parsed.step_count++] = all_hosts;
    *policy = parsed;
    return ERR_OK;
}

/* ---- formatting ---- */

void policy_format_step(const struct rollout_step *step, struct buf *ret)
{
    if (step->kind == ROLLOUT_STEP_GROUP)
        buf_append(ret, bytes_of_text(step->group));
    else
        buf_append_format(ret, "%" PRIu32 "%s", step->number,
                          step->kind == ROLLOUT_STEP_PERCENT ? "%" : "");
}

void policy_format_steps(const struct rollout_policy *policy, struct buf *ret)
{
    for (size_t i = 0; i < policy->step_count; i++) {
        if (i)
            buf_append_u8(ret, ',');
        policy_format_step(&policy->steps[i], ret);
    }
}

/* Appends an exact duration such as "1m30s". */
static void policy_format_time(int64_t ms, struct buf *ret)
{
    static const struct {
        int64_t ms;
        const char *name;
    } units[] = {{86400000, "d"}, {3600000, "h"}, {60000, "m"}, {1000, "s"}, {1, "ms"}};
    if (ms == 0)
        buf_append(ret, BYTES_LITERAL("0s"));
    for (size_t i = 0; i < ARRAY_COUNT(units); ms %= units[i++].ms)
        if (ms >= units[i].ms)
            buf_append_format(ret, "%" PRId64 "%s", ms / units[i].ms, units[i].name);
}

static void format_amount(const char *name, uint32_t count, uint32_t percent, struct buf *ret)
{
    buf_append_format(ret, ", %s %" PRIu32 "%s", name, percent ? percent : count,
                      percent ? "%" : "");
}

void policy_format(const struct rollout_policy *policy, struct buf *ret)
{
    buf_append(ret, BYTES_LITERAL("steps "));
    policy_format_steps(policy, ret);
    buf_append(ret, BYTES_LITERAL(", bake "));
    policy_format_time(policy->bake_ms, ret);
    format_amount("max failures", policy->max_failures, policy->max_failures_percent, ret);
    if (rollout_policy_has_limit(policy))
        format_amount("max parallel", policy->max_parallel, policy->max_parallel_percent, ret);
    if (policy->is_once)
        buf_append(ret, BYTES_LITERAL(", for one change"));
}

/* Counts the connected hosts that have a part of folder. Members' own mounts, whose number is 0,
 * take no part in rollouts. */
static size_t count_connected(struct bytes folder, const struct roster_view *hosts)
{
    size_t count = 0;
    for (size_t i = 0; i < hosts->count; i++) {
        const struct roster_host *host = &hosts->hosts[i];
        count += host->number && host->presence.is_connected && !host->presence.has_left &&
                 rollout_overlaps(folder, host->prefix);
    }
    return count;
}

size_t policy_allowed_failures(const struct rollout_policy *policy, struct bytes folder,
                               const struct roster_view *hosts)
{
    return rollout_allowed_failures(policy, count_connected(folder, hosts));
}

void policy_format_allowed_failures(const struct rollout_policy *policy, struct bytes folder,
                                    const struct roster_view *hosts, struct buf *ret)
{
    uint32_t percent = policy->max_failures_percent;
    size_t count = count_connected(folder, hosts);
    /* The allowed failures are rounded down, so the first needs 100 / percent hosts, rounded up. */
    CHECK(percent > 0);
    buf_append_format(ret,
                      "%" PRIu32
                      "%% lets %zu of %zu connected host%s fail; no host may fail until %" PRIu32
                      " have the change",
                      percent, policy_allowed_failures(policy, folder, hosts), count,
                      count == 1 ? "" : "s", (100 + percent - 1) / percent);
}

size_t policy_count_waves(const struct rollout_policy *policy, struct bytes folder,
                          const struct roster_view *hosts)
{
    size_t count = count_connected(folder, hosts);
    return count ? (count - 1) / rollout_wave_size(policy, count) + 1 : 0;
}
