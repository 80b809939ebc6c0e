/* The history checker on names, permissions, locks and conflicts. Each test has a common start and
 * several endings, each with the number of violations that the checker must find.
 *
 * A line "b ? 9 look p/x" says that client b begins an operation at time 9, and "b ! 10 ok #1:644"
 * that it ends at time 10 with that result. #1 is the identity of a file, :644 its mode, / a
 * folder, and - a missing name. After "unknown:", the operation may have taken effect, and after
 * "none:" it has not. */
#include "tests/unit/linearizability/fixture.h"

static void test_names(void **state)
{
    (void)state;
    const struct ending endings[] = {
        {"b ? 9 look p/x\nb ! 10 ok #1:644\nb ? 11 look y\nb ! 12 ok -\n", 0},
        {"b ? 9 look p/x\nb ! 10 ok #2\n", 1}, /* another file */
        {"b ? 9 look p/x\nb ! 10 ok -\n", 1},
        {"b ? 9 make p/x\nb ! 10 EEXIST\n", 0},
        {"b ? 9 make p/x\nb ! 10 ok #2\n", 1},
        {"b ? 9 make p/y\nb ! 10 EEXIST\n", 1},
        {"b ? 9 move p/x y\nb ! 10 ok\nc ? 11 look y\nc ! 12 ok #1\nc ? 13 look p/x\nc ! 14 ok -\n",
         0},
        {"b ? 9 move p/x y\nb ! 10 ok\nc ? 13 look p/x\nc ! 14 ok #1\n", 1},
        {"b ? 9 move p/x y\nb ! 20 ok\nc ? 11 look y\nc ! 12 ok #1\nc ? 13 look p/x\nc ! 14 ok "
         "#1\n",
         1},
        {"b ? 9 move p/x y\nb ! 20 unknown:EIO\nc ? 11 look p/x\nc ! 12 ok #1\nc ? 13 look y\nc ! "
         "14 ok #1\n",
         0},
        {"b ? 9 move p/y y\nb ! 10 ENOENT\nb ? 11 unlink p/x\nb ! 12 ok\nb ? 13 unlink p/x\nb ! 14 "
         "ENOENT\n",
         0},
        {"b ? 9 unlink p/x\nb ! 10 ok\nb ? 13 look p/x\nb ! 14 ok #1\n", 1}, /* it comes back */
        {"b ? 9 make y\nb ! 10 ok #2\nb ? 11 swap p/x y\nb ! 12 ok\nb ? 13 look p/x\nb ! 14 ok #2\n"
         "b ? 15 look y\nb ! 16 ok #1\n",
         0},
        {"b ? 9 make y\nb ! 10 ok #2\nb ? 11 swap p/x y\nb ! 20 ok\nc ? 13 look p/x\nc ! 14 ok #2\n"
         "c ? 15 look y\nc ! 16 ok #2\n",
         1}, /* it is one change */
        {"b ? 9 swap p/x y\nb ! 10 ENOENT\n", 0},
        {"b ? 9 make y\nb ! 10 unknown:EIO\nb ? 11 look y\nb ! 12 ok #7:644\n", 0},
        {"b ? 9 make y\nb ! 10 unknown:EIO\nb ? 11 look y\nb ! 12 ok #1\n", 1},
        {"b ? 9 make y\nb ! 10 none:EROFS\nb ? 11 look y\nb ! 12 ok #7\n", 1},
    };
    JUDGE_ENDINGS("a ? 1 mkdir p\na ! 2 ok\na ? 3 make p/x\na ! 4 ok #1\n", endings);
    assert_int_equal(verdict.trees, 2);
}

