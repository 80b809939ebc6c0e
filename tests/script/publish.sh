# shellcheck shell=bash
# What the tests of the refusals of "publish" begin with: history.sh, in the working directory $work.
# shellcheck disable=SC2034 source-path=SCRIPTDIR
. "$(dirname "$0")/history.sh"
cd "$work" || exit 1

make_files() { for path; do mkdir -p "$(dirname "$path")" && echo "$path" >"$path"; done; }
passes() { ends 0 c publish "$@"; }
is_quiet() {
    passes "$@"
    is "the warnings of $*" "$(<"$work/err")" ""
}
is_refused() { # PART ARGUMENT..; leaves the output of the dry run in $preview
    local before refusal
    before=$(now)
    ends 1 c publish --dry-run "${@:2}"
    preview=$(<"$work/out") refusal=$(grep -v '^dry run' "$work/err")
    ends 1 c publish --force "${@:2}"
    holds "the refusal of ${*:2}" "$(<"$work/err")" "$1"
    is "that of its dry run" "$refusal" "$(<"$work/err")"
    is "the revision after it" "$(now)" "$before"
}
lacks() { is "$1" "$(grep -c -e "$3" <<<"$2")" 0; }
hides() { # NAME ARGUMENT..
    passes --dry-run "${@:2}"
    holds "the preview of $1" "$(<"$work/out")" "$1: private file"
    lacks "the content of $1" "$(<"$work/out")" SECRET
}
