#!/bin/sh
# Runs contrib/check in a small project with one test in each list: which tests it runs, and in which build folder.
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../tests/lib.sh"
need_command autoreconf
make_work check
trap remove_work EXIT
cd "$work" || exit 1
unset CFLAGS CONFIGURE_FLAGS GENERATED MAKEFLAGS MFLAGS MAKELEVEL TESTS TEST_LOGS TEST_SUITE_LOG

mkdir contrib
cp "$SRCDIR/contrib/check" "$SRCDIR/contrib/lib.sh" contrib
echo 'need() { :; }' >>contrib/lib.sh # a test must not install packages
cat >configure.ac <<'END'
AC_INIT([small], [1])
AM_INIT_AUTOMAKE([foreign])
AC_ARG_VAR([CFLAGS], [flags])
AC_CONFIG_FILES([Makefile])
AC_OUTPUT
END
cat >Makefile.am <<'END'
TESTS = busy unit other
LOG_COMPILER = $(TEST_WRAPPER) $(SHELL)
generated-sources:
busy.built unit.built other.built: ; touch $@
list-targets: ; @echo $(TESTS:=.built)
list-quick-tests list-unit-tests: ; @echo unit
list-busy-tests: ; @echo busy
list-other-tests: ; @echo other
list-mapping-tests: ; @test -n "$$NONE" || echo busy
END
touch busy unit
echo false >other
autoreconf -i >/dev/null 2>&1 || die "autoreconf has failed"
export GENERATED="$work"

check_ends() { # STATUS LAST_LINE FOLDER [OPTION]
    status=$1 line=$2 folder=$3
    shift 3
    ends "$status" contrib/check "$@"
    is "the last line" "$(tail -n 1 "$work/out")" "$line"
    holds "the build folder" "$(cat "$work/out")" "is in $work/$folder/tests"
}

say "it continues the build of contrib/run"
# shellcheck disable=SC2016
ends 0 sh -c '. contrib/lib.sh; build "$top/build"' contrib/run
check_ends 0 "1 passed, 0 failed" build --quick
is "what --quick builds" "$(cd build && echo ./*.built)" ./unit.built

say "names select tests, and what is built"
check_ends 0 "1 passed, 0 failed" build us
is "what is built now" "$(cd build && echo ./*.built)" "./busy.built ./unit.built"
check_ends 1 "1 passed, 1 failed" build other.log unit.c nit
ends 2 contrib/check unit bussy
holds "the error" "$(cat "$work/err")" 'no test has "bussy" in its path'
ends 2 contrib/check --quik
ends 2 contrib/check --quick unit
check_ends 1 "2 passed, 1 failed" build

say "--older runs the tests that map files, or the named ones, through tests/older"
mkdir tests
# shellcheck disable=SC2016
printf '#!/bin/sh\necho "${2##*/}" >>wrapped\n' | install /dev/stdin tests/older
check_ends 0 "1 passed, 0 failed" build --older
check_ends 0 "1 passed, 0 failed" build --older other
is "the wrapped tests" "$(xargs <build/wrapped)" "busy other"
ends 2 contrib/check --older --quick

say "it fails if a list has no test"
export NONE=yes
check_ends 1 "0 passed, 1 failed" build --older
unset NONE

say "it shows the end of each daemon's log"
# shellcheck disable=SC2016
echo 'echo "--- the daemon said:"; for name in a b; do echo "==> $name <=="; seq -f "$name%g" 30; done; false' >other
check_ends 1 "0 passed, 1 failed" build other
is "the lines of the logs" "$(grep -xE '[ab](10|20|30)' "$work/out" | xargs)" "a20 a30 b20 b30"

say "it says why a test is skipped"
echo 'echo "skipped: no device"; exit 77' >unit
check_ends 0 "0 passed, 0 failed, 1 skipped" build --quick
holds "the reason" "$(cat "$work/out")" "unit: no device"
: >unit

if [ "$(id -u)" = 0 ]; then
    say "after sudo, the user builds in a folder of their own, also after a change of the project"
    chmod 755 .
    chown 1234 .
    ends 0 env -u GENERATED SUDO_UID=1234 SUDO_GID=1234 contrib/check --quick
    echo 'AC_SUBST([NEW])' >>configure.ac
    ends 0 setpriv --reuid 1234 --regid 1234 --clear-groups env -u GENERATED contrib/check --quick
    holds "the build folder" "$(cat "$work/out")" "is in $work/build-check/tests"
    rm -r build-check
fi

say "other flags get another build folder"
export CFLAGS=-g
check_ends 0 "1 passed, 0 failed" build-check --quick
unset CFLAGS
rm -r build
mv build-check build
check_ends 0 "1 passed, 0 failed" build-check --quick
finish
