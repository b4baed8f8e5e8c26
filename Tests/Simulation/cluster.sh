#!/usr/bin/env bash
# Seeds of the simulated cluster, a process on each processor: of ten seeds eight run on three
# nodes, one on five and one on seven. Every hundredth runs twice, and must do the same again.
# One seed in four also has front nodes, and store nodes among the others.
# Two in five have tiny tables for deduplication, unless they stay at the oldest version.
# The seeds without front nodes also compare a faulty node with a dead one.
# cluster.sh SIMULATE FIRST COUNT
set -euo pipefail
simulate=$1 first=$2 count=$3

run() {
    local nodes=3 mode=cluster report
    case $(($2 % 10)) in 4) nodes=5 ;; 9) nodes=7 ;; esac
    case $(($2 % 20)) in 3 | 8 | 13 | 14 | 18) mode=roles ;; esac
    # A run that ends itself has told its seed before.
    report=$("$1" "$mode" "$2" 1 $nodes 2>&1) || { echo "$report, on $nodes nodes"; return 1; }
    [ $(($2 % 100)) -eq 0 ] || return 0
    echo "$report"
    [ "$report" = "$("$1" "$mode" "$2" 1 $nodes 2>&1)" ] || { echo "seed $2 does not repeat itself"; return 1; }
}
export -f run
failures=$(mktemp)
trap 'rm -f "$failures"' EXIT
seq "$first" $((first + count - 1)) |
    xargs -P "$(nproc)" -I{} bash -c "run $simulate {} || echo {} >> $failures"
echo "$count seeds, $(wc -l < "$failures") failed: $(sort -n "$failures" | xargs)"
[ ! -s "$failures" ]
