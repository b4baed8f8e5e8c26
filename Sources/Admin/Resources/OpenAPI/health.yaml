operations:
  GET /healthz:
    operationId: live
    tags: [health]
    summary: Liveness check.
    security:
      - {}
    responses:
      200: The process is running.

  GET /readyz:
    operationId: ready
    tags: [health]
    summary: 'Readiness check: whether clients should be routed to this node.'
    security:
      - {}
    responses:
      200: The node is ready.
      503: The node is not ready. The body lists the reasons.

  GET /metrics:
    operationId: metrics
    tags: [health]
    summary: Get counters and gauges in the Prometheus text format.
    responses:
      200:
        description: Metrics.
        contentType: text/plain; version=0.0.4; charset=utf-8
        schema:
          type: string

  GET /api/v1/openapi.json:
    operationId: openapi
    tags: [health]
    summary: Get this OpenAPI document.
    responses:
      200:
        description: The OpenAPI 3.1 document.
        schema:
          type: object
          required: [openapi, paths]

schemas:
  Live:
    properties:
      status:
        enum: [ok]
  Readiness:
    properties:
      status:
        enum: [ready, notReady]
      reasons:
        items:
          properties:
            code:
              enum: [starting, draining, drained, rebalancing, overloaded, rangeWithoutLeader, partitioned, catchingUp,
                diskHung, diskFull, incomplete]
      toleratedFailures:
        description: How many more nodes, whichever they are, can fail while every range keeps a majority. Nodes
          that are catching up, excluded or stopping do not count. 0 with one or two nodes, with a full disk, or
          if a range currently has no majority.
