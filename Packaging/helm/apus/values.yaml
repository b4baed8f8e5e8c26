# Docs/Run/CONTAINERS.md describes installing, scaling and replacing a volume.

# 3 or more nodes form a cluster. 1 is a single node for trials, which cannot be scaled up.
# Before you lower the number, let the last pods leave the cluster.
replicaCount: 3
# The role of those nodes: `full` also serves clients, and `store` leaves them to the front nodes.
role: full

# A Deployment of nodes that serve clients and have no volume. Add and remove them at any time.
front:
  enabled: false
  # Ignored with autoscaling.
  replicaCount: 2
  # If these are empty, the values of the same names below apply.
  resources: {}
  nodeSelector: {}
  tolerations: []
  autoscaling:
    enabled: false
    minReplicas: 2
    maxReplicas: 12
    # The targets, in percent of the pod's requests. 0 turns one off.
    cpuPercent: 70
    memoryPercent: 60
    # Needs an adapter that offers the metric apus_connections to Kubernetes.
    connectionsPerPod: 0
    # The clients of a removed pod must reconnect, so pods are removed slowly.
    behavior:
      scaleDown:
        stabilizationWindowSeconds: 600
        policies: [{type: Pods, value: 1, periodSeconds: 120}]

image:
  # Build the image from Packaging/container/Dockerfile and push it to your registry.
  repository: apus
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Any option of Docs/Reference/CONFIGURATION.md. A change restarts the pods one at a time.
# The chart sets dataDirectory, cluster.nodes, cluster.join, the key files and the listeners
# tcp, ws, http, kubelet, links and gossip. Add options to a listener as a map, for example
#   listeners: {tcp: {proxyProtocol: true, trustedNetworks: [10.0.0.0/8]}}
config:
  # `auto` would start one loop for each CPU of the machine, unless the pod has a CPU limit.
  loops: 2
  pinLoops: false

# Names of existing Secrets. A node reads them at its start and on SIGHUP, and `tls` when it changes.
secrets:
  # Entry `cluster.key`, at least 32 random bytes. If empty, the chart generates a key once and
  # keeps it. Set it if you deploy with `helm template` or Argo CD, which would generate a new key
  # every time.
  clusterKey: ""
  # Entry `cluster.key`: a second key that the nodes only accept, while you replace the first.
  acceptedClusterKey: ""
  # Entry `passwords`, written by `apus passwd`. Its users and the stored users can log in.
  passwords: ""
  # Entry `api-keys`, written by `apus apikey`, and optionally `admin.key`, the key that `apus ctl`
  # uses inside the pods. If empty, the chart generates an administrator's key in the same way.
  apiKeys: ""
  # Entries `tls.crt` and `tls.key`. Enables MQTT over TLS on port 8883.
  tls: ""
  # Any entries. They are the files that sinks and sources name, such as `passwordFile`.
  sinks: ""
  # Entry `metrics.key`, an API key with the role `metrics`. Only podMonitor uses it.
  metricsKey: ""

# The content of the access rule file (authorisation.file). Without it, all topics are allowed.
rules: ""

# The Service for MQTT clients. The HTTP API has its own Service, which is never public.
service:
  type: ClusterIP
  annotations: {}
  # For the types LoadBalancer and NodePort. Local keeps the clients' addresses.
  externalTrafficPolicy: Local
  # Set to false to offer only TLS.
  plaintext: true
  # Ports for the listeners that you add. For example, [{name: wss, port: 443, targetPort: 8084}] with
  #   config.listeners.wss: {address: ":8084", certificates: [/etc/apus/tls.crt], keys: [/etc/apus/tls.key]}
  extraPorts: []

# Lets the Prometheus Operator scrape every pod. It needs secrets.metricsKey.
podMonitor:
  enabled: false
  interval: 15s
  # The labels by which your Prometheus selects its PodMonitors.
  labels: {}

persistence:
  size: 10Gi
  # Empty selects the default storage class.
  storageClass: ""

# A node refuses new work before it reaches the memory limit.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

# `preferred` lets several pods share a machine if there are too few machines; `required` does not.
antiAffinity: preferred

zones:
  # The node label over whose values the pods are spread. Empty disables spreading. If Kubernetes
  # copies this label to the pods, Apus also uses it as cluster.zone.
  topologyKey: topology.kubernetes.io/zone
  whenUnsatisfiable: ScheduleAnyway

disruptionBudget:
  enabled: true
  maxUnavailable: 1

# How long a terminating pod keeps serving, so that Services and load balancers can remove it.
preStopSeconds: 5
# More than preStopSeconds plus shutdown.drainTimeout (30 s) plus 10 s.
terminationGracePeriodSeconds: 60
# How long a restarted pod must be ready before a rolling update continues.
minReadySeconds: 15
# With RollingUpdate, `helm upgrade` refuses to stop a pod while another is not ready. With OnDelete,
# a pod is updated only when you evict or delete it. Use that with `helm template` or Argo CD, which
# cannot see the pods.
updateStrategy: RollingUpdate

# The port of the HTTP listener for the kubelet's probes.
probePort: 18091

# Replaces the name that is derived from the release's. Never change it after the installation.
fullnameOverride: ""
clusterDomain: cluster.local

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null, so that it can assign them.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
