#include "fs/hook/cause.h"

#include <ctype.h>
#include <strings.h>

/* How likely a line is the cause. The bits are combined, and the highest number wins. */
enum rank { RANK_LOCATION = 1, RANK_FAILURE = 2, RANK_EXCEPTION = 4 };

/* The beginnings of words; each list ends with NULL. */
static const char *const failure_words[] = {
    "alert",   "bad ",       "can't",        "cannot",      "could not", "crit",         "denied",
    "emerg",   "error",      "exception",    "fail",        "fatal",     "illegal",      "invalid",
    "missing", "no such",    "not found",    "panic",       "refused",   "syntax error", "unable",
    "unknown", "unexpected", "unrecognized", "unsupported", NULL};
static const char *const remark_words[] = {"debug",    "deprecated", "info ", "info:", "info]",
                                           "no error", "notice",     "warn",  NULL};

/* A part of a path, such as logs/error.log, is no word. */
static bool begins_word(const char *line, const char *at)
{
    return at == line || (!isalnum((unsigned char)at[-1]) && !strchr("/._", at[-1]));
}

static bool begins_with_any(const char *text, const char *const *words)
{
    for (; *words; words++)
        if (strncasecmp(text, *words, strlen(*words)) == 0)
            return true;
    return false;
}

/* Recognizes "line 3" and "site.conf:3", but no time of day. */
static bool is_location(const char *line, const char *at)
{
    if (begins_word(line, at) && strncasecmp(at, "line ", strlen("line ")) == 0)
        return isdigit((unsigned char)at[strlen("line ")]);
    return isalpha((unsigned char)at[0]) && at[1] == ':' && isdigit((unsigned char)at[2]);
}

static unsigned rank_of(const char *line)
{
    unsigned rank = 0;
    for (const char *at = line; *at; at++) {
        bool is_word = begins_word(line, at);
        if (is_word && !(rank & RANK_FAILURE) && begins_with_any(at, remark_words))
            return 0;
        if (is_word && begins_with_any(at, failure_words))
            rank |= RANK_FAILURE;
        if (is_location(line, at))
            rank |= RANK_LOCATION;
    }
    return rank;
}

void cause_append(char *to, size_t size, const char *text)
{
    size_t used = strlen(to), count = strlen(text);
    /* A cut moves back over UTF-8 continuation bytes (10xxxxxx), to the start of a character. */
    if (used + count >= size)
        for (count = size - used - 1; count && ((uint8_t)text[count] & 0xc0U) == 0x80;)
            count--;
    memcpy(to + used, text, count);
    to[used + count] = '\0';
}

void cause_consider(struct cause *cause, const char *line, uint64_t index)
{
    const char *text = line + strspn(line, " ");
    bool is_indented = text != line;
    if (strncmp(line, "Traceback (", strlen("Traceback (")) == 0) {
        cause->is_in_traceback = true;
        return;
    }
    if (cause->is_in_traceback && is_indented)
        return;
    unsigned rank = cause->is_in_traceback ? RANK_EXCEPTION : rank_of(text);
    /* "Syntax error on line 3 of FILE:" continues, and so does an exception of several lines. */
    bool continues = cause->rank && index == cause->last + 1 &&
                     (cause->takes_next || (cause->rank == RANK_EXCEPTION && is_indented));
    if (continues) {
        cause_append(cause->text, sizeof cause->text, " ");
    } else if (rank > cause->rank || rank == RANK_EXCEPTION) {
        *cause = (struct cause){.rank = rank, .first = index};
    } else {
        return;
    }
    cause_append(cause->text, sizeof cause->text, text);
    cause->last = index;
    cause->takes_next = line[strlen(line) - 1] == ':';
}
