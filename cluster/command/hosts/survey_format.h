/* Text about the hosts of a survey. Text from hosts is always escaped. */
#ifndef CLUSTER_COMMAND_SURVEY_FORMAT_H
#define CLUSTER_COMMAND_SURVEY_FORMAT_H

#include "cluster/command/hosts/survey.h"

#define SURVEY_LAG_CHANGES_MAX 100 /* the change_limit of a survey that shows lags */

/* How far a host's copy is behind, within survey_options.change_limit. */
struct survey_lag {
    bool is_known;
    size_t changes;
    int64_t seconds; /* since the first of them */
};

struct survey_lag survey_lag_of(const struct survey *survey, const struct survey_host *host);

/* Appends a rounded duration such as "45s", "3m", "5h" or "12d". */
void survey_format_age(int64_t seconds, struct buf *ret);
/* Returns true if the host has stopped cleanly. One that runs with --once is not meant to stay. */
bool survey_has_stopped(const struct survey_host *host);
/* Returns "keeps-change" or "going-back". place is not NONE. */
const char *survey_place_name(enum way_back_place place);
/* Returns the STATE of "host list": the name of the host's standing or place, "stopped" or "reconnecting". */
const char *survey_listed_state_of(const struct survey_host *host);
/* Returns the same, or "disconnected" or "locked-out". */
const char *survey_state_of(const struct survey *survey, const struct survey_host *host);
/* Returns the address of the host's last connection, or "". */
const char *survey_address_of(const struct survey_host *host);
void survey_format_name(const char *name, struct buf *ret);
/* The id of a member's own mount is empty. */
void survey_format_id(const struct survey_host *host, char ret[MEMBER_KEY_TEXT_SIZE]);
/* Appends why the host has its standing, on one line; maybe nothing. */
void survey_format_reason(const struct survey_host *host, struct buf *ret);
/* Appends a line for each member whose hosts are not known. */
void survey_format_silent_members(const struct survey *survey, struct buf *ret);

/* Returns the present warnings of host, for host_warnings_next. */
struct cursor survey_warnings_of(const struct survey_host *host);

#endif
