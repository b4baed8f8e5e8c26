#!/usr/bin/env bash
# Builds this checkout with next-version.patch, as .build-next/.build/release/apus.
set -euo pipefail
cd "$(dirname "$0")/../../.."

# The folder .build stays, so that a second run need not compile the libraries again.
mkdir -p .build-next
for part in Package.swift Sources CShims Perf Tests; do
    rm -rf ".build-next/$part"
    cp -a "$part" .build-next/
done
git apply --directory .build-next Tests/System/Compatibility/next-version.patch
cd .build-next
"${SWIFT:-swift}" build -c release --product apus
