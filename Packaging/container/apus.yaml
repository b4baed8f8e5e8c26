# Defaults of the container image. APUS_ environment variables override them.
#
# Clients outside the container are refused until you configure authentication.
listeners:
  tcp: ":1883"
  ws: ":8083"
  # Health checks. The API and the metrics need an API key here.
  http: ":8091"
  # For the health check and `apus ctl` inside the container.
  local: {kind: http, address: "127.0.0.1:8092"}
# Containers usually share their CPUs.
pinLoops: false
