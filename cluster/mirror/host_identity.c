#include "cluster/mirror/host_identity.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/units.h"

#define FIRST_LINE "concordfs enrolment 1\n"
#define MACHINE_ID_PATH "/etc/machine-id"
#define MACHINE_ID_SIZE_MAX 256

static bool is_zero(const uint8_t *bytes, size_t size)
{
    return bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0;
}

void host_identity_format(const struct host_identity *identity, struct buf *ret)
{
    char key[2 * KEY_SECRET_SIZE + 1], machine[2 * FLEET_MACHINE_SIZE + 1];
    hex_format(bytes_of(identity->key.bytes, sizeof identity->key.bytes), key);
    hex_format(bytes_of(identity->machine, sizeof identity->machine), machine);
    buf_append_format(ret, FIRST_LINE "key %s\nmachine %s\ninvitation ", key, machine);
    host_invitation_format(&identity->invitation, ret);
    if (identity->name[0])
        buf_append_format(ret, "\nname %s", identity->name);
    if (identity->group[0])
        buf_append_format(ret, "\ngroup %s", identity->group);
    if (identity->learned.key_count) {
        buf_append(ret, BYTES_LITERAL("\ndirectory "));
        fleet_directory_format(&identity->learned, ret);
    }
    if (member_key_is_set(identity->retired)) {
        char retired[2 * sizeof identity->retired + 1];
        hex_format(bytes_of(identity->retired, sizeof identity->retired), retired);
        buf_append_format(ret, "\nretired %s", retired);
    }
    buf_append_format(ret, "%s%s\n", identity->has_new_invitation ? "\nnew invitation" : "",
                      identity->has_new_key ? "\nnew key" : "");
}

/* Returns what follows start, which begins with a line end, in its line; empty if there is none. */
static struct bytes value_of(struct bytes text, const char *start)
{
    const uint8_t *line = memmem(text.data, text.size, start, strlen(start));
    if (!line)
        return BYTES_EMPTY;
    text = bytes_skip(text, (size_t)(line - text.data) + strlen(start));
    const uint8_t *end = text.size ? memchr(text.data, '\n', text.size) : NULL;
    return end ? bytes_of(text.data, (size_t)(end - text.data)) : BYTES_EMPTY;
}

static bool has_line(struct bytes text, const char *line)
{
    return memmem(text.data, text.size, line, strlen(line)) != NULL;
}

static bool read_hex(struct bytes value, uint8_t *to, size_t size)
{
    char *text = bytes_to_text(value);
    bool is_valid = hex_parse(text, to, size);
    free(text);
    return is_valid;
}

static void read_name(struct bytes value, char ret[FLEET_NAME_SIZE])
{
    if (value.data && fleet_name_is_valid(value))
        memcpy(ret, value.data, value.size);
}

bool host_identity_parse(struct bytes text, struct host_identity *ret)
{
    memset(ret, 0, sizeof *ret);
    if (!bytes_starts_with(text, BYTES_LITERAL(FIRST_LINE)))
        return false;
    struct bytes directory = value_of(text, "\ndirectory ");
    struct bytes retired = value_of(text, "\nretired ");
    ret->has_new_invitation = has_line(text, "\nnew invitation\n");
    ret->has_new_key = has_line(text, "\nnew key\n");
    read_name(value_of(text, "\nname "), ret->name);
    read_name(value_of(text, "\ngroup "), ret->group);
    return read_hex(value_of(text, "\nkey "), ret->key.bytes, sizeof ret->key.bytes) &&
           read_hex(value_of(text, "\nmachine "), ret->machine, sizeof ret->machine) &&
           host_invitation_parse(value_of(text, "\ninvitation "), &ret->invitation, NULL) ==
               ERR_OK &&
           (!retired.size || read_hex(retired, (uint8_t *)ret->retired, sizeof ret->retired)) &&
           (!directory.size || fleet_directory_parse(directory, &ret->learned));
}

