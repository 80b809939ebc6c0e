/* The stored keys of rollouts (proto/rollout.h), decoded for commands and metrics. Pure. */
#ifndef CLUSTER_FLEET_ROLLOUT_OVERVIEW_H
#define CLUSTER_FLEET_ROLLOUT_OVERVIEW_H

#include "proto/rollout_actions.h"
#include "proto/host_report.h"
#include "proto/rollout_pause.h"

/* One folder. */
struct rollout_view {
    struct bytes folder;                  /* borrowed */
    struct rollout_record record;         /* without a stored one: zeros, and ENDED */
    kv_rev create_revision, mod_revision; /* of the record; 0: there is none */
    kv_rev waiting_first, waiting_last;   /* the changes that no rollout has taken; 0: none */
    /* Replaces waiting_first if those changes need no rollout (rollout_record.ignored). */
    kv_rev ignored_first;
    kv_rev revision;                  /* the view has all changes up to it */
    struct rollout_admitted admitted; /* only in an overview */
    bool is_paused;                   /* a pause overlaps the folder */
};

/* Returns the view of a paused folder that has no record. */
static inline struct rollout_view rollout_view_of_pause(const struct rollout_pause *pause)
{
    return (struct rollout_view){
        .folder = pause->folder, .record.state = ROLLOUT_ENDED, .is_paused = true};
}

/* Fills view from the keys record/FOLDER and changed/FOLDER. changed may be zeros, and may have
 * been read before record. Returns false if the record is malformed. */
bool rollout_view_decode(const struct kv_item *record, const struct kv_item *changed,
                         struct rollout_view *view) MUST_USE;
enum rollout_phase rollout_view_phase(const struct rollout_view *view);
/* Returns the last revision with the confirmed state if the folder has unconfirmed changes, and
 * otherwise 0. */
kv_rev rollout_view_base(const struct rollout_view *view);

/* All folders with a record, also an ENDED one. Zeroed memory is empty. */
struct rollout_overview {
    struct rollout_view *views;
    size_t count;
    struct bytes pauses;  /* the list of rollout_pause.h */
    struct bytes actions; /* the list of rollout_actions.h */
    struct arena arena;
};

/* Replaces overview by a copy of items, which are keys from ROLLOUT_PREFIX on, in their order.
 * Malformed records are left out, as the leader and the feeds ignore them. */
void rollout_overview_set(struct rollout_overview *overview, const struct kv_item *items,
                          size_t count);
void rollout_overview_release(struct rollout_overview *overview);
/* Returns the view of exactly this folder, or NULL. */
const struct rollout_view *rollout_overview_find(const struct rollout_overview *overview,
                                                 struct bytes folder);
/* Returns a folder with a policy that concerns the hosts of prefix, or NULL. */
const struct rollout_view *rollout_overview_policy(const struct rollout_overview *overview,
                                                   struct bytes prefix);
/* Returns the last revision up to revision that the client mounts of prefix are meant to get. If
 * the waiting changes need no rollout (ignored_first), they are not sent, so the result is the
 * revision before them. */
kv_rev rollout_overview_expected(const struct rollout_overview *overview, struct bytes prefix,
                                 kv_rev revision);
/* Returns the folder whose rollout keeps revision from the client mount with this id and prefix, or
 * NULL. */
const struct rollout_view *rollout_overview_holder(const struct rollout_overview *overview,
                                                   struct bytes id, struct bytes prefix,
                                                   kv_rev revision);

/* Where a host is on a way back (rollout_way_back). */
enum way_back_place {
    WAY_BACK_NONE,         /* the host has never shown the stopped change, or is back */
    WAY_BACK_KEEPS_CHANGE, /* the host's wave has not come, or the host is not connected */
    WAY_BACK_GOING, /* the host is released, and its hooks have no result for the return yet */
    WAY_BACK_PLACE_COUNT
};

/* Returns the place of the host with this id and prefix. report is the host's last report, and must
 * be about the files of this cluster. */
enum way_back_place rollout_overview_place(const struct rollout_overview *overview, struct bytes id,
                                           struct bytes prefix, const struct host_report *report,
                                           bool is_connected);

#endif
