#include "proto/client_folders.h"

static bool is_separator(uint8_t byte)
{
    return byte == ',' || byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

/* A separator counts only beside a '/', so names may contain spaces and commas. */
static bool ends_prefix(struct bytes text, size_t at)
{
    return is_separator(text.data[at]) &&
           (text.data[at - 1] == '/' || (at + 1 < text.size && text.data[at + 1] == '/'));
}

static bool next_prefix(struct bytes *rest, struct bytes *ret)
{
    size_t size = 1;
    while (rest->size && is_separator(rest->data[0]))
        *rest = bytes_skip(*rest, 1);
    if (!rest->size)
        return false;
    while (size < rest->size && !ends_prefix(*rest, size))
        size++;
    *ret = bytes_of(rest->data, size);
    *rest = bytes_skip(*rest, size);
    return true;
}

enum err_code client_folders_validate(struct bytes setting, struct err *err)
{
    struct bytes prefix;
    if (setting.size >= CLIENT_FOLDERS_SIZE)
        return err_set(err, ERR_INVALID, "setting \"client_folders\" must have at most %d bytes",
                       CLIENT_FOLDERS_SIZE - 1);
    while (next_prefix(&setting, &prefix))
        if (prefix.data[prefix.size - 1] != '/' || memchr(prefix.data, '\0', prefix.size) ||
            memchr(prefix.data, '\n', prefix.size))
            return err_set(err, ERR_INVALID,
                           "setting \"client_folders\" must be a list of prefixes that end in "
                           "\"/\", for example /service/,/registry/");
    return ERR_OK;
}

bool client_folders_contain(struct bytes setting, struct bytes key)
{
    struct bytes prefix;
    while (next_prefix(&setting, &prefix))
        if (bytes_starts_with(key, prefix))
            return true;
    return false;
}

bool client_folders_overlap(struct bytes setting, struct bytes key)
{
    struct bytes prefix;
    while (next_prefix(&setting, &prefix))
        if (bytes_starts_with(key, prefix) ||
            (bytes_starts_with(prefix, key) && prefix.data[key.size] == '/'))
            return true;
    return false;
}
