# Defaults of the container image. APUS_ environment variables override them.
#
# All MQTT clients are refused until you configure authentication.
listeners:
  tcp: ":1883"
  ws: ":8083"
  # For the health check and `apus ctl` inside the container. ":8091" opens it to others.
  http: 127.0.0.1:8091
# Containers usually share their CPUs.
pinLoops: false
