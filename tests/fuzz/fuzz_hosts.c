/* Requests, responses, invitations, records and reports of hosts. What is accepted survives
 * encoding. */
#include "cluster/fleet/host_protocol.h"
#include "cluster/fleet/report_table.h"
#include "cluster/mirror/host_identity.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_messages(struct bytes from, struct buf *again)
{
    struct host_request request;
    struct host_response response;
    struct fleet_directory directory;
    if (host_request_decode(from, &request)) {
        buf_clear(again);
        host_request_encode(&request, again);
        CHECK(host_request_decode(buf_bytes(again), &request));
    }
    if (host_response_decode(from, &response) &&
        fleet_directory_parse(response.directory, &directory)) {
        buf_clear(again);
        fleet_directory_format(&directory, again);
        CHECK(fleet_directory_parse(buf_bytes(again), &directory));
    }
}

/* An invitation has a checksum, which nearly every mutation breaks. So the directory that it
 * contains is also parsed alone. */
static void try_texts(struct bytes from, struct buf *again)
{
    struct host_identity identity = {.invitation.group = "web"};
    struct host_invitation *invitation = &identity.invitation;
    if ((fleet_directory_parse(from, &invitation->directory) &&
         invitation->directory.address_count) ||
        host_invitation_parse(from, invitation, NULL) == ERR_OK ||
        host_identity_parse(from, &identity)) {
        buf_clear(again);
        host_identity_format(&identity, again);
        CHECK(host_identity_parse(buf_bytes(again), &identity));
    }
}

static void try_records(struct bytes from)
{
    struct kv_item item = {
        .key = BYTES_LITERAL(FLEET_HOST_PREFIX "0123456789abcdef0123456789abcdef"), .value = from};
    struct fleet_host host;
    struct fleet_invitation invitation;
    struct fleet_member member;
    struct fleet_mount mount;
    struct fleet_key key;
    struct fleet_retry retry;
    struct kv_item refunds = {
        .key = BYTES_LITERAL(FLEET_INVITATION_PREFIX "0123456789abcdef/refunds"), .value = from};
    kv_time expires;
    if (fleet_retry_decode(from, &retry))
        CHECK(strlen(retry.group) < from.size);
    if (fleet_refunds_decode(&refunds, &expires))
        CHECK(expires >= 0);
    if (fleet_host_decode(&item, &host))
        CHECK(feed_prefix_is_valid(host.prefix));
    if (fleet_invitation_decode(&item, &invitation))
        CHECK(feed_prefix_is_valid(invitation.prefix));
    if (fleet_member_decode(from, &member))
        CHECK(member.addresses.size <= from.size);
    if (fleet_mount_decode(from, &mount))
        CHECK(mount.prefix.size < from.size);
    if (fleet_key_decode(from, &key))
        CHECK(from.size > KEY_SECRET_SIZE);
}

static void try_page(struct bytes from, struct buf *again)
{
    struct report_page page;
    struct report_table table;
    if (!report_page_decode(from, 0, &page))
        return;
    report_table_init(&table, 1);
    report_table_merge(&table, from, 0, 0);
    buf_clear(again);
    page.cursor.sequence = 0;
    report_table_read(&table, 0, SIZE_MAX, 0, &page, again);
    report_page_encode(&page, 0, again);
    CHECK(report_page_decode(buf_bytes(again), 0, &page));
    report_table_release(&table);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf again = {0};
    try_messages(bytes_of(data, size), &again);
    try_texts(bytes_of(data, size), &again);
    try_records(bytes_of(data, size));
    try_page(bytes_of(data, size), &again);
    buf_release(&again);
    return 0;
}
