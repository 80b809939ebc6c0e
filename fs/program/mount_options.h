/* The options of a mount, as "-o a,b=c" says them. Pure. */
#ifndef FS_MOUNT_OPTIONS_H
#define FS_MOUNT_OPTIONS_H

#include "cluster/start/option_table.h"
#include "fs/kernel/selinux.h"
#include "fs/tree/fs.h"

#define MOUNT_RESTART_LIMIT_DEFAULT 3
#define MOUNT_OPTIONS_MAX 128

enum mount_restart { MOUNT_RESTART_OFF, MOUNT_RESTART_ON, MOUNT_RESTART_UNSAID };
enum mount_times { MOUNT_TIMES_ARRIVAL, MOUNT_TIMES_CLUSTER, MOUNT_TIMES_UNSAID };
/* The file in which a client remembers an option for its next start (remembered.h). */
enum mount_option_keeping { NOT_KEPT, KEPT_IN_VIEW, KEPT_IN_COMMANDS };

struct mount_options {
    struct fs_options fs;
    bool allow_other, allow_dev_suid, no_exec, is_sync, debug;
    bool may_hide_files;  /* nonempty */
    bool no_suid, no_dev; /* they were given, and no dev_suid has followed */
    struct selinux_labels labels;
    enum mount_restart restart;
    enum mount_times times;
    uint32_t restart_limit;  /* crashes within a minute that end the mount */
    bool is_sloppy;          /* unknown options are passed over */
    const char *data_path;   /* data=; NULL: the default */
    const char *owner;       /* chown= or owner=, for shown_owner_resolve; NULL: not said */
    const char *lost_owner;  /* an owner= of fstab that mount(8) has not passed on; NULL: none */
    bool has_fmask, has_ids; /* fmask= was given; uid= or gid= was */
    bool has_prefix, has_reads;   /* they were given */
    const char *on_change, *check, *probe; /* NULL: none */
    bool is_of_sync_client;                /* -o takes the options of "concordfs sync" */
    const char *render;                    /* of a sync client; NULL: none */
    bool check_uses_candidate, forgets_commands, forgets_render;
    int64_t on_change_timeout_ms, probe_grace_ms; /* 0: the default */
    /* of a plain etcd; NULL: not said. certificate and key are its client's, too */
    const char *endpoints, *authority, *login, *password_file;
    struct start_options start;            /* those of a member */
    bool is_named[MOUNT_OPTIONS_MAX];      /* for mount_options_names */
    bool is_replaced[MOUNT_OPTIONS_MAX];   /* for mount_options_is_replaced */
    const char *values[MOUNT_OPTIONS_MAX]; /* for mount_options_get */
    const struct mount_options *as_given; /* before the mount has completed them; borrowed */
    char **texts; /* what the strings above point into; owned */
    size_t text_count;
};

/* Everything at its default; is_root: allow_other is on. */
void mount_options_init(struct mount_options *options, uid_t uid, gid_t gid, bool is_root);
/* Reads one -o text over what is there. INVALID: names the first bad option; the others are read. */
enum err_code mount_options_parse(struct mount_options *options, const char *text,
                                  struct err *err) MUST_USE;
/* Sets one option. value may have commas, and is borrowed. INVALID. */
enum err_code mount_options_set(struct mount_options *options, const char *name, const char *value,
                                struct err *err) MUST_USE;
/* Takes text, which then lives as long as options, and returns it. */
char *mount_options_keep(struct mount_options *options, char *text);
/* Returns true if the option with that name was given. */
bool mount_options_names(const struct mount_options *options, const char *name);
/* Stores value in field, which is a text of options, and notes if it replaces another. */
void mount_options_store_text(struct mount_options *options, const char **field, const char *value);
/* Returns true if the text option with that name was given different values. */
bool mount_options_is_replaced(const struct mount_options *options, const char *name);
/* Returns the text that the option name was given, which is empty for a flag. Returns NULL if it
 * was not given, or if its opposite has followed. */
const char *mount_options_get(const struct mount_options *options, const char *name);
/* Returns true if the option name or its opposite was given. */
bool mount_options_decides(const struct mount_options *options, const char *name);
/* Returns true if the option name takes no value. */
bool mount_options_is_flag(const char *name);
/* Returns true if a mounted backup takes the option whose name is the first size bytes of name. */
bool mount_options_is_for_backup(const char *name, size_t size);
/* Returns NOT_KEPT for an unknown name too. */
enum mount_option_keeping mount_options_keeping(const char *name);
/* Returns the name of the next option that is KEPT_IN_VIEW, or NULL. *place begins at 0. */
const char *mount_options_next_in_view(size_t *place);
/* Sets the option name as in from, which has it. The value is borrowed. */
void mount_options_copy(struct mount_options *options, const struct mount_options *from,
                        const char *name);
/* Returns the name of a given option that only the mount table has, or NULL. */
const char *mount_options_find_of_table(const struct mount_options *options);
/* Returns the name of an option of a remount that cannot change, and has another value than in both
 * running and running->as_given; or NULL. data= is not compared. */
const char *mount_options_find_change(const struct mount_options *remount,
                                      const struct mount_options *running);
static inline bool mount_options_has_commands(const struct mount_options *options)
{
    return options->render || options->check || options->on_change || options->probe;
}
static inline bool mount_options_allow_suid(const struct mount_options *options)
{
    return options->allow_dev_suid && !options->no_suid;
}
static inline bool mount_options_allow_dev(const struct mount_options *options)
{
    return options->allow_dev_suid && !options->no_dev;
}
/* Replays for watchers must pass the kernel; the filesystem refuses all other changes. */
static inline bool mount_options_is_kernel_read_only(const struct mount_options *options)
{
    return options->fs.read_only && !options->fs.inotify;
}
/* Appends each option and a space, for completion: "ro", "timeo=", "reads=local". */
void mount_options_list(struct buf *to);
void mount_options_list_of_sync(struct buf *to);
void mount_options_release(struct mount_options *options);

#endif
