# Finds how much telemetry of a fleet a broker carries with a p99 latency below 50 ms:
#
#   apus-perf run capacity.yaml --capacity -p 8883 --cacertfile ca.pem --report capacity.html
#
# The devices have TLS, persistent sessions, wills and a subscription to commands. Nobody sends a
# command, so each run warns that the devices received nothing.
name: capacity
groups:
  devices:
    count: ${DEVICES:-3000}
    transport: ${TRANSPORT:-tls}
    session: persistent
    will: {topic: status/dev%i, payload: offline}
    subscribe: cmd/dev%i/set
    publish: {topic: tele/%mod_6/dev%i/t, qos: 1, size: 256}
  backend:
    count: 6
    transport: ${TRANSPORT:-tls}
    session: persistent
    subscribe: $share/backend/tele/#

stages:
  - connect: [backend, devices]
  # The search starts at this rate. The first messages of a device fill the broker's caches.
  - name: warm-up
    ramp:
      devices: ${RATE:-5000}
    duration: ${WARM_UP:-2s}
  - name: steady
    duration: ${HOLD:-10s}

thresholds:
  - backend.latency.p99 < 50ms during steady
  - disconnects == 0
