# Sends an image to slow devices, some of which are away, and watches another application:
#
#   apus-perf run firmware.yaml -p 1883
name: firmware
groups:
  devices:
    count: ${DEVICES:-500}
    session: persistent
    subscribe: firmware/image
    # Each device reads this much in a second.
    read: {bytes: 64KiB}
  maker:
    publish: {topic: firmware/image, size: 512KiB}
  # Each of these clients gets its own messages back.
  bystanders:
    count: 10
    subscribe: bystanders/%i
    publish: {topic: bystanders/%i}

stages:
  - connect: [devices, maker, bystanders]
  - rate: {bystanders: 100}
    duration: 3s
  # They return after 10 s, while the next stage runs.
  - drop: devices
    percent: 20
    for: 10s
  - broadcast: maker
    duration: 20s

thresholds:
  - bystanders.latency.p99 < 100ms
