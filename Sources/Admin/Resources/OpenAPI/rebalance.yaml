operations:
  GET /api/v1/cluster/rebalance:
    operationId: showRebalance
    tags: [cluster]
    summary: Show the running or last rebalance.
    responses:
      200: Its progress or outcome.
    errors: [504]

  POST /api/v1/cluster/rebalance:
    operationId: startRebalance
    tags: [cluster]
    summary: Move connections from fuller to emptier nodes.
    requestBody:
      required: false
    responses:
      202: The rebalance has started.
    errors: [504, 409]

  DELETE /api/v1/cluster/rebalance:
    operationId: stopRebalance
    tags: [cluster]
    summary: Stop the running rebalance, if there is one.
    responses:
      200: No rebalance is running any more.
    errors: [504]

schemas:
  Rebalance:
    properties:
      state:
        enum: [none, running, completed, stopped, incomplete]
        description: With none, there is no other member.
      phase:
        enum: [measuring, announcing, moving, settling, waiting]
      startedAt:
        minimum: 0
        description: Milliseconds since 1970.
      endedAt:
        minimum: 0
        description: Milliseconds since 1970.
      rate:
        minimum: 1
        maximum: 10000
        description: Disconnects per second in the whole cluster. The default is 500.
      tolerancePercent:
        minimum: 1
        maximum: 100
        description: The accepted distance from the mean. The default is 5.
      delaySeconds:
        minimum: 0
        maximum: 600
        description: How long a node fails /readyz before its first disconnect. The default is 10.
      lossless:
        description: Leave clients connected that could miss a message. The default is true.
      planned:
        minimum: 0
        description: The disconnects of all rounds so far, done or intended.
      disconnected:
        minimum: 0
        description: The disconnects that the nodes were told to make.
      atRisk:
        minimum: 0
        description: The disconnected clients that had no lasting session, and may have missed messages.
      nodes:
        items:
          properties:
            node:
              minimum: 0
              description: The node's ID.
            clientsBefore:
              minimum: 0
              description: At the start.
            clients:
              minimum: 0
              description: Now, or at the end.
            target:
              minimum: 0
              description: The aim of the last round.
            isShedding:
              description: Whether the node fails /readyz for the rebalance.
  RebalanceRequest:
    properties:
      rate:
        minimum: 1
        maximum: 10000
        description: Disconnects per second in the whole cluster. The default is 500.
      tolerancePercent:
        minimum: 1
        maximum: 100
        description: The accepted distance from the mean. The default is 5.
      delaySeconds:
        minimum: 0
        maximum: 600
        description: How long a node fails /readyz before its first disconnect. The default is 10.
      lossless:
        description: Leave clients connected that could miss a message. The default is true.
