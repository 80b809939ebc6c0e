#include "proto/hook_output.h"

#include <ctype.h>

struct bytes hook_output_omit(struct bytes text)
{
    for (size_t at = 0; at < text.size; at++) {
        if (!bytes_starts_with(bytes_skip(text, at), BYTES_LITERAL(HOOK_EXIT_STATUS)))
            continue;
        size_t end = at + strlen(HOOK_EXIT_STATUS);
        while (end < text.size && isdigit(text.data[end]))
            end++;
        if (end < text.size && text.data[end] == ':')
            return bytes_of(text.data, end);
    }
    return text;
}

bool hook_output_cut(char *text)
{
    char *end = text + hook_output_omit(bytes_of_text(text)).size;
    bool has_output = *end != '\0';
    *end = '\0';
    return has_output;
}