static void test_folder(void **state)
{
    (void)state;
    const struct ending endings[] = {
        {"b ? 9 look q/x\nb ! 10 ok #1\nb ? 11 look p/x\nb ! 12 ok -\nb ? 13 look q\nb ! 14 ok /\n",
         0},
        {"b ? 9 look q/x\nb ! 10 ok -\n", 1},
        {"b ? 9 look p/x\nb ! 10 ok #1\n", 1},
        {"b ? 9 move p q\nb ! 10 ENOENT\nb ? 11 move q p\nb ! 12 ok\nb ? 13 look p/x\nb ! 14 ok "
         "#1\n",
         0},
        {"b ? 9 make p/y\nb ! 10 ok #2\n", 1}, /* the old folder comes back */
        /* The path was walked before the folder was renamed. */
        {"b ? 6 make p/y\nb ! 12 ok #2\nb ? 13 look q/y\nb ! 14 ok #2\n", 0},
        {"b ? 6 make p/y\nc ? 9 look q/y\nc ! 10 ok -\nb ! 12 ok #2\nb ? 13 look q/y\nb ! 14 ok "
         "#2\n",
         0},
        {"b ? 6 make p/y\nc ? 9 look q/y\nc ! 10 ok -\nb ! 12 ok #2\nb ? 13 look q/y\nb ! 14 ok "
         "-\n",
         1},
    };
    JUDGE_ENDINGS(
        "a ? 1 mkdir p\na ! 2 ok\na ? 3 make p/x\na ! 4 ok #1\na ? 5 move p q\na ! 8 ok\n",
        endings);
}

static void test_modes(void **state)
{
    (void)state;
    const struct ending endings[] = {
        {"b ? 9 look x\nb ! 10 ok #1:600\n", 0},
        {"b ? 9 look x\nb ! 10 ok #1:644\n", 1}, /* the old one */
        {"b ? 9 move x y\nb ! 10 ok\nb ? 11 look y\nb ! 12 ok #1:600\n", 0},
        {"b ? 9 move x y\nb ! 10 ok\nb ? 11 look y\nb ! 12 ok #1:644\n", 1},
        {"b ? 9 chmod x #1:640\nb ! 10 unknown:EIO\nb ? 11 look x\nb ! 12 ok #1:600\nb ? 13 look "
         "x\n"
         "b ! 14 ok #1:640\n",
         0},
        {"b ? 9 chmod x #1:640\nb ! 20 ok\nc ? 11 look x\nc ! 12 ok #1:640\nc ? 13 look x\nc ! 14 "
         "ok #1:600\n",
         1},
        /* It is the file's, wherever that is. */
        {"b ? 9 chmod x #1:640\nc ? 10 move x y\nc ! 11 ok\nc ? 12 make x\nc ! 13 ok #2\nb ! 14 "
         "ok\n"
         "c ? 15 look x\nc ! 16 ok #2:644\nc ? 17 look y\nc ! 18 ok #1:640\n",
         0},
        {"b ? 9 chmod x #1:640\nc ? 10 move x y\nc ! 11 ok\nc ? 12 make x\nc ! 13 ok #2\nb ! 14 "
         "ok\n"
         "c ? 15 look x\nc ! 16 ok #2:640\n",
         1},
    };
    JUDGE_ENDINGS("a ? 1 make x\na ! 2 ok #1\na ? 3 chmod x #1:600\na ! 4 ok\n", endings);
}

/* The content of a file is judged wherever its name is, and needs nobody who reads it after it was
 * removed. */
static void test_files(void **state)
{
    (void)state;
    const struct ending endings[] = {
        {"b ? 9 read #1\nb ! 10 ok 1+2\n", 0},
        {"b ? 9 read #1\nb ! 10 ok 1\n", 1},
        {"b ? 3 read #1\nb ! 4 ok 1\n", 0},
        {"b ? 3 read #1\nb ! 4 ok .\n", 1},
        {"b ? 3 read #1\nb ! 4 ok 1\nb ? 5 save #1 3\nb ! 6 ok\n", 0},
        {"b ? 9 save #1 3\nb ! 10 ok\nb ? 11 read #1\nb ! 12 ok 3\n", 0},
        {"b ? 9 save #1 3\nb ! 10 ok\nb ? 11 read #1\nb ! 12 ok 1+2\n", 1},
        {"b ? 9 save #1 3\nb ! 10 none:ESTALE\nb ? 11 read #1\nb ! 12 ok 3\n", 1},
        {"", 0},
    };
    JUDGE_ENDINGS("a ? 1 append #1 1\na ! 2 ok\na ? 5 append #1 2\na ! 8 ok\n", endings);
    assert_int_equal(judge("a ? 1 read #1\na ! 2 ok .\na ? 3 save #1 1\na ! 4 ok\n"), 0);
}

