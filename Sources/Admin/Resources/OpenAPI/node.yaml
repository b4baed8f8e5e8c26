operations:
  GET /api/v1/whoami:
    operationId: whoami
    tags: [node]
    summary: Show the name, role and tenant of the key that sent the request.
    responses:
      200: The caller.

  POST /api/v1/reload:
    operationId: reload
    tags: [node]
    summary: Reload the configuration and its files on the node that receives the request.
    description: The same as SIGHUP. The response is sent when the reload has finished. If a part fails, the other
      parts still take effect.
    responses:
      200: Everything was reloaded.
    errors: [422, 504]

  GET /api/v1/log-level:
    operationId: showLogLevel
    tags: [node]
    summary: Show the log levels of the node that receives the request.
    responses:
      200: The levels.

  PUT /api/v1/log-level:
    operationId: setLogLevel
    tags: [node]
    summary: Change the log levels of the node that receives the request.
    description: A level that is not given stays as it is. The levels last until the next reload or restart.
    responses:
      200: The new levels.

schemas:
  Caller:
    properties:
      name:
        description: The name of the key. Absent if the request needed no key.
      source:
        enum: [file, store, local]
      tenant:
        description: The tenant that the key is limited to. Absent for a key of the whole cluster.
      tenantFromUsername:
        description: This node's tenancy.fromUsername.
        required: false
      expiresAt:
        minimum: 0
        description: When the key expires, in milliseconds since 1970.
  Reload:
    properties:
      reloaded:
        description: The parts that were reloaded.
      warnings:
        description: Names the changed options that need a restart.
  LogLevels:
    properties:
      level:
        enum: [debug, info, notice, warning, error]
        description: The lowest severity that is logged (log.level).
      events:
        enum: [debug, info, notice, warning, error]
        description: The lowest severity of events that are logged (log.events). Events must also pass level.
  LogLevelChange:
    properties:
      level:
        enum: [debug, info, notice, warning, error]
        description: The lowest severity that is logged (log.level).
      events:
        enum: [debug, info, notice, warning, error]
        description: The lowest severity of events that are logged (log.events). Events must also pass level.
