#include "cluster/platform/path.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

/* Moves the last component from head to rest until head can be resolved, and then joins the two. */
char *path_resolve(const char *path)
{
    char *head = mem_xstrdup(path), *rest = mem_xstrdup(""), *real;
    while (!(real = realpath(*head ? head : "/", NULL))) {
        char *slash = strrchr(head, '/');
        const char *name = slash ? slash + 1 : head;
        char *longer = mem_xformat("%s%s%s", *name ? "/" : "", name, rest);
        free(rest);
        rest = longer;
        if (slash) {
            *slash = 0;
            continue;
        }
        real = realpath(".", NULL);
        break;
    }
    char *whole = real ? mem_xformat("%s%s", strcmp(real, "/") ? real : "", rest) : NULL;
    free(real);
    free(head);
    free(rest);
    return whole;
}

bool path_is_within(const char *path, const char *folder)
{
    char *inner = path_resolve(path), *outer = path_resolve(folder);
    size_t size = outer ? strlen(outer) : 0;
    bool is_within = inner && outer && strncmp(inner, outer, size) == 0 &&
                     (inner[size] == '/' || inner[size] == 0);
    free(inner);
    free(outer);
    return is_within;
}

bool path_is_same(const char *one, const char *other)
{
    return path_is_within(one, other) && path_is_within(other, one);
}

char *path_absolute(const char *path)
{
    if (!path)
        return NULL;
    char *here = path[0] == '/' ? NULL : realpath(".", NULL);
    char *whole = here ? mem_xformat("%s/%s", here, path) : mem_xstrdup(path);
    free(here);
    return whole;
}

char *path_keep_links(const char *path)
{
    /* rest is the part that is kept as it is. It begins after the last "../", and after any "./"
     * that follows at once or begins the path. */
    const char *rest = path + (path[0] == '/');
    for (const char *name = rest, *slash; (slash = strchr(name, '/')); name = slash + 1)
        if (strncmp(name, "../", 3) == 0 || (name == rest && strncmp(name, "./", 2) == 0))
            rest = slash + 1;
    /* The appended "." turns an empty head into the working directory. */
    char *head = mem_xformat("%.*s.", (int)(rest - path), path), *folder = realpath(head, NULL);
    char *whole = folder ? mem_xformat("%s/%s", folder[1] ? folder : "", rest) : NULL;
    free(folder);
    free(head);
    return whole;
}
