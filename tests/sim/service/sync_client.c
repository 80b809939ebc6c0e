/* A sync client with the real output, engine and installer. Its directory and its data folder are
 * real too, and its commands read them. The first byte of a file is its version. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "tests/sim/service/daemon.h"

#define ONCE_MAX_MS SECONDS(60) /* promise S1 in README.md */
#define FILE_MODE 0644
#define FOLDER_MODE 0755

/* ---- files ---- */

struct file_path {
    char text[SYSTEM_PATH_SIZE];
};

static struct file_path path_of(const char *folder, size_t file)
{
    struct file_path path;
    CHECK(snprintf(path.text, sizeof path.text, "%s/f%zu", folder, file) < SYSTEM_PATH_SIZE);
    return path;
}

static struct files read_folder(const char *folder)
{
    struct files files = {0};
    for (size_t i = 0; i < FILE_COUNT; i++) {
        int fd = open(path_of(folder, i).text, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            continue;
        CHECK(read(fd, &files.versions[i], 1) == 1);
        close(fd);
    }
    return files;
}

static void append_byte(const char *folder, size_t file, uint8_t byte)
{
    int fd = open(path_of(folder, file).text, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, FILE_MODE);
    CHECK(fd >= 0 && write(fd, &byte, 1) == 1);
    close(fd);
}

void sync_client_install(struct daemon *daemon)
{
    char *data = daemon->system.data_path;
    CHECK(snprintf(data, SYSTEM_PATH_SIZE, "%s/%u", daemon->site->scratch,
                   daemon->site->sync_count++) < SYSTEM_PATH_SIZE);
    CHECK(mkdir(data, S_IRWXU) == 0);
    daemon->directory = mem_xformat("%s-files", data);
}

/* A missing file is rendered as version 0, because an empty output is rejected. */
void sync_client_render(const struct daemon *daemon, const struct launch *launch)
{
    struct files source = read_folder(launch->source);
    for (size_t i = 0; i < FILE_COUNT; i++)
        if (machine_uses(daemon->machine, i))
            append_byte(launch->candidate, i, source.versions[i]);
}

bool directory_edit(const struct daemon *daemon, size_t file)
{
    if (!daemon->directory || !read_folder(daemon->directory).versions[file])
        return false;
    append_byte(daemon->directory, file, '#');
    return true;
}

/* An installed file has exactly one byte. */
bool directory_has_edit(const struct daemon *daemon)
{
    struct stat status;
    for (size_t i = 0; daemon->directory && i < FILE_COUNT; i++)
        if (stat(path_of(daemon->directory, i).text, &status) == 0 && status.st_size != 1)
            return true;
    return false;
}

struct files directory_files(const struct daemon *daemon)
{
    return read_folder(daemon->directory);
}

void directory_block(const struct daemon *daemon, size_t file)
{
    const struct file_path path = path_of(daemon->directory, file);
    CHECK(unlink(path.text) == 0 && mkdir(path.text, FOLDER_MODE) == 0);
    append_byte(path.text, 0, '#');
}

void directory_unblock(const struct daemon *daemon, size_t file)
{
    const struct file_path path = path_of(daemon->directory, file);
    CHECK(unlink(path_of(path.text, 0).text) == 0 && rmdir(path.text) == 0);
}

/* ---- struct sync_owner ---- */

static enum err_code configure(void *context, struct bytes prefix, struct engine_options *ret,
                               struct err *err)
{
    static const struct scope everything;
    struct daemon *daemon = context;
    const struct host_options *options = &daemon->process.host.options;
    (void)err;
    CHECK(bytes_equal(prefix, BYTES_LITERAL(FOLDER)));
    *ret = (struct engine_options){.layout = {.prefix = BYTES_LITERAL(FOLDER),
                                              .uid = geteuid(),
                                              .gid = getegid(),
                                              .file_mode = FILE_MODE,
                                              .directory_mode = FOLDER_MODE},
                                   .directory = daemon->directory,
                                   .data_path = daemon->system.data_path,
                                   .data_route = daemon->system.data_path,
                                   .scope = &everything,
                                   .render = options->has_render ? "render" : NULL,
                                   .check = options->has_check ? "check" : NULL,
                                   .on_change = "reload",
                                   .probe = "probe",
                                   .check_uses_candidate = true,
                                   .loop = system_loop(&daemon->system)};
    return ERR_OK;
}

/* The copy is about to be used, so the time limit of --once begins. Returns true at the first
 * start. */
static bool commit(void *context)
{
    struct daemon *daemon = context;
    bool is_first = !daemon->has_committed;
    daemon->has_committed = true;
    if (daemon->process.host.options.is_once)
        daemon->process.end_by_ms = daemon->site->now_ms + ONCE_MAX_MS;
    return is_first;
}

static void on_ready(void *context, const struct err *problem)
{
    struct daemon *daemon = context;
    host_say(&daemon->process.host, LOG_LEVEL_INFO, problem ? problem->text : "ready");
}

static void stop_host(void *context)
{
    struct daemon *daemon = context;
    struct host *host = &daemon->process.host;
    const struct err *failure = &daemon->process.sync.failure;
    host_say(host, LOG_LEVEL_INFO, failure->code ? failure->text : "stopped");
    promises_note_sync_end(daemon->machine, host->options.is_once, failure->code == ERR_OK);
    host_stop(host, true);
}

/* ---- struct client_kind ---- */

static struct host_output *open_output(struct daemon *daemon)
{
    static const struct sync_owner owner = {
        .configure = configure, .commit = commit, .ready = on_ready, .stop = stop_host};
    struct sync_output *sync = &daemon->process.sync;
    *sync = (struct sync_output){.host = &daemon->process.host, .owner = &owner, .context = daemon};
    sync_output_init(sync);
    return &sync->output;
}

static struct files read_files(struct daemon *daemon, const struct run *run)
{
    return read_folder(run->kind == HOOK_CHECK ? run->launch.candidate : daemon->directory);
}

static void stop(struct daemon *daemon)
{
    static const struct err canceled = {.code = ERR_CANCELED, .text = "--once is interrupted"};
    sync_output_leave(&daemon->process.sync,
                      daemon->process.host.options.is_once ? &canceled : NULL);
}

/* The engine's work on the disk takes no simulated time, so this never interrupts it halfway. */
static void kill_engine(struct daemon *daemon)
{
    if (daemon->process.sync.engine)
        engine_close(daemon->process.sync.engine, host_wake, &daemon->process.host);
}

const struct client_kind sync_client = {
    .open = open_output, .read = read_files, .stop = stop, .kill = kill_engine};
