# Configuration of the Apus MQTT broker. As installed, only this machine can connect.
#
#   Check this file:  sudo -u apus apus check --config /etc/apus/apus.yaml
#   Apply it:         sudo systemctl reload apus    (listeners and cluster need a restart)
#   All options:      /usr/share/doc/apus/Docs/Reference/CONFIGURATION.md
#
# The user apus must be able to read every file that is named here.

# For another directory, also add it to ReadWritePaths with `systemctl edit apus`.
dataDirectory: /var/lib/apus

listeners:
  # MQTT. ":1883" listens on all addresses; enable authentication below first.
  tcp: 127.0.0.1:1883
  # MQTT over WebSocket.
  ws: 127.0.0.1:8083
  # Health checks, metrics and the HTTP API.
  http: 127.0.0.1:8091
  # MQTT over TLS.
  #tls:
  #  address: ":8883"
  #  certificates: [/etc/apus/server.crt]
  #  keys: [/etc/apus/server.key]
  # Traffic between the nodes of a cluster.
  #links: ":7947"
  #gossip: ":7946"

# Require passwords. Add a user with: sudo apus passwd /etc/apus/passwords NAME
#authentication:
#  order: [password]
#  passwordFile: /etc/apus/passwords

# Limit the topics that each user may use. Without rules, all topics are allowed.
#authorisation:
#  file: /etc/apus/rules

# Keys for the HTTP API, which would otherwise trust every user and proxy on this machine.
# The first key is in /etc/apus/admin.key, where `sudo apus ctl` finds it.
# Add a key with: sudo apus apikey /etc/apus/api-keys NAME
admin:
  apiKeyFile: /etc/apus/api-keys

# Form a cluster. The initial members need the same list, the same key file and an empty data
# directory. /usr/share/doc/apus/Docs/Run/CLUSTER.md has the steps.
#cluster:
#  nodes: [10.0.0.1:7947, 10.0.0.2:7947, 10.0.0.3:7947]
#  keyFile: /etc/apus/cluster.key

log:
  # debug, info, notice, warning or error. Read the log with: journalctl -u apus
  level: info
