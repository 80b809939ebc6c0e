/* The requests of the page, api/NAME. They only read, and only the member's own state, so all but
 * "hosts" work without a quorum. page/types.d.ts describes the responses; they are no public
 * interface.
 *
 *     status                                    the member, its peers, problems and metrics
 *     activity  step                            revisions in each of 60 steps of so many seconds
 *     hosts
 *     log       path author since until limit   a page of revisions
 *     commands  path author since until         a page of commands
 *     deleted   path                            a page of what was deleted, and is still missing
 *     diff      path revision|command|from to   a page of the files of a change or a comparison
 *     files     path at                         a page of a folder, or a file
 *     download  path at                         the bytes of a file
 *
 * A path is a key, or as call_jansson.c describes.
 * With "file", path is only the file of that key. A page begins after "after". Times are in "zone".
 * Content that is not world-readable is sent only for the keys of "reveal". A pin is the one that
 * its name means in the folder "pinned", or else at path.
 */
#ifndef CLUSTER_COMMAND_WEB_API_H
#define CLUSTER_COMMAND_WEB_API_H

#include "cluster/command/web/request.h"

/* Zeroed memory is an empty response. */
struct web_response {
    enum web_status status;
    struct buf body;
    bool is_download;     /* the body is a user's content; otherwise it is JSON */
    struct buf file_name; /* of a download, percent-encoded */
};

/* Fills ret. After a failure, the body is {"error": ...}; only a download then has another status
 * than WEB_OK, so that no browser saves it. Returns false if there is no such request. Blocks, and
 * changes the time zone of the process. */
bool web_api_call(const char *data, const struct web_request *request, struct web_response *ret);

#endif
