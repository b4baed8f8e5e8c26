operations:
  GET /api/v1/sinks:
    operationId: listSinks
    tags: [sinks]
    summary: List the sinks of a tenant, or all sinks.
    parameters:
      tenant: tenantOrCluster
    responses:
      200: All of them, by name.

  GET /api/v1/sinks/{name}:
    operationId: showSink
    tags: [sinks]
    summary: Show the status of a sink.
    parameters:
      name: connectorName
      tenant: tenantOrCluster
    responses:
      200: The status.
    errors: [404]

  PUT /api/v1/sinks/{name}:
    operationId: putSink
    tags: [sinks]
    summary: Create or replace a sink. Returns when the change is in force, even if the other system is down.
    parameters:
      name: connectorName
      pause:
        description: Store it as paused. Otherwise a replaced one keeps its state.
        type: boolean
    headers: [ifMatch, ifNoneMatch]
    responses:
      200: Replaced.
      201: Created.
    errors: [404, 409, 412, 422, 429, 504]

  DELETE /api/v1/sinks/{name}:
    operationId: deleteSink
    tags: [sinks]
    summary: Delete a sink.
    parameters:
      name: connectorName
      purge:
        description: Also if it has queued messages or dead letters.
        type: boolean
    headers: [ifMatch]
    responses:
      204: Deleted.
    errors: [404, 409, 412, 504]

  POST /api/v1/sinks/{name}/pause:
    operationId: pauseSink
    tags: [sinks]
    summary: Stop forwarding messages. They wait until it is resumed.
    parameters:
      name: connectorName
    responses:
      200: The status.
    errors: [404, 409, 504]

  POST /api/v1/sinks/{name}/resume:
    operationId: resumeSink
    tags: [sinks]
    summary: End a pause.
    parameters:
      name: connectorName
    responses:
      200: The status.
    errors: [404, 409, 504]

  GET /api/v1/sinks/{name}/dead-letters:
    operationId: listSinkDeadLetters
    tags: [sinks]
    summary: List the dead letters, oldest first.
    parameters:
      name: connectorName
      tenant: queueTenant
    responses:
      200: One page of results.
    errors: [404]

  DELETE /api/v1/sinks/{name}/dead-letters:
    operationId: purgeSinkDeadLetters
    tags: [sinks]
    summary: Delete all dead letters.
    parameters:
      name: connectorName
      tenant: queueTenant
    responses:
      200: Deleted.
    errors: [404]

  POST /api/v1/sinks/{name}/dead-letters/replay:
    operationId: replayDeadLetters
    tags: [sinks]
    summary: Move dead letters to the end of the queue, for up to 10 seconds.
    parameters:
      name: connectorName
      tenant: queueTenant
      count:
        description: How many of the oldest. The default is all.
        type: integer
        minimum: 1
    responses:
      200: The result.
    errors: [404, 409]

  POST /api/v1/sinks/{name}/skip:
    operationId: skipSinkMessage
    tags: [sinks]
    summary: Make a dead letter of the oldest message of a partition that is paused, retrying or blocked.
    parameters:
      name: connectorName
      tenant: queueTenant
      partition:
        description: Required if a sink of one tenant has several partitions.
        type: integer
        minimum: 0
    responses:
      204: Set aside.
    errors: [404, 409]

  POST /api/v1/sinks/{name}/test:
    operationId: testSink
    tags: [sinks]
    summary: Show what the sink would make of a message. Nothing is sent.
    parameters:
      name: connectorName
      tenant:
        description: The tenant of the message, for a sink for all tenants. Defaults to the tenant named default.
        type: string
    responses:
      200: The result.
    errors: [404, 422]

  GET /api/v1/sources:
    operationId: listSources
    tags: [sinks]
    summary: List the sources of a tenant, or all sources.
    parameters:
      tenant: tenantOrCluster
    responses:
      200: All of them, by name.

  GET /api/v1/sources/{name}:
    operationId: showSource
    tags: [sinks]
    summary: Show the status of a source.
    parameters:
      name: connectorName
      tenant: tenantOrCluster
    responses:
      200: The status.
    errors: [404]

  PUT /api/v1/sources/{name}:
    operationId: putSource
    tags: [sinks]
    summary: Create or replace a source. Returns when the change is in force, even if the other system is down.
    parameters:
      name: connectorName
      pause:
        description: Store it as paused. Otherwise a replaced one keeps its state.
        type: boolean
    headers: [ifMatch, ifNoneMatch]
    responses:
      200: Replaced.
      201: Created.
    errors: [404, 409, 412, 422, 429, 504]

  DELETE /api/v1/sources/{name}:
    operationId: deleteSource
    tags: [sinks]
    summary: Delete a source.
    parameters:
      name: connectorName
      purge:
        description: Also if it has queued messages or dead letters.
        type: boolean
    headers: [ifMatch]
    responses:
      204: Deleted.
    errors: [404, 409, 412, 504]

  POST /api/v1/sources/{name}/pause:
    operationId: pauseSource
    tags: [sinks]
    summary: Stop forwarding messages. They wait until it is resumed.
    parameters:
      name: connectorName
    responses:
      200: The status.
    errors: [404, 409, 504]

  POST /api/v1/sources/{name}/resume:
    operationId: resumeSource
    tags: [sinks]
    summary: End a pause.
    parameters:
      name: connectorName
    responses:
      200: The status.
    errors: [404, 409, 504]

  GET /api/v1/sources/{name}/dead-letters:
    operationId: listSourceDeadLetters
    tags: [sinks]
    summary: List the dead letters, oldest first.
    parameters:
      name: connectorName
      tenant: tenantOrCluster
    responses:
      200: One page of results.
    errors: [404]

  DELETE /api/v1/sources/{name}/dead-letters:
    operationId: purgeSourceDeadLetters
    tags: [sinks]
    summary: Delete all dead letters.
    parameters:
      name: connectorName
      tenant: tenantOrCluster
    responses:
      200: Deleted.
    errors: [404]

  POST /api/v1/sources/{name}/dead-letters/replay:
    operationId: replaySourceDeadLetters
    tags: [sinks]
    summary: Publish dead letters with the current definition, for up to 10 seconds.
    parameters:
      name: connectorName
      tenant: tenantOrCluster
      count:
        description: How many of the oldest. The default is all.
        type: integer
        minimum: 1
    responses:
      200: The result.
    errors: [404, 409]

  GET /api/v1/sinks/{name}/dead-letters/{id}:
    operationId: showSinkDeadLetter
    tags: [sinks]
    summary: Show a whole dead letter.
    parameters:
      name: connectorName
      tenant: queueTenant
      id: letterID
    responses:
      200: The result.
    errors: [404, 409, 504]

  DELETE /api/v1/sinks/{name}/dead-letters/{id}:
    operationId: deleteSinkDeadLetter
    tags: [sinks]
    summary: Delete one dead letter.
    parameters:
      name: connectorName
      tenant: queueTenant
      id: letterID
    responses:
      204: Deleted.
    errors: [404, 409, 504]

  POST /api/v1/sinks/{name}/dead-letters/{id}/replay:
    operationId: replaySinkDeadLetter
    tags: [sinks]
    summary: Replay one dead letter.
    parameters:
      name: connectorName
      tenant: queueTenant
      id: letterID
    responses:
      204: Replayed.
    errors: [404, 409, 504]

  GET /api/v1/sinks/{name}/history:
    operationId: sinkHistory
    tags: [sinks]
    summary: Show the rates and the backlog of the last hour.
    parameters:
      name: connectorName
      tenant: tenantOrCluster
      since:
        description: Only samples after this time, in milliseconds since 1970.
        type: integer
        minimum: 0
    responses:
      200: The result.
    errors: [404, 409, 504]

  GET /api/v1/sources/{name}/dead-letters/{id}:
    operationId: showSourceDeadLetter
    tags: [sinks]
    summary: Show a whole dead letter.
    parameters:
      name: connectorName
      tenant: tenantOrCluster
      id: letterID
    responses:
      200: The result.
    errors: [404, 409, 504]

  DELETE /api/v1/sources/{name}/dead-letters/{id}:
    operationId: deleteSourceDeadLetter
    tags: [sinks]
    summary: Delete one dead letter.
    parameters:
      name: connectorName
      tenant: tenantOrCluster
      id: letterID
    responses:
      204: Deleted.
    errors: [404, 409, 504]

  POST /api/v1/sources/{name}/dead-letters/{id}/replay:
    operationId: replaySourceDeadLetter
    tags: [sinks]
    summary: Replay one dead letter.
    parameters:
      name: connectorName
      tenant: tenantOrCluster
      id: letterID
    responses:
      204: Replayed.
    errors: [404, 409, 504]

  GET /api/v1/sources/{name}/history:
    operationId: sourceHistory
    tags: [sinks]
    summary: Show the rates and the backlog of the last hour.
    parameters:
      name: connectorName
      tenant: tenantOrCluster
      since:
        description: Only samples after this time, in milliseconds since 1970.
        type: integer
        minimum: 0
    responses:
      200: The result.
    errors: [404, 409, 504]

