#include "cluster/member/part/common.h"

#include <stdarg.h>
#include <stdio.h>

void common_say(const struct common *common, enum log_level level, const char *format, ...)
{
    char line[ERR_TEXT_SIZE + 1024];
    va_list arguments;
    if (!common->say)
        return;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    common->say(common->say_context, level, line);
}

void common_show_notice(struct common *common, enum kv_notice kind, const char *text)
{
    struct notice *notice = &common->notices[kind];
    notice->until_ns = common_now(common) + NOTICE_NS;
    snprintf(notice->text, sizeof notice->text, "%s", text);
}

void common_notice(struct common *common, enum kv_notice kind, const char *format, ...)
{
    const struct notice *last = &common->notices[kind];
    char text[sizeof last->text];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (common_now(common) >= last->until_ns || strcmp(last->text, text) != 0)
        common_say(common, LOG_LEVEL_WARNING, "%s", text);
    common_show_notice(common, kind, text);
}

const char *common_name_of(const struct common *common, raft_id id)
{
    const struct membership_member *member = membership_find(&common->membership, id);
    return member && member->name[0] ? member->name : "?";
}

void common_fail(struct common *common, enum err_code code, const struct err *err)
{
    if (common->fault_code != ERR_OK)
        return;
    common->fault_code = code;
    common->fault = *err;
    common->fault.code = code;
    if (!common->fault.text[0])
        snprintf(common->fault.text, sizeof common->fault.text, "%s", err_text(code));
    TRACE(common->trace, "fault code=%s", err_name(code));
}

enum err_code common_failed(struct common *common, enum err_code code)
{
    if (code != ERR_OK && err_kind(code) == ERR_KIND_FAULT)
        common_fail(common, code,
                    &(struct err){.text = "internal error in Raft: restart the member"});
    return code;
}

struct store_options common_store_options(const struct common *common)
{
    return (struct store_options){
        .cluster_id = common->identity.cluster_id,
        .member_id = common->identity.member_id,
        .generation = common->identity.generation,
        .level = common->level,
        .trace = common->trace,
    };
}

bool common_hears(const struct common *common, raft_id id, struct peer_status *ret)
{
    int64_t patience_ns = MEMBER_SILENT_MS * NS_PER_MS;
    int64_t silent_ns = common_now(common) -
                        (common->election_ns > patience_ns ? common->election_ns : patience_ns);
    return common->peers && peers_find(common->peers, id, ret) && ret->connected && ret->heard &&
           ret->last_contact_ns > silent_ns;
}

void common_update_membership(struct common *common, raft_id id, struct membership_context *context)
{
    struct raft_conf_change change = {.changes = {{RAFT_CHANGE_UPDATE, id}}, .count = 1};
    struct buf encoded = {0};
    /* The token must not be zeros. They mark a change of the core itself, for which decided_on
     * is not checked. */
    context->token[0] = common->identity.member_id;
    context->token[1] = rand_u64(&common->rand) | 1;
    context->decided_on = common->membership.index;
    membership_context_encode(context, &encoded);
    change.context = buf_bytes(&encoded);
    enum err_code code =
        common_failed(common, raft_propose_conf_change(common->raft, &change, false));
    buf_release(&encoded);
    TRACE(common->trace, "update membership level=%u keys=%zu encryption=%d code=%s",
          context->level, context->count, (int)context->encryption, err_name(code));
    common_wake(common);
}

void common_tell(struct common *common, uint32_t kind, struct bytes bytes)
{
    for (size_t i = 0; i < common->membership.count && common->peers; i++) {
        raft_id to = common->membership.members[i].id;
        if (to != common->identity.member_id)
            (void)!peers_send_frame(common->peers, to, PEER_RAFT, kind, bytes);
    }
}
