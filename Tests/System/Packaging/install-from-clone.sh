#!/usr/bin/env bash
# Clones the committed state, runs `make install`, deletes the clone, and uses the installed broker.
# This is a full build. The broker listens on a Unix socket in a temporary directory.
set -euo pipefail
repository=$(realpath "$(dirname "$0")/../../..")
work=$(mktemp -d)
broker=
trap '[ -z "$broker" ] || { kill "$broker"; wait; }; rm -rf "$work"' EXIT
cd "$work"

git clone --quiet "file://$repository" clone
commit=$(git -C clone rev-parse --short=12 HEAD)
make -C clone install PREFIX="$work/prefix"
rm -rf clone

apus=$work/prefix/bin/apus
"$apus" --version | grep -F "(commit $commit)"
if ldd "$work"/prefix/bin/* | grep -E 'swift|Foundation|not found'; then
    echo "FAILED: the installed programs need the libraries above" >&2
    exit 1
fi
"$apus" serve --set "listeners.tcp=unix:$work/mqtt" --set "listeners.http=unix:$work/http" &
broker=$!
for _ in $(seq 60); do
    ! "$apus" health --url "unix:$work/http" 2>/dev/null || break
    sleep 1
done
mosquitto_pub --unix "$work/mqtt" -t hello -q 1 -r -m installed
mosquitto_sub --unix "$work/mqtt" -t hello -C 1 -W 30 | grep -x installed
# This system's RocksDB may be newer than the one that wrote the data of the releases.
"$repository/Tests/System/Compatibility/released.py" "$apus"
echo passed
