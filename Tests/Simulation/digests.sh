#!/usr/bin/env bash
# Prints one line per simulated seed with the digest of everything observable in its run.
# A change that must not alter behaviour prints the same lines before and after.
# Usage: digests.sh SIMULATE [SINGLE_NODE_SEEDS] [CLUSTER_SEEDS]
set -euo pipefail
simulate=$1 single=${2:-200} cluster=${3:-100}

digest() {
    local simulate=$1 kind=$2 seed=$3 nodes=1 report
    if [ "$kind" = cluster ]; then
        case $((seed % 10)) in 4) nodes=5 ;; 9) nodes=7 ;; *) nodes=3 ;; esac
        set -- cluster "$seed" 1 "$nodes"
    else
        set -- "$seed"
    fi
    if ! report=$("$simulate" "$@" 2>&1); then
        echo "$report" >&2
        echo "$kind $seed failed; replay it with: $simulate $*"
        return 1
    fi
    echo "$kind $seed $(grep -o 'digest [0-9a-f]*' <<<"$report" | xargs)"
}
export -f digest

{
    seq -f 'single %g' 1 "$single"
    seq -f 'cluster %g' 1 "$cluster"
} | xargs -P "$(nproc)" -L 1 bash -c 'digest "$@"' digest "$simulate" | sort -k 1,1r -k 2,2n
