operations:
  POST /api/v1/publish/batch:
    operationId: publishBatch
    tags: [messages]
    summary: Publish up to 1,000 messages.
    description: The messages are published in order; with an idempotency key, only those on the same topic are.
      A malformed message fails the whole request, and nothing is published. Otherwise each message succeeds or
      fails by itself.
    headers: [idempotencyKey]
    responses:
      200: The result of each message, in order. Some may have failed.
    errors: [422, 504]

  PUT /api/v1/messages/{idempotencyKey}:
    operationId: publishOnce
    tags: [messages]
    summary: Publish a message once, however often the request is repeated.
    description: The cluster remembers the key for 10 minutes. A repeated request may go to any node. The same key
      with a different message gets status 422.
    parameters:
      idempotencyKey:
        description: Chosen by the caller, and unique within the tenant, such as a UUID.
        minLength: 1
        maxLength: 128
        pattern: ^[ -~]+$
    responses:
      200: The message was published by this request or by an earlier one with the same key.
    errors: [404, 422, 429, 504]

  POST /api/v1/disconnect:
    operationId: disconnectClients
    tags: [sessions]
    summary: Disconnect many clients. Persistent sessions are kept.
    description: 'Select the clients in exactly one way: with clientIDs, with any of prefix, user, address and node,
      or with all. If isComplete is false, repeat the request with the cursor.'
    responses:
      200: The number of connections that were closed.
    errors: [504]

  POST /api/v1/expire/sessions:
    operationId: expireSessions
    tags: [sessions]
    summary: Delete a tenant's persistent sessions that have been offline for some time.
    description: Their queued messages are dropped. If isComplete is false, repeat the request with the cursor.
    responses:
      200: The number of sessions that were deleted.
    errors: [504]

  POST /api/v1/expire/queued:
    operationId: expireQueued
    tags: [messages]
    summary: Withdraw the messages of a topic filter from the queues of a tenant's persistent sessions.
    description: Messages that a client may have been sent stay, and so do those of groups, sinks and streams. If
      isComplete is false, repeat the request with the cursor.
    responses:
      200: What this request has withdrawn, or with dryRun has found.
    errors: [404, 504]

  POST /api/v1/expire/retained:
    operationId: expireRetained
    tags: [messages]
    summary: Delete a tenant's retained messages that have reached some age.
    description: If isComplete is false, repeat the request with the cursor.
    responses:
      200: The number of retained messages that were deleted.
    errors: [422, 504]

schemas:
  Batch:
    properties:
      messages:
        minItems: 1
        maxItems: 1000
      idempotencyKey:
        minLength: 1
        maxLength: 128
        pattern: ^[ -~]+$
        description: Makes it safe to repeat the same batch for 10 minutes. Each message is identified by this key
          and its position.
  BatchResult:
    properties:
      failed:
        minimum: 0
        description: The number of results that have an error instead of an outcome.
  PublishResult:
    properties:
      outcome:
        enum: [delivered, noMatchingSubscribers, dropped, accepted, duplicate]
  KeyedOutcome:
    properties:
      outcome:
        enum: [delivered, noMatchingSubscribers, dropped, accepted, duplicate]
        description: The outcome is accepted if it was not recorded, as in a cluster below version 10.
  Disconnect:
    properties:
      tenant:
        description: Defaults to the tenant of the API key, or else to the tenant named default.
      clientIDs:
        maxItems: 1000
      prefix:
        minLength: 1
        description: A prefix of the client ID.
      user:
        minLength: 1
      address:
        description: An IP address or a network, such as 10.1.0.0/16.
      node:
        type: [integer, string]
        minimum: 0
        description: A node ID or name.
      all:
        description: Selects all clients of the tenant.
      serverReference:
        description: Tells MQTT 5 clients to use this server instead.
      permanent:
        description: 'With serverReference: sends Server moved instead of Use another server. The default is false.'
      cursor:
        description: The cursor of the previous response, to continue the same request.
  BulkProgress:
    properties:
      count:
        minimum: 0
        description: Counts only this request.
  SessionExpiry:
    properties:
      tenant:
        description: Defaults to the tenant of the API key, or else to the tenant named default.
      idleSeconds:
        minimum: 0
        maximum: 4294967295
        description: The minimum time since the client disconnected. 0 selects all offline sessions.
      cursor:
        description: The cursor of the previous response, to continue the same request.
  QueuedExpiry:
    properties:
      tenant:
        description: Defaults to the tenant of the API key, or else to the tenant named default.
      filter:
        description: A topic filter.
        minLength: 1
      client:
        description: Only the queue of this client ID.
        minLength: 1
      before:
        type: [integer, string]
        description: Later messages stay. An age such as 15m, a date, or milliseconds since 1970. The default is the
          time of the first request.
      dryRun:
        description: Count the messages, and withdraw none. The default is false.
      cursor:
        description: The cursor of the previous response, to continue the same request.
  QueuedPurge:
    description: The numbers count only this request.
    properties:
      inFlight:
        description: The selected messages that stay, because their client may have been sent them.
      percent:
        description: The part of all queues that has been searched.
      retainedTopics:
        description: In the last response, up to ten topics of the filter that have a retained message.
  RetainedExpiry:
    properties:
      tenant:
        description: Defaults to the tenant of the API key, or else to the tenant named default.
      ageSeconds:
        minimum: 0
        maximum: 4294967295
        description: The minimum time since the message was retained. 0 selects all that match the filter.
      filter:
        description: 'A topic filter. Defaults to #.'
        minLength: 1
      cursor:
        description: The cursor of the previous response, to continue the same request.
