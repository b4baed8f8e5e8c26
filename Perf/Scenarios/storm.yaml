# Judges the steady state and a reconnect storm separately, for devices with two kinds of message:
#
#   apus-perf run storm.yaml -p 1883 --report storm.html
name: storm
groups:
  devices:
    count: ${DEVICES:-500}
    session: persistent
    publish:
      - {name: telemetry, topic: storm/data/%i, qos: 0, size: 200}
      - name: alarm
        topic: storm/alarms/%i
        payload: '{"code": %rand_9, "stamp": "%stamp"}'
  backend:
    session: persistent
    subscribe: storm/#

stages:
  - connect: [backend, devices]
  - name: steady
    rate: {devices.telemetry: 1000, devices.alarm: 20}
    duration: 5s
  - name: storm
    reconnect: devices
    duration: 5s
  # Stages with the same name are judged together.
  - name: steady
    duration: 5s

thresholds:
  - backend.latency.p99 < 100ms during steady
  - backend.received > 950/s during steady
  - devices.connack.p99 < 1s during storm
  - devices.failedConnects < 1% during storm
  - devices.alarm.ack.p99 < 3s
  - backend.dropped < 0.5%
