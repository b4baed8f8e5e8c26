# Restarts the broker under devices that have TLS and passwords of their own:
#
#   apus ctl users generate device- --count 1000 > /tmp/devices.csv
#   CREDENTIALS=/tmp/devices.csv RESTART='systemctl restart apus' \
#       apus-perf run restart.yaml -h broker.example.org --cacertfile ca.pem
name: restart
groups:
  devices:
    count: ${DEVICES:-1000}
    transport: tls
    tls: {group: X25519}
    # One row for each client. %u is its user name.
    credentials: ${CREDENTIALS}
    clientID: "%u"
    session: persistent
    birth: {topic: status/%u, payload: online, retain: true}
    will: {topic: status/%u, payload: offline, retain: true}
    subscribe: echo/%u
    publish: {topic: echo/%u}

stages:
  - connect: devices
  - rate: {devices: 500}
    duration: 10s
  # The clients reconnect by themselves, and send again what was not acknowledged.
  - name: restart
    run: eval "${RESTART:?}"
  - duration: 30s

thresholds:
  - latency.max < 30s
