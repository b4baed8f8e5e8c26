operations:
  GET /api/v1/sessions/{clientID}/queue:
    operationId: showSessionQueue
    tags: [sessions]
    summary: Show the messages in a session's queue, oldest first.
    description: The queue is not changed. The queue of a persistent session includes messages that were sent but
      not acknowledged; that of a clean session does not.
    responses:
      200: One page of the queue.
    errors: [404, 409, 504]

  GET /api/v1/groups:
    operationId: listGroups
    tags: [sessions]
    summary: List the shared groups with their members and backlog.
    responses:
      200: One page of results.
    errors: [504]

  GET /api/v1/groups/{group}/queue:
    operationId: showGroupQueue
    tags: [sessions]
    summary: Show the messages in a shared group's queue, oldest first.
    parameters:
      group:
        description: The name from the list of groups, such as $share/workers/jobs/#, percent-encoded.
    responses:
      200: One page of the queue.
    errors: [404, 504]

schemas:
  QueuedMessagePage:
    name: QueuePage
  QueuedMessage:
    properties:
      qos:
        minimum: 0
        maximum: 2
        description: The QoS of the delivery.
      publisher:
        description: The publisher's client ID, or $api.
      id:
        description: Identifies a delayed message.
      user:
        description: The user to which a delayed message belongs. A message of the API has none.
      address:
        description: The IP address from which a client published a delayed message.
      dueAt:
        description: When a delayed message is published, in milliseconds since 1970.
      publishedAt:
        description: Milliseconds since 1970.
      expiresAt:
        description: Milliseconds since 1970.
      payloadBytes:
        minimum: 0
        description: The size of the whole payload.
      payloadTruncated:
        description: True if only the first 4,096 bytes of the payload are shown.
      payload:
        description: The payload, if it is valid UTF-8.
      payloadBase64:
        contentEncoding: base64
        description: The payload, if it is not valid UTF-8.
  Group:
    properties:
      name:
        description: The whole shared subscription, such as $share/workers/jobs/#.
      strategy:
        description: Absent unless the group is declared.
      ordered:
        description: True for $oshare.
      members:
        minimum: 0
      onlineMembers:
        minimum: 0
      queuedMessages:
        minimum: 0
        description: 'The backlog: the messages in the group''s queue, including inFlight.'
      queuedBytes:
        minimum: 0
      inFlight:
        minimum: 0
        description: The queued messages that members hold and have not acknowledged.
