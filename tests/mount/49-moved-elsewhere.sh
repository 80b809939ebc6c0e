#!/bin/sh
# A working directory follows when another host moves it, although nobody watches it or looks up its new name.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
form
a=$(at a) b=$(at b)
# shellcheck disable=SC2317
is_in() { [ "$(env pwd -P 2>&1)" = "$1" ]; }

mkdir -p "$a/live/app/inner" "$a/old"
echo live >"$a/live/conf"
echo old >"$a/old/conf"
cd "$b/live/app/inner"

say "a folder above it gets another parent"
mv "$a/live/app" "$a/old/app"
until_true "the new path" is_in "$b/old/app/inner"
is "the file in the new parent" "$(cat ../../conf)" old

say "it is renamed, and another folder takes its name"
mv "$a/old/app/inner" "$a/old/app/previous"
mkdir "$a/old/app/inner"
until_true "the new name" is_in "$b/old/app/previous"
echo here >file
is "a file that is written there" "$(cd "$a/old/app" && echo */file)" previous/file
cd /
finish
