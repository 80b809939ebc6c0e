/* mount_options and interrupt: what a person or the kernel writes, read strictly. */
#include "tests/test.h"

#include "fs/program/mount_options.h"
#include "fs/tree/interrupt.h"

static void everything_said(void **state)
{
    (void)state;
    struct mount_options options;
    struct err err;
    mount_options_init(&options, 5, 6, false);
    assert_ok(mount_options_parse(&options, "prefix=/app/,timeo=500ms,reads=local,,uid=1,gid=2", &err));
    assert_ok(mount_options_parse(&options, "fmask=077,dmask=0,ro,noinotify,allow_other,nofail,"
                                            "x-systemd.automount,locks=local,max_file_size=512k", &err));
    assert_string_equal(options.fs.prefix, "/app/");
    assert_int_equal(options.fs.timeo_ms, 500);
    assert_int_equal(options.fs.reads, FS_READS_LOCAL);
    assert_int_equal(options.fs.locks, FS_LOCKS_LOCAL);
    assert_int_equal(options.fs.uid, 1);
    assert_int_equal(options.fs.gid, 2);
    assert_int_equal(options.fs.fmask, 077);
    assert_int_equal(options.fs.dmask, 0);
    assert_int_equal(options.fs.file_size_max, 512 * 1024);
    assert_true(options.fs.read_only);
    assert_false(options.fs.inotify);
    assert_true(options.allow_other);
    assert_ok(mount_options_parse(&options, "rw,timeo=7,noallow_other,prefix=", &err));
    assert_false(options.fs.read_only);
    assert_false(options.allow_other);
    assert_int_equal(options.fs.timeo_ms, 7000);
    assert_string_equal(options.fs.prefix, "");
    assert_ok(mount_options_parse(&options, "timeo=1m30s, max_file_size=2 GiB,", &err));
    assert_int_equal(options.fs.timeo_ms, 90000);
    assert_int_equal(options.fs.file_size_max, 2147483648);
    assert_ok(mount_options_parse(&options, "inotify", &err));
    assert_true(options.fs.inotify);
    assert_ok(mount_options_parse(&options, "inotify=off", &err));
    assert_false(options.fs.inotify);
    assert_ok(mount_options_parse(&options, "inotify=on", &err));
    assert_true(options.fs.inotify);
    mount_options_release(&options);
}

static void labels(void **state)
{
    (void)state;
    struct mount_options options;
    struct buf text = {0};
    mount_options_init(&options, 0, 0, true);
    assert_ok(mount_options_parse(&options, "context=\"u:r:t:s0:c1,c2\",ro,fscontext=u:r:f,defcontext=", NULL));
    assert_true(options.fs.read_only);
    selinux_format_options(&options.labels, &text);
    buf_append_u8(&text, 0);
    assert_string_equal((char *)text.data, ",context=\"u:r:t:s0:c1\\,c2\",fscontext=\"u:r:f\"");
    buf_release(&text);
    mount_options_release(&options);
}

static void refused(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "context", "context=\"", "context=\"a", "context=a\"b", "context=a\\",
        "prefx=/", "reads=sometimes", "reads=", "reads=str", "uid=-1", "uid=4294967295", "uid=1x",
        "fmask=8", "fmask=1777", "timeo=0", "timeo=5x", "timeo=2d", "timeo=", "ro=1", "inotify=", "inotify=no", "prefix", "uid",
        "max_file_size=0", "max_file_size=1Q", "max_file_size=1k1", "max_file_size=99999999T", "reads=strict|local"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        struct mount_options options;
        struct err err = {0};
        mount_options_init(&options, 0, 0, true);
        if (mount_options_parse(&options, texts[i], &err) != ERR_INVALID)
            fail_msg("\"%s\" was taken", texts[i]);
        assert_non_null(strstr(err.text, texts[i]));
        mount_options_release(&options);
    }
}

static bool stops(const char *text, bool handled_counts)
{
    struct proc_status status;
    (void)proc_parse_status(text, &status);
    return interrupt_in_status(&status, handled_counts);
}

static void signals_that_mean_stop(void **state)
{
    (void)state;
    static const char form[] = "Name:\tcat\nSigQ:\t0/1\nSigPnd:\t%s\nShdPnd:\t%s\nSigBlk:\t%s\n";
    static const struct {
        const char *own, *shared, *blocked;
        bool stops;
    } cases[] = {
        {"0000000000000000", "0000000000000000", "0000000000000000", false},
        {"0000000000000100", "0000000000000000", "0000000000000000", true},      /* KILL */
        {"0000000000000100", "0000000000000000", "ffffffffffffffff", true},
        {"0000000000000000", "0000000000000002", "0000000000000000", true},      /* INT */
        {"0000000000000000", "0000000000000002", "0000000000000002", false},     /* blocked */
        {"0000000000000000", "0000000000010000", "0000000000000000", false},     /* CHLD */
        {"0000000000400000", "0000000000000000", "0000000000000000", false},     /* URG */
        {"0000000000000000", "0000000008000000", "0000000000000000", false},     /* WINCH */
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char text[256];
        snprintf(text, sizeof(text), form, cases[i].own, cases[i].shared, cases[i].blocked);
        assert_int_equal(stops(text, true), cases[i].stops);
    }
    assert_false(stops("", true));
    assert_true(stops("\nShdPnd:\t2000\nSigCgt:\t2000\n", true));
    assert_false(stops("\nShdPnd:\t2000\nSigCgt:\t2000\n", false));
    assert_true(stops("\nShdPnd:\t2100\nSigCgt:\t2000\n", false));
}

static void a_list_of_endpoints_keeps_its_commas(void **state)
{
    (void)state;
    struct mount_options options;
    struct err err;
    mount_options_init(&options, 5, 6, false);
    assert_ok(mount_options_parse(&options, "endpoints=a:1,https://b:2,[::1]:3,on_change=echo a:b,nofail", &err));
    assert_string_equal(options.endpoints, "a:1,https://b:2,[::1]:3");
    assert_string_equal(options.on_change, "echo a:b");
    assert_false(options.has_reads || options.has_prefix);
    assert_ok(mount_options_parse(&options, "endpoints=a:1,x-other:1,reads=strict", &err));
    assert_string_equal(options.endpoints, "a:1");
    assert_true(options.has_reads);
    assert_ok(mount_options_set(&options, "on_change", "echo a,b", &err));
    assert_string_equal(options.on_change, "echo a,b");
    assert_err(mount_options_set(&options, "on_change_timeout", "0", &err), INVALID);
    mount_options_release(&options);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(everything_said), cmocka_unit_test(labels), cmocka_unit_test(refused),
        cmocka_unit_test(a_list_of_endpoints_keeps_its_commas), cmocka_unit_test(signals_that_mean_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
