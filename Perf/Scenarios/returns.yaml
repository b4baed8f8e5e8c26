# A fleet connects for the first time, disconnects, and returns to its sessions:
#
#   apus-perf run returns.yaml -S --cacertfile ca.pem --tls-resume --pid PID --json runs.jsonl
#
# Divide the `broker_cpu_seconds` of the stages `connect` or `return` by their connects. Each is
# followed by a pause with the same name, which includes the broker's later writes.
name: returns
groups:
  # These clients pay for what a broker does only once.
  first:
    count: 50
    session: persistent
    subscribe: cmd/first%i/set
  devices:
    count: ${DEVICES:-1000}
    session: persistent
    will: {topic: status/dev%i, payload: offline}
    subscribe: cmd/dev%i/set

stages:
  - {name: warm-up, connect: first}
  - {name: warm-up, duration: 200ms}
  - {name: connect, connect: devices}
  - {name: connect, duration: 200ms}
  - {name: away, disconnect: devices, duration: 500ms}
  - {name: return, connect: devices}
  - {name: return, duration: 200ms}

thresholds:
  - disconnects == 0
