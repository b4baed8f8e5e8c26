#!/usr/bin/env bash
# How much of the replicated core the simulations run through: line coverage of each module.
# At least 90 per cent is asked; APUS_COVERAGE_DIR keeps the build for the next time.
set -euo pipefail
cd "$(dirname "$0")/../.."
build="${APUS_COVERAGE_DIR:-$(mktemp -d)}"
[ -n "${APUS_COVERAGE_DIR:-}" ] || trap 'rm -rf "$build"' EXIT
tools="$(dirname "$(readlink -f "$(command -v swift)")")"
rm -rf "$build/profiles"

objects=()
for product in simulate simulate-groups simulate-ranges; do
    swift build -c release --build-path "$build" --product $product \
        -Xswiftc -profile-generate -Xswiftc -profile-coverage-mapping
    objects+=(-object "$build/release/$product")
done

run() { LLVM_PROFILE_FILE="$build/profiles/%m.profraw" "$build/release/$@" | tail -n 1; }
run simulate 1 300
run simulate-groups 1 100
for nodes in 1 3 5; do run simulate-ranges 1 60 $nodes; done
"$tools/llvm-profdata" merge -o "$build/profile" "$build"/profiles/*.profraw

status=0
for module in Raft KV/Core Inbox/Core Dist/Core Retain/Core; do
    # The tenth column of the last line: lines covered.
    share=$("$tools/llvm-cov" report -instr-profile="$build/profile" "${objects[@]:1}" \
        "Sources/$module" | awk 'END { print $10 }')
    echo "$module $share"
    [ "${share%.*}" -ge 90 ] || status=1
done
exit $status