/* A new file goes into the folder that was opened, or to the file that was made there meanwhile. */
static void test_put(void **state)
{
    (void)state;
    const struct ending endings[] = {
        {"b ? 3 put p/x\nb ! 10 ok #1\nb ? 11 look q/x\nb ! 12 ok #1\n", 0},
        {"b ? 3 put p/x\nb ! 10 ok #1\nb ? 11 look q/x\nb ! 12 ok -\n", 1},
        {"b ? 3 put p/x\nb ! 10 ENOENT-after-open\n", 1},
        {"b ? 9 put p/x\nb ! 10 ENOENT\n", 0},
        {"b ? 9 put p/x\nb ! 10 ok #1\n", 1}, /* the old folder comes back */
        {"b ? 9 put q/x\nc ? 10 make q/x\nc ! 11 ok #2\nb ! 12 ok #2\n", 0},
        {"b ? 9 put q/x\nc ? 10 make q/x\nc ! 11 ok #2\nb ! 12 ok #3\n", 1},
        {"b ? 9 put q/x\nb ! 10 unknown:EIO\nc ? 11 look q/x\nc ! 12 ok #7\n", 0},
    };
    JUDGE_ENDINGS("a ? 1 mkdir p\na ! 2 ok\na ? 5 move p q\na ! 8 ok\n", endings);
}

/* Who may not read has not read, once the chmod was answered; also through the folder. */
static void test_guest(void **state)
{
    (void)state;
    const struct ending endings[] = {
        {"b ? 5 guest-look p/x\nb ! 6 ok #1\n", 0},
        {"b ? 5 guest-look p/x\nb ! 6 EACCES\n", 1},
        {"b ? 5 chmod p/x #1:640\nb ! 9 ok\nc ? 10 guest-look p/x\nc ! 11 EACCES\n", 0},
        {"b ? 5 chmod p/x #1:640\nb ! 9 ok\nc ? 10 guest-look p/x\nc ! 11 ok #1\n", 1},
        {"b ? 5 chmod p/x #1:640\nb ! 9 ok\nc ? 8 guest-look p/x\nc ! 11 ok #1\n", 0},
        {"b ? 5 chmod p/x #1:600\nb ! 9 ok\nc ? 10 chown p/x #1:10000\nc ! 11 ok\n"
         "c ? 12 guest-look p/x\nc ! 13 ok #1\nc ? 14 look p/x\nc ! 15 ok #1:10600\n",
         0},
        {"b ? 5 chmod p/x #1:600\nb ! 9 ok\nc ? 10 chown p/x #1:10000\nc ! 11 ok\n"
         "c ? 12 guest-look p/x\nc ! 13 EACCES\n",
         1},
        {"b ? 5 chmod p /:750\nb ! 9 ok\nc ? 10 guest-look p/x\nc ! 11 EACCES\n", 0},
        {"b ? 5 chmod p /:750\nb ! 9 ok\nc ? 10 guest-look p/x\nc ! 11 ok #1\n", 1},
        {"b ? 5 chmod p /:750\nb ! 9 ok\nc ? 10 guest-look p/y\nc ! 11 ok -\n", 1},
        {"b ? 5 guest-make p/y\nb ! 6 EACCES\nb ? 7 guest-make p/x\nb ! 8 EEXIST\n", 0},
        {"b ? 5 guest-make p/x\nb ! 6 EACCES\n", 0},
        {"b ? 5 guest-make p/y\nb ! 6 ok #2\n", 1},
        {"b ? 5 chmod p /:777\nb ! 9 ok\nc ? 10 guest-make p/y\nc ! 11 ok #2\nc ? 12 look p/y\n"
         "c ! 13 ok #2:10644\n",
         0},
        {"b ? 5 chmod p /:777\nb ! 9 ok\nc ? 10 guest-make p/y\nc ! 11 EACCES\n", 1},
        {"b ? 5 chmod q /:777\nb ! 6 ENOENT\nb ? 7 look p\nb ! 8 ok /:755\n", 0},
        {"b ? 5 chmod p /:777\nb ! 6 ENOENT\n", 1},
    };
    JUDGE_ENDINGS("a ? 1 mkdir p\na ! 2 ok\na ? 3 make p/x\na ! 4 ok #1\n", endings);
}

/* A line whose file is not known is where it was read. */
static void test_some_file(void **state)
{
    (void)state;
    const struct ending endings[] = {
        {"", 0},
        {"b ? 3 read #1\nb ! 4 ok 1\n", 0},
        {"b ? 3 read #1\nb ! 4 ok 1\nb ? 5 read #1\nb ! 6 ok .\n", 1},
        {"b ? 3 read #1\nb ! 4 ok 2\n", 1},
    };
    JUDGE_ENDINGS("a ? 1 append #? 1\na ! 2 unknown:EIO\n", endings);
}

