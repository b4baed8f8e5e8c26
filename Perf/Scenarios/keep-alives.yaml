# Idle devices send only pings:
#
#   apus-perf run keep-alives.yaml -S --cacertfile ca.pem --pid PID --report keep-alives.html
#
# With this keep alive, each device pings once a second. So 2,000 of them ping as often as 120,000
# devices that do so once a minute.
name: keep-alives
groups:
  devices:
    count: ${DEVICES:-2000}
    keepAlive: 2s

stages:
  - connect: devices
  - name: warm-up
    duration: ${WARM_UP:-2s}
  - name: steady
    duration: ${HOLD:-10s}

thresholds:
  - disconnects == 0
