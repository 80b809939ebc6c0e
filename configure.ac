# concordfs: one directory that every host agrees on.
AC_PREREQ([2.69])
AC_INIT([concordfs], [2.1.0])
AC_CONFIG_SRCDIR([proto/base/err.h])
AC_CONFIG_AUX_DIR([.])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects dist-xz no-dist-gzip])
AM_SILENT_RULES([yes])

AC_PROG_CC
AC_USE_SYSTEM_EXTENSIONS
AM_PROG_AR
AC_PROG_RANLIB
AC_SUBST([ARFLAGS], [cr])
AC_PROG_SED
AC_SYS_LARGEFILE

# A mount reads the system calls of other processes, and knows only their 64-bit forms.
AC_MSG_CHECKING([for a 64-bit target])
AC_COMPILE_IFELSE([AC_LANG_SOURCE([[char is_64_bit[sizeof(void *) == 8 ? 1 : -1];]])], [AC_MSG_RESULT([yes])],
                  [AC_MSG_RESULT([no])
                   AC_MSG_ERROR([32-bit systems are not supported: build for a 64-bit one, such as x86-64 or arm64])])

# From protobuf-c 1.5.1 on, protoc-c is deprecated in favour of protoc with the plugin.
AC_PATH_PROG([PROTOC_GEN_C], [protoc-gen-c])
AC_PATH_PROGS([PROTOC_C], [${PROTOC_GEN_C:+protoc} protoc-c], [no])
AS_IF([test "x$PROTOC_C" = xno],
      [AC_MSG_ERROR([protoc-c was not found: install protobuf-c-compiler and protobuf-compiler])])

PKG_CHECK_MODULES([FUSE], [fuse3 >= 3.10])
PKG_CHECK_MODULES([UV], [libuv >= 1.40])
PKG_CHECK_MODULES([NGHTTP2], [libnghttp2 >= 1.43])
PKG_CHECK_MODULES([OPENSSL], [openssl >= 3.0])
AC_CHECK_HEADER([crypt.h], [], [AC_MSG_ERROR([crypt.h was not found: install libcrypt-dev])])
AC_SEARCH_LIBS([dlsym], [dl])
AC_CHECK_LIB([crypt], [crypt_r], [CRYPT_LIBS=-lcrypt],
             [AC_MSG_ERROR([libcrypt has no crypt_r: install libxcrypt (libcrypt-dev)])])
PKG_CHECK_MODULES([JANSSON], [jansson >= 2.13])
PKG_CHECK_MODULES([ZLIB], [zlib])
PKG_CHECK_MODULES([HTTP], [libllhttp >= 8],
                  [AC_DEFINE([HAVE_LLHTTP], [1], [HTTP/1 is parsed by llhttp instead of http-parser])],
                  [AC_CHECK_LIB([http_parser], [http_parser_execute], [HTTP_LIBS=-lhttp_parser],
                                [AC_MSG_ERROR([no HTTP parser was found: install libllhttp-dev or libhttp-parser-dev])])])
AC_SUBST([NET_LIBS], ["$UV_LIBS $NGHTTP2_LIBS $OPENSSL_LIBS $JANSSON_LIBS $CRYPT_LIBS $ZLIB_LIBS $HTTP_LIBS"])
saved_LIBS=$LIBS
LIBS="$LIBS $NGHTTP2_LIBS"
AC_CHECK_FUNCS([nghttp2_option_set_stream_reset_rate_limit])
LIBS=$saved_LIBS
PKG_CHECK_MODULES([PROTOBUF_C], [libprotobuf-c >= 1.3])
PKG_CHECK_MODULES([CMOCKA], [cmocka >= 1.1], [have_cmocka=yes], [have_cmocka=no])
AM_CONDITIONAL([HAVE_CMOCKA], [test "x$have_cmocka" = xyes])

AC_CHECK_HEADER([leveldb/c.h], [],
                [AC_MSG_ERROR([leveldb/c.h was not found: install libleveldb-dev])])
