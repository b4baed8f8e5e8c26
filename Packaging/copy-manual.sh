#!/usr/bin/env bash
# Copies the pages that users get. The repository's README and Docs/Internals are about the source
# tree, and are left out.
#
#   Packaging/copy-manual.sh DIRECTORY
set -euo pipefail
target=$(realpath -m "${1:?usage: copy-manual.sh DIRECTORY}")
cd "$(dirname "$0")/.."
find CHANGELOG.md Perf/*.md Docs -path Docs/Internals -prune -o -type f -print | while read -r file; do
    install -D -m 644 "$file" "$target/$file"
done
