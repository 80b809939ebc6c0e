/* The messages about a retired data folder: the error with which its own member stops
 * (witness_explain), and the notice that the other members show (witness_show_older). */
#include "cluster/member/rollback/witness_internal.h"
#include "proto/status.h"

#define OLDER                                                                                      \
    "the disk of \"%s\" is older than what it had acknowledged at %s: it was rolled back or "      \
    "copied"

/* Returns time as a string that is stored in room. */
static const char *format_time(int64_t time, struct buf *room)
{
    status_format_time(room, time);
    buf_append_u8(room, 0);
    return (const char *)room->data;
}

enum err_code witness_explain(const struct witness *witness, struct err *err)
{
    const struct common *common = witness->common;
    const struct lineage *lineage = &witness->lineage;
    struct buf room = {0};
    const char *name = common->identity.name, *by = common_name_of(common, lineage->retired_by);
    const char *when = format_time(lineage->retired_time, &room), *data = common_data_path(common);
    if (lineage->retirement == RETIRED_OLDER)
        (void)err_set(err, ERR_RETIRED,
                      OLDER ". To join again as a new member: " REJOIN_COMMAND " --data %s", name,
                      when, by, name, data);
    else if (lineage->retirement == RETIRED_CLONE)
        (void)err_set(err, ERR_RETIRED,
                      "this data folder is a copy: another process of \"%s\" was running at %s. To "
                      "make it a new member: ssh %s concordfs member invite NAME | concordfs "
                      "rejoin --data %s",
                      name, when, by, data);
    else
        (void)err_set(err, ERR_RETIRED,
                      "the cluster of \"%s\" was replaced by \"concordfs recover\", as \"%s\" "
                      "reported at %s%s. To join again as a new member: " REJOIN_COMMAND
                      " --data %s",
                      name, by, when,
                      lineage->has_newer_saves ? ". This folder has newer saves, which the "
                                                 "recovered member lacks; rejoin sets them aside"
                                               : "",
                      "SURVIVOR", name, data);
    buf_release(&room);
    return ERR_RETIRED;
}

void witness_show_older(struct witness *witness)
{
    struct common *common = witness->common;
    const struct raft_id_set *voters = &common->membership.configuration.voters;
    const struct sighting *shown = NULL;
    /* Counts the voters that have not retired. The notice names only one retired member. */
    size_t left = voters->count;
    for (size_t i = 0; i < witness->lineage.sighting_count; i++) {
        if (!witness->peers[i].is_older)
            continue;
        shown = &witness->lineage.sightings[i];
        left -= raft_id_set_contains(voters, shown->id);
    }
    if (!shown) {
        common_end_notice(common, KV_NOTICE_OLDER);
        return;
    }
    struct buf room = {0};
    const char *name = common_name_of(common, shown->id), *when = format_time(shown->time, &room);
    /* Joining again needs a quorum. Without one, only a recovery helps. */
    if (left > voters->count / 2)
        common_notice(common, KV_NOTICE_OLDER, OLDER ". Run there: " REJOIN_COMMAND, name, when,
                      common->identity.name, name);
    else
        common_notice(common, KV_NOTICE_OLDER,
                      OLDER
                      ". That leaves %zu of %zu voters: stop this member, and run \"concordfs "
                      "recover\" here",
                      name, when, left, voters->count);
    buf_release(&room);
}
