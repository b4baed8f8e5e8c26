# Configuration of the Apus MQTT broker. As installed, only this machine can connect.
#
#   Check this file:  sudo -u apus apus check --config /etc/apus/apus.yaml
#   Apply it:         sudo systemctl reload apus    (listeners and cluster need a restart)
#   All options:      man apus.yaml
#   The manual:       /usr/share/doc/apus/Docs/README.md
#   Web console:      http://127.0.0.1:8091/        (the key is in /etc/apus/admin.key)
#
# The user apus must be able to read every file that is named here.

# For another directory, also add it to ReadWritePaths with `systemctl edit apus`.
dataDirectory: /var/lib/apus

listeners:
  # MQTT. ":1883" listens on all addresses; enable authentication below first.
  tcp: 127.0.0.1:1883
  # MQTT over WebSocket.
  ws: 127.0.0.1:8083
  # The web console, `apus ctl`, the HTTP API, health checks and metrics.
  http: 127.0.0.1:8091
  # MQTT over TLS. The certificate must name the host or IP address that clients connect to.
  #tls:
  #  address: ":8883"
  #  certificates: [/etc/apus/server.crt]
  #  keys: [/etc/apus/server.key]
  # Traffic between the nodes of a cluster.
  #links: ":7947"
  #gossip: ":7946"

# Require passwords. Add a user with: sudo apus ctl users set NAME
# The file is for users that you bring from another broker, and may stay empty.
#authentication:
#  order: [store, password]
#  passwordFile: /etc/apus/passwords

# Without access rules, every user may use all topics of its tenant.
# Write rules in the web console, or store a file with: sudo apus ctl rules import FILE

# Keys for the HTTP API. Without keys and logins, it trusts every user and proxy on this machine.
# The first key is in /etc/apus/admin.key, where `sudo apus ctl` finds it.
# Add a key with: sudo apus ctl keys create NAME --role viewer
admin:
  apiKeyFile: /etc/apus/api-keys

# Grow into a cluster. Every node needs the listeners links and gossip, and the same key file. The
# first node keeps its data and has no `join`; the others join it with empty data directories.
# See "From one node to three" in /usr/share/doc/apus/Docs/Run/CLUSTER.md.
#cluster:
#  join: [10.0.0.1:7947]
#  keyFile: /etc/apus/cluster.key

log:
  # debug, info, notice, warning or error. Read the log with: journalctl -u apus
  level: info
