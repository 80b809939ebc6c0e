#!/bin/sh
# Lets mutate work on a small source folder, in which a test notices one of two mistakes.
set -eu
command -v python3 >/dev/null || exit 77
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
failures=0
mkdir -p "$folder/src/wal" "$folder/src/tests/unit/wal" "$folder/src/contrib" "$folder/work"

cat >"$folder/src/configure" <<'END'
#!/bin/sh
source=$(dirname "$0")
cat >Makefile <<MAKE
check: tests/unit/wal/test_size
tests/unit/wal/test_size: $source/wal/size.c $source/tests/unit/wal/test_size.c
	mkdir -p tests/unit/wal
	\$(CC) \$(CFLAGS) -o \$@ \$^
MAKE
END
chmod +x "$folder/src/configure"
cat >"$folder/src/wal/size.c" <<'END'
/* Not a condition: if (size > 0) */
int is_big(int size);
int is_big(int size)
{
    if (size > 10)
        return 1;
    return 0;
}
END
cat >"$folder/src/tests/unit/wal/test_size.c" <<'END'
int is_big(int size);
int main(void)
{
    return !is_big(11) || is_big(3);
}
END

wants() { # exit status, words of the answer, options of mutate
    wanted_status=$1
    words=$2
    shift 2
    status=0
    python3 -B "$SRCDIR/contrib/mutate" "$@" "$folder/src" "$folder/work" >"$folder/said" 2>&1 || status=$?
    if [ "$status" != "$wanted_status" ] || ! grep -qF "$words" "$folder/said"; then
        echo "wanted status $wanted_status and: $words; mutate said (status $status):"
        cat "$folder/said"
        failures=$((failures + 1))
    fi
}

# The test notices the negated condition, but not >=, because it never tries the size 10. Later runs
# reuse the results of the first, unless they have --retry.
survivor='wal/size.c is_big: size > 10 => size >= 10'
wants 1 '2 mutants: 1 noticed, 0 equivalent, 1 not noticed'
wants 1 'wal/size.c:5: no test notices'
wants 1 "$survivor"
! grep -q '^1/' "$folder/said" || { echo "a mutant ran twice"; failures=$((failures + 1)); }
wants 0 '0 mutants' --only fs/open

printf '%s\n    nothing has that size\n' "$survivor" >"$folder/src/contrib/mutate.equivalent"
wants 0 '2 mutants: 1 noticed, 1 equivalent, 0 not noticed'
rm "$folder/src/contrib/mutate.equivalent"

# An edit elsewhere in the file moves the mutant to another line, but keeps its stored result.
# Only --retry runs it against the improved test.
sed -i '1i /* Sizes. */' "$folder/src/wal/size.c"
sed -i 's/is_big(3)/is_big(10)/' "$folder/src/tests/unit/wal/test_size.c"
wants 1 'wal/size.c:6: no test notices'
wants 0 '2 mutants: 2 noticed, 0 equivalent, 0 not noticed' --retry

# The forms of a mistake, one for each kind of condition.
cat >"$folder/src/wal/size.c" <<'END'
int is_big(int size)
{
    for (int i = 0; i < size; i++)
        CHECK(i != size);
    while (size && (size < 5 || !size))
        size = size == 1 ? 0 : 1;
    return !size;
}
END
python3 -B - "$SRCDIR/contrib" "$folder/src/wal/size.c" >"$folder/said" <<'END'
import sys
sys.path.insert(0, sys.argv[1])
from conditions import find
for condition in find(open(sys.argv[2]).read()):
    print(condition.line, condition.function, condition.text, *condition.mutations, sep=" | ")
END
diff - "$folder/said" <<'END' || failures=$((failures + 1))
3 | is_big | i < size | !(i < size)
5 | is_big | size && (size < 5 || !size) | !(size && (size < 5 || !size)) | (size < 5 || !size) | size | size && (!size) | size && (size < 5) | size && (size <= 5 || !size)
6 | is_big | size == 1 | size != 1
END
exit $((failures > 0))
