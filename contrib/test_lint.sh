#!/bin/sh
# Plants the same mistakes in old, moved and new files of a small repository, and checks that lint
# reports only the new ones. A file is new if it was added after the commit $since. The test is
# skipped where lint's commands are missing, because lint would install them.
set -eu
for command in git clang clang-format clang-tidy shellcheck mypy pyflakes3; do
    command -v "$command" >/dev/null || { echo "no $command here"; exit 77; }
done
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
failures=0
cd "$folder"

git() {
    command git -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false "$@"
}
commit() {
    git add .
    git commit -q -m test
}
wants() { # status, the findings as FILE:LINE in order of the checks
    status=0
    ANALYZE_RECENT=$recent CI=$ci SINCE=$since sh contrib/lint build >out 2>&1 || status=$?
    found=$(sed -nE 's/^([a-z_/.]+:[0-9]+):.*(warning:|error:|\[SC|undefined).*/\1/p' out | tr '\n' ' ')
    [ "$status" = "$1" ] && [ "$found" = "${2:+$2 }" ] && return
    echo "wanted: status $1 and ${2:-no findings}; got status $status and $found; lint said:"
    cat out
    failures=$((failures + 1))
}
says() { # a line that lint's last output holds
    grep -q "$1" out && return
    echo "lint did not say: $1"
    cat out
    failures=$((failures + 1))
}
plant() { # stem: one mistake for each check on files, with a name so that no two files are alike
    printf 'int in_%s(int a);\nint in_%s(int a)\n{\n    int *b = 0;\n    return a ? *b : 0;\n}\n' \
        "$1" "$1" >"$1.c"
    printf "#!/bin/sh\\n# %s\\necho \$1\\n" "$1" >"$1"
    printf '#!/usr/bin/env python3\n# %s\nprint(%s)\n' "$1" "$1" >"$1.py"
}

build_says() { # what the clang build prints
    printf 'lint-build:\n\t@printf "%%s" "%s"\nlint-flags:\n\t@echo -std=c11\n' "$1" >build/Makefile
}

mkdir contrib build
cp "$SRCDIR/contrib/lint" "$SRCDIR/contrib/lib.sh" "$SRCDIR/contrib/unused" "$SRCDIR/contrib/variant" contrib
cp "$SRCDIR/.clang-tidy" "$SRCDIR/.clang-format" .
build_says ''
printf 'build\nout\n' >.gitignore
git init -q
plant old
echo 'int  old;' >old.h
plant goes
echo '#define CALLED in_old, in_goes, in_split, in_new, in_last' >callers.h
commit
since=$(git rev-parse HEAD)
ci=false recent=
wants 0 ''

mkdir moved
git mv goes goes.c goes.py moved
commit
wants 0 ''
# A moved file stays old however it is changed later; a part that is split off from it is new.
printf "#!/bin/sh\\necho changed\\necho a lot\\necho \$1\\n" >moved/goes
sed 's/goes/split/' moved/goes.c >split.c
printf 'int rest;\n' >moved/goes.c
commit
wants 1 'split.c:5'
git rm -q split.c

plant new
# A new file counts before and after its commit. Both pyflakes and mypy report new.py.
wants 1 'new.c:5 new:3 new.py:3 new.py:3'
commit
wants 1 'new.c:5 new:3 new.py:3 new.py:3'
git mv new.c renamed.c
wants 1 'renamed.c:5 new:3 new.py:3 new.py:3'
git rm -qf new new.py

# The analyzer can be limited to the files that were changed last; a move is no change. The other
# checks of clang-tidy still see every new file, and so does shellcheck.
commit
printf "#!/bin/sh\\necho \$2\\n" >early.sh
echo 'set -e' >library
printf '#!/bin/sh\n. ./library\ncd /\n' >user.sh
printf '#define TWICE(a) a * 2\n' >macro.c
printf 'int _reserved;\n' >reserved.c
commit
plant last
rm last.py
commit
git mv renamed.c again.c
recent=1
wants 1 'last.c:5 reserved.c:1 macro.c:1 last:3 early.sh:2'
echo 'int changed;' >>again.c
wants 1 'again.c:5 reserved.c:1 macro.c:1 last:3 early.sh:2'
recent=
git rm -qf again.c last.c macro.c reserved.c last early.sh user.sh library
wants 0 ''

echo 'int  badly_formatted;' >new.h
wants 1 'new.h:1'
says '^FAIL: clang-format$'
rm new.h

# A function without a caller is a finding in any file. Its declaration, a comment and a string are no callers.
printf '/* in_old() */\nconst char *name = "in_old()";\n' >callers.h
wants 1 ''
says '^old.c:2: the program does not use the function in_old$'
# Nor is a test.
mkdir tests
git show HEAD:callers.h >tests/callers.h
wants 1 ''
says '^old.c:2: the program does not use the function in_old$'
rm -r tests
git checkout -q callers.h

# A warning of the build is a finding in any file.
build_says "$folder/old.c:1:1: warning: x"
wants 1 'old.c:1'
says '^FAIL: clang$'
build_says ''

# Without the commit, as in a shallow clone, lint only says so. In CI that is a failure.
since=0123456789012345678901234567890123456789
wants 0 ''
says '^new files are not checked: commit 0123'
ci=true
wants 1 ''
says '^FAIL: history$'

[ "$failures" = 0 ]