/* ---- locks and conflicts ---- */

static void test_locks_of_a_host(void **state)
{
    (void)state;
    const struct ending endings[] = {
        {"h.b ? 3 lock #1 exclusive\nh.b ! 4 EAGAIN\n", 0},
        {"h.b ? 3 lock #1 exclusive\nh.b ! 4 ok\n", 1},
        {"h.b ? 3 lock #1 shared\nh.b ! 4 ok\n", 1},
        {"h.b ? 3 lock #2 exclusive\nh.b ! 4 ok\n", 0},
        {"h.b ? 3 lock #2 exclusive\nh.b ! 4 EAGAIN\n", 1}, /* nobody has it */
        {"h.b ? 3 lock #2 exclusive\nh.b ! 4 ENOLCK\n", 1},
        {"h.a ? 5 unlock #1\nh.a ! 8 ok\nh.b ? 6 lock #1 exclusive\nh.b ! 7 ok\n", 0},
        {"h.a ? 5 unlock #1\nh.a ! 8 ok\nh.b ? 9 lock #1 exclusive\nh.b ! 10 EAGAIN\n", 1},
        {"h.a ? 5 unlock #1\nh.a ! 8 ok\nh.b ? 9 lock #1 shared\nh.b ! 10 ok\nh.c ? 11 lock #1 "
         "shared\n"
         "h.c ! 12 ok\n",
         0},
    };
    JUDGE_ENDINGS("h.a ? 1 lock #1 exclusive\nh.a ! 2 ok\n", endings);
}

static void test_locks_of_a_fleet(void **state)
{
    (void)state;
    const struct ending endings[] = {
        {"b.a ? 3 lock #1 exclusive\nb.a ! 4 ENOLCK\n", 0},
        {"b.a ? 3 lock #1 exclusive\nb.a ! 4 none:EINTR\n", 0},
        {"b.a ? 3 lock #1 exclusive\nb.a ! 4 EAGAIN\n", 0},
        {"b.a ? 3 lock #1 exclusive\nb.a ! 4 ok\nb.a ? 9 unlock #1\nb.a ! 10 ok\n"
         "b.b ? 5 lock #1 shared\nb.b ! 6 ok\nb.b ? 7 unlock #1\nb.b ! 8 ok\n",
         1},
        {"b.a ? 3 lock #1 exclusive\nb.a ! 4 ok\nb.a ? 9 unlock #1\nb.a ! 10 unknown:ENOTCONN\n"
         "b.b ? 5 lock #1 shared\nb.b ! 6 ok\nb.b ? 7 unlock #1\nb.b ! 8 ok\n",
         0},
    };
    JUDGE_ENDINGS("a.a ? 1 lock #1 exclusive\na.a ! 2 ENOLCK\n", endings);
}

static void test_conflicts(void **state)
{
    (void)state;
    const struct ending endings[] = {
        {"a.last ? 5 kept f\na.last ! 6 ok 1+2\n", 0},
        {"a.last ? 5 kept f\na.last ! 6 ok 1\n", 1},
        {"a.last ? 5 kept f\na.last ! 6 ok -\n", 1},
        {"b.last ? 5 kept f\nb.last ! 6 ok 1+2\n", 1}, /* on another host */
        /* in the tree, too */
        {"a.last ? 5 kept f\na.last ! 6 ok 2\na.last ? 7 read #1\na.last ! 8 ok 2\n", 1},
    };
    JUDGE_ENDINGS("a.x ? 1 save #1 2\na.x ! 2 none:ESTALE\n", endings);
    assert_int_equal(judge("a.x ? 1 append #1 2\na.x ! 2 ESTALE\n"), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_names, tear_down),
        cmocka_unit_test_teardown(test_folder, tear_down),
        cmocka_unit_test_teardown(test_modes, tear_down),
        cmocka_unit_test_teardown(test_files, tear_down),
        cmocka_unit_test_teardown(test_put, tear_down),
        cmocka_unit_test_teardown(test_guest, tear_down),
        cmocka_unit_test_teardown(test_some_file, tear_down),
        cmocka_unit_test_teardown(test_locks_of_a_host, tear_down),
        cmocka_unit_test_teardown(test_locks_of_a_fleet, tear_down),
        cmocka_unit_test_teardown(test_conflicts, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
