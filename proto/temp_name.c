#include "proto/temp_name.h"

#include "proto/base/check.h"
#include "proto/kv.h"
#include "proto/companion.h"

/* Removes text from the end of name, if something precedes it. */
static bool cut_suffix(struct bytes *name, const char *text)
{
    struct bytes suffix = bytes_of_text(text);
    if (name->size <= suffix.size ||
        !bytes_equal(bytes_skip(*name, name->size - suffix.size), suffix))
        return false;
    name->size -= suffix.size;
    return true;
}

static bool cut_backup_suffix(struct bytes *name)
{
    return cut_suffix(name, ".bak") || cut_suffix(name, ".old") || cut_suffix(name, ".orig");
}

static bool contains(struct bytes text, struct bytes part)
{
    return text.size && part.size && memmem(text.data, text.size, part.data, part.size);
}

bool temp_name_is_swap(struct bytes key)
{
    static const struct {
        const char *prefix, *suffix;
    } patterns[] = {
        {".", ".swp"},      {".", ".swo"},    {".", ".swn"},
        {".", ".swx"},      {".", ".swpx"},   /* vim, nano */
        {".#", ""},         {"#", "#"},       /* Emacs */
        {".", ".kate-swp"}, {".~lock.", "#"}, /* Kate, LibreOffice */
    };
    struct bytes name = kv_lookup_of(key).name;
    for (size_t i = 0; i < ARRAY_COUNT(patterns); i++)
        if (bytes_starts_with(name, bytes_of_text(patterns[i].prefix)) &&
            cut_suffix(&name, patterns[i].suffix))
            return true;
    return false;
}

bool temp_name_is_backup(struct bytes key)
{
    return cut_suffix(&key, "~") || cut_backup_suffix(&key);
}

struct bytes temp_name_original(struct bytes name)
{
    if (bytes_starts_with(name, BYTES_LITERAL(".")) && cut_suffix(&name, ".un~"))
        return bytes_skip(name, 1);
    if (cut_suffix(&name, "~")) {
        struct bytes stem = name;
        while (stem.size && stem.data[stem.size - 1] >= '0' && stem.data[stem.size - 1] <= '9')
            stem.size--;
        return cut_suffix(&stem, ".~") ? stem : name;
    }
    if (cut_backup_suffix(&name) || cut_suffix(&name, ".new") || cut_suffix(&name, ".tmp") ||
        cut_suffix(&name, ".save") || cut_suffix(&name, COMPANION_JOURNAL) ||
        cut_suffix(&name, COMPANION_WAL))
        return name;
    if (bytes_starts_with(name, BYTES_LITERAL("#")) && cut_suffix(&name, "#"))
        return bytes_skip(name, 1);
    while (name.size && name.data[name.size - 1] != '.')
        name.size--;
    if (bytes_starts_with(name, BYTES_LITERAL(".")) && cut_suffix(&name, "."))
        return bytes_skip(name, 1);
    return BYTES_EMPTY;
}

bool temp_name_may_be_backup(struct bytes key, struct bytes file)
{
    struct bytes name = kv_lookup_of(key).name, own = kv_lookup_of(file).name;
    return (name.size > own.size && contains(name, own)) ||
           (name.size && name.data[name.size - 1] == '~');
}

bool temp_name_may_be_draft(struct bytes key, struct bytes file)
{
    struct bytes name = kv_lookup_of(key).name;
    bool is_of_sed =
        name.size == strlen("sedXXXXXX") && bytes_starts_with(name, BYTES_LITERAL("sed"));
    return is_of_sed || temp_name_may_be_backup(key, file) ||
           bytes_starts_with(name, BYTES_LITERAL(".")) || contains(name, BYTES_LITERAL("tmp"));
}