schemas:
  ConnectorStatusList:
    name: ConnectorList
  ConnectorStatus:
    properties:
      tenant:
        description: A sink for all tenants has *.
      kind:
        description: The protocol.
      summary:
        description: The other system.
      deadLetters:
        description: The number that is stored.
      deadLetterBytes:
        description: Their size, if there are any.
      deadLetterTenants:
        description: In a sink for all tenants, up to 100 of those with the most dead letters. Not in a list.
      definition:
        type: object
        description: Only for an administrator of the whole cluster.
      warnings:
        description: About the definition.
  ConnectorPartition:
    properties:
      owner:
        description: The name of the node.
  ConnectorDefinition:
    type: object
    description: It names exactly one other system. Only a sink has the members from http on. Numbers and flags
      may be strings. A list of one string may be that string. Docs/Reference/SINK-FIELDS.md has the details.
    additionalProperties: false
    properties:
      name:
        type: string
        description: The same as in the path.
      tenant:
        type: string
        description: Defaults to the tenant named default. A sink with * serves all tenants.
      topics:
        type: array
        description: Required, unless there are mqtt.mappings.
        items:
          type: string
      where:
        type: string
        description: A condition.
      deadLetters:
        type: object
        additionalProperties: false
        properties:
          queueBytes:
            type: [integer, string]
            description: A size, such as 64MiB.
          whenFull:
            type: string
            enum: [refuse, dropOldest]
            description: The default is refuse.
          blockAfter:
            type: [integer, string]
            description: Refusals in a row that block a sink. 0 means never. The default is 10.
      mqtt:
        $ref: '#/components/schemas/ConnectorMQTT'
      kafka:
        $ref: '#/components/schemas/ConnectorKafka'
      publish:
        type: object
        description: Of a source.
        additionalProperties: false
        properties:
          topic:
            type: string
            description: A template.
          payload:
            type: string
            description: A template.
          retain:
            type: [boolean, string]
      http:
        $ref: '#/components/schemas/ConnectorHTTP'
      postgres:
        $ref: '#/components/schemas/ConnectorPostgres'
      republish:
        type: object
        required: [topic]
        additionalProperties: false
        properties:
          tenant:
            type: string
            description: The stored tenant in which a sink for all tenants publishes. No other sink has it.
          topic:
            type: string
            description: A template.
          payload:
            type: string
            description: A template.
          retain:
            type: [boolean, string]
      custom:
        type: object
        required: [name]
        additionalProperties: false
        properties:
          name:
            type: string
          options:
            type: object
            additionalProperties:
              type: string
      partitions:
        type: [integer, string]
        minimum: 1
        maximum: 64
      queueBytes:
        type: [integer, string]
        description: A size, such as 64MiB.
      whenFull:
        type: string
        enum: [refuse, dropOldest]
        description: The default is refuse.
      batch:
        type: object
        additionalProperties: false
        properties:
          messages:
            type: [integer, string]
          bytes:
            type: [integer, string]
            description: A size, such as 64MiB.
          delay:
            type: [integer, string]
            description: A duration, such as 15s.
      outageMaxAge:
        type: [integer, string]
        description: A duration, such as 15s.
      outageQoS0Only:
        type: [boolean, string]
      retained:
        type: [boolean, string]
        description: Also send the messages that are already retained. If an mqtt sink without from omits it, a new
          sink gets true, and a replaced one keeps its value.
      from:
        type: object
        required: [stream]
        additionalProperties: false
        properties:
          stream:
            type: string
          start:
            type: string
            description: earliest (the default), latest, since=TIME, last=N or after=POSITIONS.
        description: Makes a sink read a stream of its tenant.
  DeadLetter:
    properties:
      publishedAt:
        description: Milliseconds since 1970.
      payload:
        description: If it is UTF-8. A list has its first 4,096 bytes.
      payloadBase64:
        description: Otherwise.
      retain:
        description: Not in a list.
      userProperties:
        description: Not in a list.
      keyBase64:
        description: The key of a Kafka record. Not in a list.
  DeadLetterReplay:
    properties:
      remaining:
        description: Pass this as count to go on.
      kept:
        description: Received messages that still cannot be published, and those that a sink's where now excludes.
  SinkSample:
    properties:
      qos:
        minimum: 0
        maximum: 2
      definition:
        description: The JSON text of a definition to try instead of the stored one.
  SinkPreview:
    properties:
      reason:
        description: Why the message does not match.
      error:
        description: Why it would become a dead letter.
      output:
        type: object
        description: What would be sent.
  ConnectorSampleHistory:
    name: ConnectorHistory
    properties:
      time:
        description: Milliseconds since 1970.
      samples:
        description: Oldest first.
  ConnectorSample:
    properties:
      time:
        description: Milliseconds since 1970.
      rates:
        type: object
        description: Messages per second.
        additionalProperties: false
        properties:
          delivered:
            type: number
          retried:
            type: number
          deadLettered:
            type: number
      gauges:
        type: object
        additionalProperties: false
        properties:
          backlog:
            type: integer
  ConnectorProgress:
    properties:
      state:
        enum: [running, paused, starting, retrying, blocked, unknown, deleting]
      backlog:
        description: Messages that the destination has not confirmed, including those that are unread in its stream.
          It may be too low while the state is unknown.
      oldestAgeSeconds:
        description: 0 without a backlog.
      delivered:
        description: Like the other counts, by the current owner since its process started.
      dropped:
        description: Expired, in a loop, or QoS 0 for which a source had no room.
      filtered:
        description: Not selected by where.
      lastError:
        description: It stays after a recovery.
      lastErrorAt:
        description: Milliseconds since 1970.
      lastConfirmedAt:
        description: Milliseconds since 1970.

