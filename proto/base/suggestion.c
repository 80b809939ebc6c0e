#include "proto/base/suggestion.h"

#include <ctype.h>
#include <stdio.h>
#include <sys/param.h>

#include "proto/base/check.h"

#define EDITS_MAX 2
#define LONG_WORD_SIZE 8

/* Returns the optimal string alignment distance. */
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
            /* Two neighbouring letters that are swapped count as one edit. */
            if (i > 1 && j > 1 && letter == name[j - 2] &&
                tolower(typed.data[i - 2]) == name[j - 1])
                best = MIN(best, edits[i - 2][j - 2] + 1);
            edits[i][j] = best;
        }
    }
    return edits[typed.size][size];
}

static bool are_opposites(struct bytes left, struct bytes right)
{
    static const char *const prefixes[] = {"", "no", "un", "in", "ex"};
    for (size_t i = 0; i < ARRAY_COUNT(prefixes); i++)
        for (size_t j = 0; j < ARRAY_COUNT(prefixes); j++) {
            struct bytes first = bytes_of_text(prefixes[i]), second = bytes_of_text(prefixes[j]);
            if (i != j && bytes_starts_with(left, first) && bytes_starts_with(right, second) &&
                bytes_equal(bytes_skip(left, first.size), bytes_skip(right, second.size)))
                return true;
        }
    return false;
}

static void add_name(struct suggestion_names *list, const char *name)
{
    if (list->count < SUGGESTION_NAMES_MAX)
        list->names[list->count++] = name;
}

void suggestion_consider(struct suggestion *suggestion, const char *name)
{
    struct bytes typed = suggestion->typed;
    /* A long word may have two edits, a short one has one, and a single letter has none. */
    size_t size = strlen(name), limit = typed.size >= LONG_WORD_SIZE ? EDITS_MAX : typed.size > 1;
    CHECK(size <= SUGGESTION_NAME_SIZE_MAX);
    bool is_opposite = are_opposites(typed, bytes_of_text(name));
    /* This suppresses all suggestions, unless only the typed word has the prefix (suggestion.h). */
    suggestion->has_opposite |= is_opposite && typed.size <= size;
    if (!typed.size || typed.size > size + limit || is_opposite)
        return;
    if (bytes_starts_with(bytes_of_text(name), typed))
        add_name(&suggestion->expansions, name);
    size_t distance = count_edits(typed, name, size);
    if (distance > (suggestion->closest.count ? suggestion->distance : limit))
        return;
    if (distance < suggestion->distance)
        suggestion->closest.count = 0;
    suggestion->distance = distance;
    add_name(&suggestion->closest, name);
}

const char *suggestion_text(struct suggestion *suggestion)
{
    const struct suggestion_names *list =
        suggestion->expansions.count > 1 ? &suggestion->expansions : &suggestion->closest;
    size_t used = 0;
    suggestion->text[0] = '\0';
    for (size_t i = 0; i < list->count && !suggestion->has_opposite; i++) {
        bool is_last = i + 1 == list->count;
        const char *separator = is_last ? " or " : ", ";
        used += (size_t)snprintf(suggestion->text + used, sizeof suggestion->text - used,
                                 "%s\"%s%s\"%s", i ? separator : " (did you mean ",
                                 suggestion->prefix ? suggestion->prefix : "", list->names[i],
                                 is_last ? "?)" : "");
        CHECK(used < sizeof suggestion->text);
    }
    return suggestion->text;
}
