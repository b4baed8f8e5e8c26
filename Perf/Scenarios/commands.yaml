# A backend sends commands to random devices, and does not wait for each PUBACK:
#
#   apus-perf run commands.yaml -p 8883 --cacertfile ca.pem --report commands.html
#
# The topic varies, so the commands are only counted. Compare `sent` with `received`.
name: commands
groups:
  devices:
    count: ${DEVICES:-3000}
    transport: ${TRANSPORT:-tls}
    session: persistent
    will: {topic: status/dev%i, payload: offline}
    subscribe: cmd/dev%i/set
  backend:
    count: 6
    transport: ${TRANSPORT:-tls}
    session: persistent
    publish:
      topic: cmd/dev%rand_${DEVICES:-3000}/set
      size: 256
      window: 100

stages:
  - connect: [backend, devices]
  - name: warm-up
    rate:
      backend: ${RATE:-3000}
    duration: ${WARM_UP:-2s}
  - name: steady
    duration: ${HOLD:-10s}

thresholds:
  - disconnects == 0