/* A machine id that appears counts as a change too, because an image that was built without one is
 * also cloned. An id that disappears does not: it may be missing early in a boot. */
void host_identity_claim(struct host_identity *identity, const uint8_t machine[FLEET_MACHINE_SIZE])
{
    bool is_clone = !is_zero(machine, FLEET_MACHINE_SIZE) &&
                    memcmp(machine, identity->machine, FLEET_MACHINE_SIZE) != 0;
    if (!is_clone && !is_zero(identity->key.bytes, sizeof identity->key.bytes))
        return;
    key_draw(identity->key.bytes, sizeof identity->key.bytes);
    memcpy(identity->machine, machine, FLEET_MACHINE_SIZE);
    identity->has_new_key = true;
}

bool host_identity_has_retired(const struct host_identity *identity, const struct member_key *key)
{
    for (size_t i = 0; i < HOST_RETIRED_KEYS_MAX; i++)
        if (member_key_equal(&identity->retired[i], key))
            return true;
    return false;
}

static bool knows_any_key(const struct host_identity *identity,
                          const struct fleet_directory *directory)
{
    for (size_t i = 0; i < directory->key_count; i++)
        if (fleet_directory_has_key(&identity->learned, &directory->keys[i]) ||
            fleet_directory_has_key(&identity->invitation.directory, &directory->keys[i]) ||
            host_identity_has_retired(identity, &directory->keys[i]))
            return true;
    return false;
}

void host_identity_invite(struct host_identity *identity, const struct host_invitation *invitation)
{
    if (memcmp(identity->invitation.secret, invitation->secret, sizeof invitation->secret) != 0) {
        if (!knows_any_key(identity, &invitation->directory))
            memset(&identity->learned, 0, sizeof identity->learned);
        identity->group[0] = '\0';
        identity->has_new_invitation = true;
    }
    identity->invitation = *invitation;
}

void host_identity_learn(struct host_identity *identity, const char *group,
                         const struct fleet_directory *directory)
{
    for (size_t i = 0; i < identity->learned.key_count; i++) {
        const struct member_key *key = &identity->learned.keys[i];
        if (fleet_directory_has_key(directory, key) || host_identity_has_retired(identity, key))
            continue;
        memmove(identity->retired + 1, identity->retired, sizeof identity->retired - sizeof *key);
        identity->retired[0] = *key;
    }
    (void)snprintf(identity->group, sizeof identity->group, "%s", group);
    identity->learned = *directory;
    identity->has_new_invitation = false;
}

/* machine-id(5) asks that only a keyed hash of the id leaves the machine. */
void host_machine_get(uint8_t ret[FLEET_MACHINE_SIZE])
{
    char stored[MACHINE_ID_SIZE_MAX] = "";
    const char *given = getenv("CONCORDFS_MACHINE_ID");
    FILE *file = given && *given ? NULL : fopen(MACHINE_ID_PATH, "re");
    if (file && !fgets(stored, sizeof stored, file))
        stored[0] = '\0';
    if (file)
        (void)fclose(file);
    struct bytes id = units_trim(bytes_of_text(given && *given ? given : stored));
    uint8_t hash[INVITATION_HASH_SIZE] = {0};
    struct buf text = {0};
    buf_append(&text, BYTES_LITERAL("concordfs host "));
    buf_append(&text, id);
    if (id.size && !bytes_equal(id, BYTES_LITERAL("uninitialized")))
        key_hash(buf_bytes(&text), hash);
    memcpy(ret, hash, FLEET_MACHINE_SIZE);
    buf_release(&text);
}

void host_name_get(char ret[FLEET_NAME_SIZE])
{
    memset(ret, 0, FLEET_NAME_SIZE);
    if (gethostname(ret, FLEET_NAME_SIZE) != 0 || !ret[0])
        (void)snprintf(ret, FLEET_NAME_SIZE, "localhost");
    for (size_t i = 0; ret[i]; i++)
        if (!fleet_name_is_valid(bytes_of(ret, i + 1)))
            ret[i] = '_';
}
