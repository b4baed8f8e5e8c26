operations:
  GET /api/v1/cluster/metrics:
    operationId: clusterMetrics
    tags: [cluster]
    summary: Show the metrics of every node, and their totals.
    description: Counters start at 0 when a node starts, and the totals omit silent nodes. To compute a rate, subtract
      two responses node by node, and skip a node whose epoch has changed.
    responses:
      200: The metrics.

  GET /api/v1/cluster/history:
    operationId: clusterHistory
    tags: [cluster]
    summary: Show the main metrics of the last hour.
    description: Each node keeps its samples in memory, so a node that is down or has restarted leaves partial samples.
    parameters:
      since:
        description: Only samples after this time, in milliseconds since 1970.
        type: integer
        minimum: 0
      node:
        description: Only the node with this ID or name.
    responses:
      200: The result.
    errors: [504]

  GET /api/v1/cluster/resources:
    operationId: clusterResources
    tags: [cluster]
    summary: Show the memory, disk and uptime of each node.
    responses:
      200: The result.
    errors: [504]

  GET /api/v1/cluster/alerts:
    operationId: listAlerts
    tags: [cluster]
    summary: List the conditions that need an operator now.
    description: Each node checks itself every 10 seconds.
    responses:
      200: The result.
    errors: [504]

  GET /api/v1/cluster/log:
    operationId: listLogLines
    tags: [cluster]
    summary: List the last lines of the logs.
    description: Each node keeps up to 1,000 warnings and errors, and as many other lines.
    parameters:
      node:
        description: Only the node with this ID or name.
      level:
        description: The lowest level.
        enum: [debug, info, notice, warning, error]
      search:
        description: Text that the line contains, in any case.
    responses:
      200: The result.
    errors: [504]

  GET /api/v1/cluster/configuration:
    operationId: showConfiguration
    tags: [cluster]
    summary: Show the listeners, certificates, login options and webhooks in force on each node.
    description: Secrets are hidden as in --print-config.
    parameters:
      node:
        description: Only the node with this ID or name.
    responses:
      200: The result.
    errors: [504]

schemas:
  ClusterMetrics:
    properties:
      time:
        description: When the metrics were collected, in milliseconds since 1970.
      latencyBounds:
        description: The upper bounds of the buckets of every histogram, in seconds.
      nodes:
        items:
          properties:
            node:
              description: The node ID.
            epoch:
              description: Changes when the node restarts.
      silent:
        description: The nodes that are down or did not respond in time.
  MetricValues:
    description: The sum over the nodes. Stored data is counted once for each range, not for each replica.
    properties:
      values:
        description: The counters and gauges of /metrics that have no labels, by name without the prefix apus_,
          such as sessions_connected and publishes_received_total.
        additionalProperties:
          type: number
      drops:
        description: Dropped messages since the start, by reason. Reasons that have not occurred are absent.
      latency:
        keys: [puback, connect, delivery, fsync, raftCommit, loopTurn]
  LatencyHistogram:
    properties:
      count:
        description: The number of observations.
      sum:
        description: Their sum in seconds.
      buckets:
        description: The observations in each bucket, not cumulative. There is one for each of latencyBounds, and
          a last one for longer times.
  MetricsSampleHistory:
    name: History
    properties:
      time:
        description: Milliseconds since 1970.
      samples:
        description: Oldest first.
  MetricsSample:
    properties:
      time:
        description: Milliseconds since 1970.
      nodes:
        description: The number of nodes in the sum.
      partial:
        description: Whether a member is missing from the sum.
      gauges:
        description: By metric name.
      rates:
        description: Per second, by metric name.
      drops:
        description: Per second, by reason.
      p50:
        description: Latencies in seconds.
      p99:
        description: Latencies in seconds.
      sinks:
        properties:
          rate:
            description: Messages that sinks delivered, per second.
            required: false
          delivered:
            description: Since the nodes started.
            required: false
          queues:
            description: The persistent sessions that belong to sinks and sources, or hold the dead letters of groups.
            required: false
        required: false
  Configuration:
    # Generated Python clients have a class Configuration of their own.
    name: NodeConfiguration
  ResourcesList:
    name: ResourceList
  Resources:
    properties:
      startedAt:
        description: Milliseconds since 1970.
  AlertList:
    properties:
      items:
        description: Critical alerts first.
  Alert:
    properties:
      name:
        description: As in the Prometheus rules.
      severity:
        enum: [warning, critical]
      since:
        description: Milliseconds since 1970.
      consumer:
        description: What the alert is about, in its tenant.
        properties:
          kind:
            enum: [group, sink, source, reader]
          name:
            description: The name of the declared group, the sink or the source.
          stream:
            description: The stream of the readers, if it is known.
  LogLineList:
    properties:
      items:
        description: Newest first.
  LogLine:
    properties:
      time:
        description: Milliseconds since 1970.
      level:
        enum: [debug, info, notice, warning, error]
  Certificate:
    properties:
      expiresAt:
        description: Milliseconds since 1970.
