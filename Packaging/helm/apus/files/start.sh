#!/bin/sh
# Starts the node of one pod. A node that has data uses cluster.nodes and cluster.join only to find
# the other nodes, so the choice below matters only for an empty volume.
#
#   pods 0 to 2, no other is ready   cluster.nodes: bootstraps once, when all three agree
#   pods 0 to 2, another is ready    cluster.join: the cluster exists, so this is a new node
#   further pods, and front pods     cluster.join
#
# Neither option lets one pod start a second cluster.
set -eu
ordinal=${POD_NAME##*-}
set -- serve --config /etc/apus/apus.yaml --data /var/lib/apus/data
[ -z "${POD_ZONE:-}" ] || set -- "$@" --set "cluster.zone=$POD_ZONE"
[ "${CHART_ROLE:-full}" = full ] || set -- "$@" --set "cluster.role=$CHART_ROLE"
[ "${CHART_ROLE:-}" != front ] || exec apus "$@" --set "cluster.join=$NODES_DOMAIN:7947"

if [ "$CHART_MODE" = single ]; then
    [ "$ordinal" != 0 ] || exec apus "$@"
    echo "this release has replicaCount 1 and cannot be scaled up; install a new release" >&2
    exit 1
fi

is_any_pod_ready() {
    for address in $(getent ahosts "$NODES_DOMAIN" | cut -d ' ' -f 1 | sort -u); do
        case $address in *:*) address="[$address]" ;; esac
        ! apus health --timeout 2 --url "$address:8091" >/dev/null 2>&1 || return 0
    done
    return 1
}

if [ "$ordinal" -ge 3 ] || is_any_pod_ready; then
    exec apus "$@" --set "cluster.join=$NODES_DOMAIN:7947"
fi
pod=${POD_NAME%-*}
suffix=$NODES_DOMAIN:7947
exec apus "$@" --set "cluster.nodes=$pod-0.$suffix,$pod-1.$suffix,$pod-2.$suffix"
