#!/usr/bin/env bash
# Runs actionlint on .github/workflows. Debian 12 has no actionlint, so a missing one comes from conda-forge.
set -euo pipefail
cd "$(dirname "$0")/.."
prefix=$PWD/.build-actionlint
PATH=$PATH:$prefix/bin

if ! command -v actionlint >/dev/null; then
    if ! command -v micromamba >/dev/null; then
        echo "error: cannot check the workflows; put actionlint or micromamba on the PATH" >&2
        exit 1
    fi
    micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge actionlint
fi
actionlint .github/workflows/*.yml
