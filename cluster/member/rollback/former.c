#include "cluster/member/rollback/former.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/platform/textfile.h"
#include "proto/level.h"

#define ID "%016" PRIx64
#define SCAN_ID "%16" SCNx64
static_assert(MEMBER_ADDRESS_SIZE == 272 && MEMBER_NAME_SIZE == 64 && MEMBER_KEY_TEXT_SIZE <= 128,
              "the widths of parse_line");

/* Reads one line of the file (former.h) into former. Unknown and malformed lines are ignored. */
static void parse_line(const char *line, struct former *former)
{
    struct identity *next = &former->successor;
    struct membership_member member = {0};
    char key[128];
    uint64_t number, second;
    if (sscanf(line, "successor " SCAN_ID SCAN_ID SCAN_ID, &next->cluster_id, &next->member_id,
               &next->generation) == 3 ||
        sscanf(line, "self " SCAN_ID SCAN_ID, &former->self, &former->generation) == 2)
        return;
    if (sscanf(line, "encryption " SCAN_ID, &number) == 1 && number < ENCRYPTION_COUNT)
        former->encryption = (enum encryption)number;
    if (sscanf(line, "voter " SCAN_ID, &number) == 1 && number)
        (void)!raft_id_set_add(&former->voters, number);
    if (sscanf(line, "point " SCAN_ID SCAN_ID, &number, &second) == 2)
        former->point = (struct recovery_point){true, (int64_t)number, (int64_t)second};
    if (sscanf(line, "verdict " SCAN_ID SCAN_ID, &number, &former->verdict_by) == 2 &&
        number < FORMER_VERDICT_COUNT)
        former->verdict = (enum former_verdict)number;
    if (sscanf(line, "cluster " SCAN_ID, &number) == 1 &&
        former->cluster_count < FORMER_CLUSTERS_MAX)
        former->cluster_ids[former->cluster_count++] = number;
    /* Three fields are enough, because the name may be empty. */
    if (sscanf(line, "member " SCAN_ID "%127s %271s %63[^\n]", &member.id, key, member.address,
               member.name) < 3 ||
        former->count == RAFT_MEMBERS_MAX)
        return;
    if (!member_key_parse(key, &member.key))
        member.key = (struct member_key){{0}};
    former->members[former->count++] = member;
}

enum err_code former_read(const struct datadir *folder, struct former *ret, struct err *err)
{
    struct buf text = {0};
    enum err_code code = textfile_read(folder->disk, "former", &text, err);
    memset(ret, 0, sizeof *ret);
    ret->folder = folder;
    buf_append_u8(&text, 0);
    for (char *rest = (char *)text.data; rest;)
        parse_line(strsep(&rest, "\n"), ret);
    buf_release(&text);
    /* former_write always writes the line "self", so a file without it is damaged. */
    if (code == ERR_CORRUPT || (code == ERR_OK && !ret->self))
        return err_set(
            err, ERR_CORRUPT,
            "\"%s/former\" is damaged: remove it, and keep the members of the cluster before "
            "\"concordfs recover\" stopped",
            folder->path);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code former_write(const struct former *former, struct err *err)
{
    const struct identity *next = &former->successor;
    struct buf text = {0};
    buf_append_format(&text,
                      "concordfs former cluster\nsuccessor " ID " " ID " " ID "\nself " ID " " ID
                      "\nencryption %d\n",
                      next->cluster_id, next->member_id, next->generation, former->self,
                      former->generation, (int)former->encryption);
    for (size_t i = 0; i < former->cluster_count; i++)
        buf_append_format(&text, "cluster " ID "\n", former->cluster_ids[i]);
    for (size_t i = 0; i < former->count; i++) {
        const struct membership_member *member = &former->members[i];
        char key[MEMBER_KEY_TEXT_SIZE];
        member_key_format(&member->key, key);
        buf_append_format(&text, "member " ID " %s %s %s\n", member->id, key, member->address,
                          member->name);
    }
    for (size_t i = 0; i < former->voters.count; i++)
        buf_append_format(&text, "voter " ID "\n", former->voters.ids[i]);
    if (former->point.is_known)
        buf_append_format(&text, "point " ID " " ID "\n", (uint64_t)former->point.revision,
                          (uint64_t)former->point.time);
    buf_append_format(&text, "verdict %d " ID "\n", (int)former->verdict, former->verdict_by);
    enum err_code code = textfile_write(former->folder->disk, "former", buf_bytes(&text), err);
    buf_release(&text);
    return code;
}

void former_add(struct former *former, const struct identity *identity,
                const struct membership *membership)
{
    /* The newest id comes first. The oldest one drops out of a full list. */
    memmove(former->cluster_ids + 1, former->cluster_ids,
            sizeof former->cluster_ids - sizeof former->cluster_ids[0]);
    former->cluster_count += former->cluster_count < FORMER_CLUSTERS_MAX;
    former->cluster_ids[0] = identity->cluster_id;
    former->self = identity->member_id;
    former->generation = identity->generation;
    former->encryption = membership->encryption;
    former->voters = membership->configuration.voters;
    former->point = (struct recovery_point){0};
    former->verdict = FORMER_UNDECIDED;
    former->verdict_by = RAFT_NOBODY;
    former->count = 0;
    for (size_t i = 0; i < membership->count; i++)
        if (membership->members[i].address[0])
            former->members[former->count++] = membership->members[i];
}

struct peers *former_call(const struct former *former, struct net *net, struct clock *clock,
                          struct peers_witness *witness)
{
    struct peers *peers = peers_new(&(struct peers_options){.net = net,
                                                            .clock = clock,
                                                            .seed = former->self,
                                                            .cluster_id = former->cluster_ids[0],
                                                            .member_id = former->self,
                                                            .generation = former->generation,
                                                            .level = LEVEL_KNOWN,
                                                            .witness = witness});
    peers_set_encryption(peers, former->encryption);
    for (size_t i = 0; i < former->count; i++)
        if (peers_set(peers, former->members[i].id, former->members[i].address) == ERR_OK)
            peers_set_key(peers, former->members[i].id, &former->members[i].key);
    return peers;
}
