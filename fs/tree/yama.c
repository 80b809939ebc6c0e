#include "fs/tree/yama.h"

#include <errno.h>
#include <linux/capability.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/tree/capability.h"

/* The values of kernel.yama.ptrace_scope. CAP_SYS_PTRACE overrides all but the last. */
enum scope { SCOPE_ALL, SCOPE_DESCENDANTS, SCOPE_ADMIN_ONLY, SCOPE_NO_ATTACH };

/* Returns the scope that applies to this process. */
static enum scope read_scope(void)
{
    static atomic_bool is_absent; /* Yama is no loadable module, so it cannot appear later */
    FILE *file = is_absent ? NULL : fopen("/proc/sys/kernel/yama/ptrace_scope", "re");
    if (!file) {
        is_absent = is_absent || errno == ENOENT;
        return SCOPE_ALL;
    }
    int digit = fgetc(file);
    (void)fclose(file);
    enum scope scope = digit == EOF ? SCOPE_ALL : (enum scope)(digit - '0');
    bool is_overridden = scope < SCOPE_NO_ATTACH && capability_is_own(CAP_SYS_PTRACE) != PROC_NO;
    return is_overridden ? SCOPE_ALL : scope;
}

/* A user has CAP_SYS_PTRACE in the user namespaces that it has made, as for a rootless container.
 * Other namespaces are refused before Yama is asked. */
static bool is_in_other_namespace(pid_t thread)
{
    char ours[32], theirs[32];
    return proc_read_link(getpid(), "ns/user", ours, sizeof(ours)) == PROC_YES &&
           proc_read_link(thread, "ns/user", theirs, sizeof(theirs)) != PROC_UNKNOWN &&
           strcmp(ours, theirs) != 0;
}

/* Without a running hook there is none, which saves reading the ancestors of each caller. */
static bool has_children(void)
{
    return waitid(P_ALL, 0, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT) == 0;
}

static bool is_ours(pid_t thread, bool counts_descendants)
{
    struct proc_status status = {.parent = thread};
    while (proc_read_status(status.parent, &status) == PROC_YES)
        if (status.group == getpid() || !counts_descendants)
            return status.group == getpid();
    return false;
}

bool yama_allows(pid_t thread)
{
    enum scope scope = read_scope();
    return scope == SCOPE_ALL || (scope < SCOPE_NO_ATTACH && is_in_other_namespace(thread)) ||
           is_ours(thread, scope == SCOPE_DESCENDANTS && has_children());
}

bool yama_is_restricting(void)
{
    return read_scope() != SCOPE_ALL;
}
