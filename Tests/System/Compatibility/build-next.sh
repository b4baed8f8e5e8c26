#!/usr/bin/env bash
# Builds this checkout with next-version.patch, as .build-next/.build/release/apus.
# The arguments are the build command, which `make upgrade-test` supplies.
set -euo pipefail
: "${1:?usage: build-next.sh swift build -c release --product apus}"
cd "$(dirname "$0")/../../.."

# The folder .build stays, so that a second run need not compile the libraries again.
mkdir -p .build-next
for part in Package.swift Sources CShims Perf Tests; do
    rm -rf ".build-next/$part"
    cp -a "$part" .build-next/
done
git apply --directory .build-next Tests/System/Compatibility/next-version.patch
cd .build-next
"$@"
