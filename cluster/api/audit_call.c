#include "cluster/api/audit_call.h"

#include "cluster/api/guard.h"

char *audit_call_format(struct rpc_call *call, struct buf *command)
{
    if (!command->size)
        return NULL;
    const struct api *api = rpc_context(call);
    const struct rpc_process *peer = rpc_process(call);
    struct arena arena = {0};
    struct guard guard;
    struct author process;
    (void)guard_authenticate(call, &arena, &guard);
    /* While authentication is disabled, a certificate is all that names a client. */
    struct audit_user user = {.name = guard.client.user.size ? guard.client.user
                                                             : rpc_certificate(call),
                              .address = rpc_peer(call)};
    if (peer) {
        process = author_of_process(peer->pid, peer->uid);
        user.process = &process;
    }
    char *line = audit_format(&api->audit, &user, buf_bytes(command));
    arena_release(&arena);
    buf_release(command);
    return line;
}
