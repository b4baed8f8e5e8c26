#!/bin/sh
# Runs Python with the given arguments in the guest, and prints its exit status for the host.
ip link set lo up
rm -f /var/log/*.log
NO_COLOR=1 PYTHONPATH=/test/clone/Tests/System/EndToEnd python3 -u "$@"
status=$?
[ "$status" = 0 ] || find /var/log -type f -name '*.log' -exec tail -v -n 60 {} + | sed 's/^/log: /'
sync
echo "verdict $status"
