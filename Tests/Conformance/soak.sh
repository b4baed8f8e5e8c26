#!/usr/bin/env bash
# Runs Tests/Checker/soak.py against one node, with each poller.
#
#   Tests/Conformance/soak.sh [SEEDS [SECONDS [OPTION...]]]     20 seeds of 10 seconds by default
#
# POLLERS chooses the pollers, and BINARY the program. APUS_PORTS="tcp=1883" uses a broker
# that already runs on this machine.
set -euo pipefail
cd "$(dirname "$0")/../.."
arguments=(--nodes 1 --seeds "${1:-20}" --seconds "${2:-10}" "${@:3}")
[ -z "${BINARY:-}" ] || export APUS_BINARY=$BINARY

if [[ ${APUS_PORTS:-} =~ tcp=([0-9]+) ]]; then
    exec Tests/Checker/soak.py "${arguments[@]}" --broker "127.0.0.1:${BASH_REMATCH[1]}"
fi
status=0
for poller in ${POLLERS:-epoll io_uring}; do
    Tests/Checker/soak.py "${arguments[@]}" --poller "$poller" || status=1
done
exit "$status"
