# Raises the telemetry of a fleet step by step. The report shows where the latency begins to grow:
#
#   PEAK=20000 apus-perf run ramp.yaml --pid "$(pidof apus)" --report ramp.html
name: ramp
groups:
  devices:
    # Values can come from environment variables, with a default.
    count: ${DEVICES:-1000}
    publish: {topic: ramp/%i, qos: 1, size: 256}
  # Each message must reach one member of a shared group.
  backend:
    count: 4
    version: 5
    subscribe: $share/backend/ramp/#

stages:
  - connect: [backend, devices]
    connectRate: 500
  - ramp:
      devices: ${PEAK:-5000}
    duration: 30s
  # A stage without actions holds the load.
  - duration: 20s
  - ramp: {devices: 0}
    duration: 5s

thresholds:
  - backend.latency.p99 < 250ms
  - disconnects == 0