# LevelDB's C header has no version number, but this function is new in 1.21.
AC_CHECK_DECL([leveldb_options_set_max_file_size], [],
              [AC_MSG_ERROR([LevelDB is too old: install version 1.21 or later])], [[#include <leveldb/c.h>]])
# We rely on what LevelDB does not promise: the formats of its tables, log and MANIFEST, the order in which it syncs and deletes
# files, its calls of mmap and fdatasync, and the texts of its errors and properties (mvcc/backend).
# The version is read from the C++ header beside c.h, because a cross build cannot run leveldb_minor_version.
AC_MSG_CHECKING([the version of LevelDB])
leveldb_tested=1.23
leveldb_folder=`echo '@%:@include <leveldb/c.h>' | $CC $CFLAGS $CPPFLAGS -E - | $SED -n 's|^[[^"]]*"\(.*/leveldb\)/c\.h".*|\1|p' | $SED 1q`
leveldb_version=`$SED -n 's/.* kM[[ai]][[jn]]orVersion = \([[0-9]]*\);.*/\1/p' "$leveldb_folder/db.h" 2>/dev/null | paste -sd . -`
AC_MSG_RESULT([${leveldb_version:=unknown}])
AS_IF([test "$leveldb_version" != $leveldb_tested],
      [AC_MSG_WARN([the version of LevelDB is $leveldb_version, but only $leveldb_tested is tested. concordfs relies on \
LevelDB's file formats and on the order of its writes, so another version may lose data in a crash. Install $leveldb_tested, or \
run contrib/check before you use this build])])
AC_SUBST([LEVELDB_LIBS], [-lleveldb])

# Switches. Sanitizers and coverage change how everything is compiled; fuzzing needs clang.
AC_DEFUN([CONCORD_SWITCH], [
  AC_ARG_ENABLE([$1], [AS_HELP_STRING([--enable-$1], [$2 (default: no)])],
                [], [enable_$1=no])])
CONCORD_SWITCH([asan], [build with AddressSanitizer])
CONCORD_SWITCH([ubsan], [build with UndefinedBehaviorSanitizer])
CONCORD_SWITCH([tsan], [build with ThreadSanitizer])
CONCORD_SWITCH([fuzz], [build the fuzz targets with libFuzzer (clang)])
CONCORD_SWITCH([coverage], [count the lines and branches that tests reach])
CONCORD_SWITCH([debug], [walk structures after each change (VERIFY), no optimisation])
CONCORD_SWITCH([werror], [treat warnings as errors])

SAN_CFLAGS=
AS_IF([test "x$enable_asan" = xyes && test "x$enable_tsan" = xyes],
      [AC_MSG_ERROR([--enable-asan and --enable-tsan exclude each other])])
AS_IF([test "x$enable_asan" = xyes], [SAN_CFLAGS="$SAN_CFLAGS -fsanitize=address"])
AS_IF([test "x$enable_ubsan" = xyes],
      [SAN_CFLAGS="$SAN_CFLAGS -fsanitize=undefined -fno-sanitize-recover=undefined"])
AS_IF([test "x$enable_tsan" = xyes], [SAN_CFLAGS="$SAN_CFLAGS -fsanitize=thread"])
AS_IF([test "x$enable_fuzz" = xyes],
      [AC_MSG_CHECKING([whether $CC links libFuzzer targets])
       fuzz_saved_cflags=$CFLAGS
       CFLAGS="$CFLAGS -fsanitize=fuzzer-no-link"
       AC_COMPILE_IFELSE([AC_LANG_PROGRAM([])], [AC_MSG_RESULT([yes])],
                         [AC_MSG_ERROR([--enable-fuzz needs CC=clang])])
       CFLAGS=$fuzz_saved_cflags
       SAN_CFLAGS="$SAN_CFLAGS -fsanitize=fuzzer-no-link"])
AS_IF([test "x$enable_coverage" = xyes], [SAN_CFLAGS="$SAN_CFLAGS --coverage"])
AS_IF([test "x$enable_debug" = xyes],
      [AC_DEFINE([CONCORD_VERIFY], [1], [Walk structures after each change])])
AM_CONDITIONAL([ENABLE_FUZZ], [test "x$enable_fuzz" = xyes])
AM_CONDITIONAL([ENABLE_COVERAGE], [test "x$enable_coverage" = xyes])
AC_SUBST([SAN_CFLAGS])

WARN_CFLAGS="-Wall -Wextra -Wshadow -Wpointer-arith -Wstrict-prototypes -Wmissing-prototypes \
-Wold-style-definition -Wformat=2 -Wundef -Wvla -Wwrite-strings -Wimplicit-fallthrough"
AS_IF([test "x$enable_werror" = xyes], [WARN_CFLAGS="$WARN_CFLAGS -Werror"])
AC_SUBST([WARN_CFLAGS])

# Hardening costs little and is left out only where a sanitizer takes its place.
HARDEN_CFLAGS= HARDEN_LDFLAGS=
AS_IF([test -z "$SAN_CFLAGS"],
      [HARDEN_CFLAGS="-D_FORTIFY_SOURCE=2 -fstack-protector-strong -fPIE"
       HARDEN_LDFLAGS="-pie -Wl,-z,relro,-z,now,-z,noexecstack"])
AS_IF([test "x$enable_debug" = xyes], [HARDEN_CFLAGS="-fPIE"])
AC_SUBST([HARDEN_CFLAGS])
AC_SUBST([HARDEN_LDFLAGS])

# musl takes the stack size of threads from the program; its default is 128 KiB.
LDFLAGS="-Wl,-z,stack-size=8388608 $LDFLAGS"

# gold links the several hundred test programs in less than half the time. With link-time
# optimization, it misses the parts of libgcc that only the optimized code refers to.
TEST_LDFLAGS=
AS_CASE(["$CC $CFLAGS $LDFLAGS"], [*-flto*], [has_lto=yes], [has_lto=no])
AS_IF([test -z "$SAN_CFLAGS" && test $has_lto = no],
      [saved_LDFLAGS=$LDFLAGS
       LDFLAGS="-fuse-ld=gold $LDFLAGS"
       AC_LINK_IFELSE([AC_LANG_PROGRAM([])], [TEST_LDFLAGS=-fuse-ld=gold])
       LDFLAGS=$saved_LDFLAGS])
AC_SUBST([TEST_LDFLAGS])

AC_CONFIG_FILES([Makefile])
AC_OUTPUT

AS_ECHO(["
  $PACKAGE_NAME $PACKAGE_VERSION
    compiler        $CC $CFLAGS
    prefix          $prefix
    fuse            `$PKG_CONFIG --modversion fuse3`
    libuv           `$PKG_CONFIG --modversion libuv`
    protobuf-c      `$PKG_CONFIG --modversion libprotobuf-c`
    HTTP/1 parser   $HTTP_LIBS
    cmocka          $have_cmocka
    sanitizers     ${SAN_CFLAGS:- none}
    verify          $enable_debug
    fuzz, coverage  $enable_fuzz, $enable_coverage
"])
