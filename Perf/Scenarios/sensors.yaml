# Battery sensors connect for each reading, await its PUBACK, and disconnect:
#
#   apus-perf run sensors.yaml -S --cacertfile ca.pem --tls-resume --report sensors.html
name: sensors
groups:
  sensors:
    count: ${DEVICES:-500}
    connection: perMessage
    publish: {topic: tele/sensor%i, qos: 1, size: 256}
  backend:
    count: 6
    session: persistent
    subscribe: $share/backend/tele/#

stages:
  - connect: [backend, sensors]
  - name: warm-up
    rate:
      sensors: ${RATE:-500}
    duration: ${WARM_UP:-2s}
  - name: steady
    duration: ${HOLD:-10s}

thresholds:
  - disconnects == 0
