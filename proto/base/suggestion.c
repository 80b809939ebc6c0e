#include "proto/base/suggestion.h"

#include <ctype.h>
#include <stdio.h>
#include <sys/param.h>

#include "proto/base/check.h"

#define EDITS_MAX 2

/* Returns the optimal string alignment distance, or 0 if name begins with typed. */
static size_t count_edits(struct bytes typed, const char *name, size_t size)
{
    size_t edits[SUGGESTION_NAME_SIZE_MAX + EDITS_MAX + 1][SUGGESTION_NAME_SIZE_MAX + 1] = {{0}};
    for (size_t j = 0; j <= size; j++)
        edits[0][j] = j;
    for (size_t i = 1; i <= typed.size; i++) {
        int letter = tolower(typed.data[i - 1]);
        edits[i][0] = i;
        for (size_t j = 1; j <= size; j++) {
            size_t best = edits[i - 1][j - 1] + (letter != name[j - 1]);
            best = MIN(best, MIN(edits[i - 1][j], edits[i][j - 1]) + 1);
            if (i > 1 && j > 1 && letter == name[j - 2] &&
                tolower(typed.data[i - 2]) == name[j - 1])
                best = MIN(best, edits[i - 2][j - 2] + 1);
            edits[i][j] = best;
        }
    }
    return typed.size <= size && !edits[typed.size][typed.size] ? 0 : edits[typed.size][size];
}

void suggestion_consider(struct suggestion *suggestion, const char *name)
{
    struct bytes typed = suggestion->typed;
    size_t size = strlen(name), limit = typed.size > 5 ? EDITS_MAX : typed.size > 1;
    CHECK(size <= SUGGESTION_NAME_SIZE_MAX);
    if (!typed.size || typed.size > size + limit)
        return;
    size_t distance = count_edits(typed, name, size);
    if (distance > (suggestion->count ? suggestion->distance : limit))
        return;
    if (distance < suggestion->distance)
        suggestion->count = 0;
    suggestion->distance = distance;
    if (suggestion->count < SUGGESTION_NAMES_MAX)
        suggestion->names[suggestion->count++] = name;
}

const char *suggestion_text(struct suggestion *suggestion)
{
    size_t used = 0;
    suggestion->text[0] = '\0';
    for (size_t i = 0; i < suggestion->count; i++) {
        bool is_last = i + 1 == suggestion->count;
        const char *separator = is_last ? " or " : ", ";
        used += (size_t)snprintf(suggestion->text + used, sizeof suggestion->text - used,
                                 "%s\"%s%s\"%s", i ? separator : " (did you mean ",
                                 suggestion->prefix ? suggestion->prefix : "", suggestion->names[i],
                                 is_last ? "?)" : "");
        CHECK(used < sizeof suggestion->text);
    }
    return suggestion->text;
}
