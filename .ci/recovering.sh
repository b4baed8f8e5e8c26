#!/usr/bin/env bash
# Runs a build command, and recovers from damage that an interrupted build has left in the cache.
#
#   .ci/recovering.sh BUILD_FOLDER COMMAND...
#
# SwiftPM can usually continue an interrupted build. If it then fails without an error in our sources,
# the folder is deleted and built again. Outside the cache, this script only runs the command.
set -euo pipefail
folder=${1:?usage: recovering.sh BUILD_FOLDER COMMAND...}
shift
[ "${CI_IN_CACHE:-}" = true ] || exec "$@"

# An interrupted command leaves its marker, which stays until that command has succeeded.
markers=.build-ci/unfinished/$folder
marker=$markers/$(echo "$*" | tr -c 'a-z\n' -)
mkdir -p "$markers"
interrupted=$(ls "$markers")
touch "$marker"

status=0
"$@" 2>&1 | tee "$marker" || status=$?
if [ "$status" -eq 0 ] || { [ -z "$interrupted" ] && [ "$status" -lt 128 ]; }; then
    rm "$marker"
    exit "$status"
fi
source_error="^\Q$PWD\E/(Package\.swift|(Sources|CShims|Tests|Perf)/[^:]+):\d+:\d+: .*error: "
if [ "$status" -ge 128 ] || grep -qP "$source_error" "$marker"; then
    exit "$status"
fi

echo "An interrupted build may have damaged $folder; building it from scratch."
rm -rf "$folder" "$markers"
exec "$0" "$folder" "$@"