components:
  parameters:
    connectorName:
      name: name
      in: path
      required: true
      description: The name of the sink or source.
      schema:
        type: string
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
    queueTenant:
      name: tenant
      in: query
      description: Whose messages. A sink for all tenants requires it.
      schema:
        type: string
    letterID:
      name: id
      in: path
      required: true
      description: The ID of a dead letter.
      schema:
        type: string
  schemas:
    ConnectorTLS:
      anyOf:
        - type: [boolean, string]
          description: Whether to use TLS with the system's CAs.
        - type: object
          additionalProperties: false
          properties:
            authoritiesFile:
              type: string
              description: A file in sinks.secretsDirectory.
            certificateFile:
              type: string
              description: A file in sinks.secretsDirectory.
            keyFile:
              type: string
              description: A file in sinks.secretsDirectory.
            serverName:
              type: string
            alpn:
              type: string
    ConnectorHTTP:
      type: object
      required: [url]
      additionalProperties: false
      properties:
        url:
          type: string
          description: Its path and query are a template.
        method:
          type: string
          enum: [POST, PUT, PATCH]
        format:
          type: string
          enum: [json, lines, single]
        body:
          type: string
          description: A template.
        forEach:
          type: string
          description: An array in the message. Each element becomes one row.
        syntax:
          type: string
          enum: [text, json, lineProtocol, prometheus, csv, tsv, xml, form]
          description: How the values in `body` are escaped. By default, the body, its content type and the URL
            decide.
        headers:
          type: object
          additionalProperties:
            type: string
        tokenFile:
          type: string
          description: A file in sinks.secretsDirectory.
        basicAuthFile:
          type: string
          description: A file in sinks.secretsDirectory.
        headersFile:
          type: string
          description: A file in sinks.secretsDirectory.
        secretFile:
          type: string
          description: A file in sinks.secretsDirectory.
        proxy:
          type: string
          description: HOST:PORT
        tls:
          $ref: '#/components/schemas/ConnectorTLS'
        timeout:
          type: [integer, string]
          description: A duration, such as 15s.
    ConnectorMQTT:
      type: object
      description: Only a sink has the members from inbound on.
      required: [address]
      additionalProperties: false
      properties:
        address:
          type: string
          description: HOST:PORT
        version:
          type: [integer, string]
          description: 5 or 3.1.1.
        user:
          type: string
        passwordFile:
          type: string
          description: A file in sinks.secretsDirectory.
        clientID:
          type: string
        keepAlive:
          type: [integer, string]
          description: A duration, such as 15s.
        bridgeFlag:
          type: [boolean, string]
        cleanSession:
          type: [boolean, string]
        stateTopic:
          type: string
        remoteStateTopic:
          type: string
        localPrefix:
          type: string
        remotePrefix:
          type: string
        mappings:
          type: array
          items:
            type: object
            required: [topic]
            additionalProperties: false
            properties:
              topic:
                type: string
                description: A filter without the prefixes.
              direction:
                type: string
                enum: [out, in, both]
                description: The default is out.
              qos:
                type: [integer, string]
                minimum: 0
                maximum: 1
              localPrefix:
                type: string
              remotePrefix:
                type: string
        tls:
          $ref: '#/components/schemas/ConnectorTLS'
        timeout:
          type: [integer, string]
          description: A duration, such as 15s.
        inbound:
          type: object
          required: [topics]
          additionalProperties: false
          properties:
            topics:
              type: array
              items:
                type: string
            localPrefix:
              type: string
            remotePrefix:
              type: string
        topic:
          type: string
          description: A template.
        payload:
          type: string
          description: A template.
        retain:
          type: [boolean, string]
        receiveMaximum:
          type: [integer, string]
        maximumPacketSize:
          type: [integer, string]
          description: A size, such as 64MiB.
        maximumQoS:
          type: [integer, string]
        messagesPerSecond:
          type: [integer, string]
        resendRetained:
          type: [boolean, string]
    ConnectorKafka:
      type: object
      required: [servers]
      additionalProperties: false
      properties:
        servers:
          type: array
          items:
            type: string
        sasl:
          type: object
          additionalProperties: false
          properties:
            mechanism:
              type: string
              enum: [PLAIN, SCRAM-SHA-256, SCRAM-SHA-512]
            user:
              type: string
            passwordFile:
              type: string
              description: A file in sinks.secretsDirectory.
        tls:
          $ref: '#/components/schemas/ConnectorTLS'
        timeout:
          type: [integer, string]
          description: A duration, such as 15s.
        topic:
          type: string
          description: A template.
        key:
          type: string
          description: A template.
        value:
          type: string
          description: A template.
        compression:
          type: string
          enum: [none, gzip, snappy, lz4, zstd]
        maximumRecordSize:
          type: [integer, string]
          description: A size, such as 64MiB.
        group:
          type: string
          description: Of a source.
        start:
          type: string
          description: Of a source.
          enum: [earliest, latest]
    ConnectorPostgres:
      type: object
      required: [address, database, user]
      additionalProperties: false
      properties:
        address:
          description: HOST:PORT of each server. The list needs cluster version 5. The sink uses one that
            accepts writes.
          type: array
          minItems: 1
          items:
            type: string
        database:
          type: string
        user:
          type: string
        passwordFile:
          type: string
          description: A file in sinks.secretsDirectory.
        statement:
          type: string
          description: A template.
        table:
          type: string
        columns:
          type: object
          additionalProperties:
            type: string
        forEach:
          type: string
          description: An array in the message. Each element becomes one row.
        progressTable:
          type: string
        tls:
          $ref: '#/components/schemas/ConnectorTLS'
        timeout:
          type: [integer, string]
          description: A duration, such as 15s.
