operations:
  GET /api/v1/why:
    operationId: why
    tags: [troubleshooting]
    summary: Explain whether a client can connect or would receive a message now, and what was dropped recently.
    description: Nothing is published or changed. A client without a session is an answer, not an error.
    parameters:
      client:
        description: The client ID of the receiver. Either this or sink is required.
        minLength: 1
      sink:
        description: The name of a sink as the receiver.
        minLength: 1
      topic:
        description: The topic of the message, without wildcards. Without it, only the client's connection is examined.
        minLength: 1
      qos:
        description: The QoS with which the message is published. The default is 1.
        type: integer
        minimum: 0
        maximum: 2
      size:
        description: The size of the payload in bytes. The default is 0.
        type: integer
        minimum: 0
        maximum: 268435455
      publisher:
        description: The client ID of the publisher, to check its connection and access rules too.
        minLength: 1
      user:
        description: The client's user name, to check its bans.
        minLength: 1
      address:
        description: The client's IP address, to check its bans and TLS failures.
    responses:
      200: The explanation.
    errors: [404, 409, 422, 504]

  POST /api/v1/traces:
    operationId: startTrace
    tags: [troubleshooting]
    summary: Start a trace on all nodes.
    description: At least one of client, topic and address is required, and all that are given apply. The trace
      ends after its duration, or if it is not read for 15 seconds. Payloads need the role operator.
    responses:
      201: The trace is running.
    errors: [422, 429, 504]

  GET /api/v1/traces/{id}:
    operationId: readTrace
    tags: [troubleshooting]
    summary: Take the records that a trace has collected since the last request.
    description: Returns at once. Each record is returned only once. Repeat the request about twice a second until
      finished is true. A trace with payloads needs the role operator.
    responses:
      200: The new records.
    errors: [404, 504]

  DELETE /api/v1/traces/{id}:
    operationId: stopTrace
    tags: [troubleshooting]
    summary: Stop a trace and discard its unread records.
    responses:
      204: The trace has stopped.
    errors: [404, 504]

  GET /api/v1/drops:
    operationId: listDrops
    tags: [troubleshooting]
    summary: List the recent drops by client.
    description: Each event loop keeps a bounded history in memory.
    parameters:
      tenant:
        description: Without it, a key without a tenant gets all tenants.
      client:
        description: The start of the client ID.
    responses:
      200: The result.
    errors: [504]

  GET /api/v1/refusals:
    operationId: listRefusals
    tags: [troubleshooting]
    summary: List the recently refused connections by client.
    description: A tenant's key sees only the logins that evidently belong to its tenant.
    parameters:
      tenant:
        description: Without it, a key without a tenant gets all tenants.
      client:
        description: The start of the client ID.
    responses:
      200: The result.
    errors: [504]

schemas:
  Explanation:
    properties:
      verdict:
        enum: [delivered, queued, possible, notDelivered, connected, notConnected, refused, banned, unknown]
        description: 'delivered: sent now. queued: kept and sent later. possible: it depends on something that is
          decided for each message, such as the member of a shared group, or messages of the topic were dropped
          in the last 10 minutes. The verdicts from connected on are for a query without a topic.'
      summary:
        description: The verdict as a sentence.
      findings:
        description: The facts behind the verdict, in the order in which a message meets them.
      drops:
        description: Recent drops for this client, or of this topic before a receiver was chosen. Newest first.
      qos:
        description: The assumed QoS.
      size:
        description: The assumed size of the payload.
      assumption:
        description: Both as a sentence.
      refusals:
        description: Refused connections with this client ID, newest first. For a key without a tenant, those of
          all tenants.
        required: false
      outdatedNodes:
        required: false
  Finding:
    properties:
      code:
        description: A stable name, such as noSession or noMatchingFilter.
      effect:
        enum: [none, delays, mayPrevent, prevents]
  RecentDrop:
    properties:
      reason:
        description: The drop reason, as in metrics and the log.
      firstAt:
        description: Milliseconds since 1970.
      role:
        enum: [subscriber, publisher]
        description: 'subscriber: dropped for this client. publisher: dropped before a receiver was chosen.'
      clientID:
        description: The subscriber or publisher, if it is known.
      topic:
        description: The topic, if it is known. Of a run of drops, it is the topic of a sample.
      text:
        description: What happened and what to change.
      tenant:
        description: Only in the list of drops.
  Refusal:
    properties:
      tenant:
        description: The tenant that the login claimed.
      clientID:
        description: Absent if no CONNECT was read, as after a TLS error.
      peer:
        description: Of the last attempt.
      event:
        description: The name of the event in the log.
      firstAt:
        description: Milliseconds since 1970.
      lastAt:
        description: Milliseconds since 1970.
  TraceRequest:
    properties:
      client:
        minLength: 1
        description: A client ID.
      topic:
        minLength: 1
        description: A topic filter.
      address:
        description: An IP address, or a network such as 10.1.0.0/16.
      seconds:
        minimum: 1
        maximum: 3600
        description: The default is 60.
      rate:
        minimum: 1
        maximum: 1000
        description: The most records per second from each event loop. The default is 100.
      payloads:
        description: Whether records include the first 1,024 bytes of each payload. The default is false.
      messages:
        description: 'Watch messages instead of packets: one PUBLISH record for each accepted message of any origin,
          with up to 16 KiB of its payload. rate and address do not apply. The default is false.'
  Trace:
    properties:
      outdatedNodes:
        required: false
  TraceRecords:
    properties:
      records:
        description: Oldest first.
      skipped:
        description: The records that were left out since the last request because of the rate or the buffer limit.
      unreachableNodes:
        description: The nodes that are down, did not respond or do not run the trace.
      outdatedNodes:
        required: false
  TraceRecord:
    properties:
      time:
        description: Milliseconds since 1970, by the clock of the node.
      direction:
        enum: [in, out, event]
        description: 'in: from the client. out: to the client. event: something that the broker did.'
      type:
        description: The packet type, such as PUBLISH, or DROPPED or CLOSED for an event.
      detail:
        description: The other fields, such as qos=1 id=7 bytes=20.
      payload:
        description: The start of the payload, if it is UTF-8.
      payloadBase64:
        description: The start of the payload otherwise.
      payloadBytes:
        description: The size of the whole payload.
      truncated:
        description: Present if only the start of the payload is included.
      count:
        description: 'In a watch: the record is the last of this many messages of its topic.'
  RecentDropList:
    name: DropList
    properties:
      items:
        description: Newest first.
  RefusalList:
    properties:
      items:
        description: Newest first.
