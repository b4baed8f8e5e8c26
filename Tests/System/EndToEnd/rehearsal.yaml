# A bad day of a fleet. rehearsal.py starts the cluster, sets the variables, and serves $CAUSE.
name: rehearsal
pidFile: ${FOLDER}/pids
drain: 60s
# rehearsal.py expires them, which is faster.
keepSessions: true
groups:
  devices: &device
    count: ${DEVICES}
    credentials: ${FOLDER}/device.csv
    clientID: device-%i
    transport: tls
    tls: {authorities: "${FOLDER}/server.crt", group: X25519}
    session: persistent
    birth: {topic: status/%c, payload: online, retain: true}
    will: {topic: status/%c, payload: offline, retain: true}
    subscribe: [firmware/image, commands/%c]
    read: {bytes: 32KiB}
    publish: {topic: data/%c, payload: '{"value": %rand_100, "stamp": "%stamp"}'}
  # They fail for good, and must be reported as offline.
  casualties:
    <<: *device
    count: 20
    keepAlive: 30s
    credentials: ${FOLDER}/casualty.csv
    clientID: casualty-%i
  sleepers:
    <<: &service {user: fleet/service, password: "${SERVICE_SECRET}"}
    count: ${SLEEPERS}
    session: persistent
    subscribe: [firmware/image, commands/%c]
  backend:
    <<: *service
    count: 4
    version: 5
    session: persistent
    subscribe: $share/backend/data/#
  keyed:
    <<: *service
    count: 2
    session: persistent
    subscribe: $share/keyed/data/#
    ordered: true
  archive:
    <<: *service
    session: persistent
    subscribe: data/#
  historians:
    <<: *service
    count: 2
    session: persistent
    subscribe: $stream/history/data/#
  dashboards:
    <<: *service
    count: 3
    transport: ws
    subscribe: data/#
    read: {bytes: 4MiB}
  maker:
    <<: *service
    session: persistent
    publish: {topic: firmware/image, size: "${IMAGE}", qos: 2}
  # Another tenant while the fleet is noisy, and then while machines fail. rehearsal.py judges their latency.
  quiet: &quiet
    count: 10
    user: quiet/service
    password: ${QUIET_SECRET}
    tenant: quiet
    session: persistent
    subscribe: echo/%i
    publish: {topic: echo/%i}
  survivors:
    <<: *quiet
    first: 11

stages:
  # First, as many devices as the machine carries disturb a healthy cluster.
  - connect: [backend, keyed, archive, historians, dashboards, maker, quiet, survivors]
  - {connect: devices, percent: "${CARRIED_PERCENT}"}
  - {name: noise, run: $CAUSE/begin_noise, rate: {quiet: 50, devices: "${NOISE_RATE}"}}
  - {name: stalled consumers, stall: [dashboards, historians, keyed], percent: 50, for: "${LENGTH}"}
  - {name: rollout and slow sink, broadcast: maker, run: $CAUSE/slow_sink, duration: "${STEP}"}
  - {name: storm, reconnect: devices, duration: "${LENGTH}"}
  - {connect: devices, percent: "${CARRIED_PERCENT}"}
  - {name: end of noise, run: $CAUSE/end_noise, rate: {quiet: 0, devices: 0}}
  # Then the whole fleet meets failing machines.
  - register: sleepers
  - connect: [casualties, devices]
  - {name: faults, run: $CAUSE/begin_faults}
  - rate: {survivors: 20}
    ramp: {devices: "${RATE}"}
    duration: ${STEP}
  # Each event outlasts its stage, and so overlaps the next ones.
  - shuffle:
      - {name: firmware rollout, broadcast: maker, duration: "${STEP}"}
      - {name: reconnect storm, reconnect: devices, drop: casualties, duration: "${STEP}"}
      - {name: backend deployment, drop: [backend, keyed], percent: 50, for: "${LENGTH}", duration: "${STEP}"}
      - {name: stalled dashboards, stall: [dashboards, historians], for: "${LENGTH}", duration: "${STEP}"}
      - {name: slow sink, run: $CAUSE/slow_sink, duration: "${STEP}"}
      - {name: slow disk, run: $CAUSE/slow_disk, duration: "${STEP}"}
      - {name: clock step, run: $CAUSE/clock_step, duration: "${STEP}"}
      - {name: short outage, run: $CAUSE/short_outage, duration: "${STEP}"}
      - {name: killed node, run: $CAUSE/killed_node, duration: "${STEP}"}
      - {name: rolling restart, run: $CAUSE/rolling_restart, duration: "${STEP}"}
  - {name: recovery, run: $CAUSE/recovery}
  - connect: devices
  # Some sleepers wake up, and must find the image.
  - {connect: sleepers, percent: 0.1}
  - {name: presence, run: $CAUSE/check_presence}

thresholds:
  - devices.received == ${IMAGES}
  # They can fail while an outage delays their only message. The books account for it.
  - casualties.received >= 0
