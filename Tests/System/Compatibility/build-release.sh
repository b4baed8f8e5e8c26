#!/usr/bin/env bash
# Prints the path of a release's broker. The first call builds it from the git history.
# Without a version as the argument, that is the first release whose commit CHANGELOG.md names.
set -euo pipefail
cd "$(dirname "$0")/../../.."

commit=$(sed -nE "/^${1:+## $1 }/,\$ {/^Commit: /{s/[^ ]* .([0-9a-f]{40}).*/\1/p;q}}" CHANGELOG.md)
: "${commit:?CHANGELOG.md names no release commit}"
folder=$PWD/.build-released/$commit

if [ ! -x "$folder/apus" ]; then
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        echo "the git history lacks the release $commit;" \
            "run 'git fetch --unshallow', or set OLD_APUS to that release's program" >&2
        exit 1
    fi
    manifest=$(git show "$commit:Package.swift")
    if [[ $manifest == *".package("* ]]; then
        echo "the release $commit needs Swift packages, as all releases before 0.9.1 do, and is not built here;" \
            "set OLD_APUS to that release's program" >&2
        exit 1
    fi
    # The tree stays after an interruption, so that the next call continues the build.
    mkdir -p "$folder/tree"
    git archive "$commit" | tar -x -C "$folder/tree"
    # The caller's variables describe this checkout. With PREBUILT, make would build nothing.
    (cd "$folder/tree" && env -u MAKEFLAGS -u PREBUILT -u APUS_CORE -u APUS_TESTS make build-apus) >&2
    mv "$folder/tree/.build/release/apus" "$folder/apus"
    rm -rf "$folder/tree"
fi
echo "$folder/apus"
