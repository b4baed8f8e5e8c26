#!/usr/bin/env bash
# Builds this checkout with next-version.patch, as .build-next/.build/release/apus.
set -euo pipefail
cd "$(dirname "$0")/../.."

# The folder .build stays, so that a second run need not compile the libraries again.
mkdir -p .build-next
for part in Package.swift Sources CShims Perf Tests; do
    rm -rf ".build-next/$part"
    cp -a "$part" .build-next/
done
cd .build-next
patch --strip 1 --quiet --no-backup-if-mismatch --input Tests/Compatibility/next-version.patch
"${SWIFT:-swift}" build -c release --product apus
