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
  # Unlike a shared group, it can check the order.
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
  quiet:
    count: 10
    user: quiet/service
    password: ${QUIET_SECRET}
    tenant: quiet
    session: persistent
    subscribe: echo/%i
    publish: {topic: echo/%i}

stages:
  - register: sleepers
  - connect: [backend, keyed, archive, historians, dashboards, maker, quiet, casualties, devices]
  - rate: {quiet: 20}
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
  # A stalled subscriber may lose messages. rehearsal.py checks that the broker has counted them.
  - dashboards.lost >= 0
  - devices.received == ${DEVICES}
  - quiet.latency.p50 < ${QUIET_MEDIAN}
