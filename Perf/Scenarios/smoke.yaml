# A quick check of any broker that allows anonymous clients:
#
#   apus-perf run smoke.yaml -p 1883
#
# The run fails if an acknowledged message is lost, out of order or damaged.
name: smoke
groups:
  devices:
    count: 50
    session: persistent
    subscribe: smoke/commands
    # %i is the number of the client. %stamp lets the subscribers check the message.
    publish:
      topic: smoke/data/%i
      payload: '{"temperature": %rand_40, "stamp": "%stamp"}'
  backend:
    session: persistent
    subscribe: smoke/data/+
    publish: {topic: smoke/commands, size: 32KiB}

stages:
  - connect: [backend, devices]
  # A rate is in messages per second of the whole group.
  - ramp: {devices: 200}
    duration: 2s
  # The broker must queue the messages while the backend is away.
  - disconnect: backend
    for: 1s
    duration: 2s
  - reconnect: devices
  - broadcast: backend
    duration: 2s

thresholds:
  - backend.received > 0
  - devices.received == 50
