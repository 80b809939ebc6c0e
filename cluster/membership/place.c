#include "cluster/membership/place.h"

#include <stdio.h>

static void derive_name(const char *address, bool with_port, char ret[MEMBER_NAME_SIZE])
{
    const char *host = address + (address[0] == '[');
    const char *port = with_port ? NULL : strrchr(host, ':');
    snprintf(ret, MEMBER_NAME_SIZE, "%.*s", (int)(port ? (size_t)(port - host) : strlen(host)),
             host);
    for (char *next = ret; *next; next++)
        if (strchr(":[]%", *next))
            *next = '-';
}

void place_choose_name(const struct membership *membership, struct membership_member *place)
{
    derive_name(place->address, false, place->name);
    if (membership_find_word(membership, place->name))
        derive_name(place->address, true, place->name);
}

static bool has_derived_name(const struct membership_member *place)
{
    char host[MEMBER_NAME_SIZE], whole[MEMBER_NAME_SIZE];
    derive_name(place->address, false, host);
    derive_name(place->address, true, whole);
    return strcmp(place->name, host) == 0 || strcmp(place->name, whole) == 0;
}

const struct membership_member *place_find(const struct membership *membership,
                                           const struct membership_member *joiner)
{
    for (size_t i = 0; i < membership->count; i++) {
        const struct membership_member *place = &membership->members[i];
        if (place->generation == MEMBER_RESERVED && strcmp(place->address, joiner->address) == 0 &&
            (strcmp(place->name, joiner->name) == 0 || has_derived_name(place)))
            return place;
    }
    return NULL;
}
