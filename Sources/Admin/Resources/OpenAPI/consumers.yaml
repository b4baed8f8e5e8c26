operations:
  GET /api/v1/consumers:
    operationId: listConsumers
    tags: [sessions]
    summary: List groups, sinks, stream readers and the sessions with the largest backlogs.
    description: Covers the whole cluster. Takes a second longer if there are rates to measure. `limit` applies
      to each kind.
    parameters:
      kind:
        description: Only consumers of this kind.
        enum: [group, sink, reader, session]
      name:
        description: Only the consumers with this name, or the declared group with it. Excludes allTenants.
      stream:
        description: Only the readers of this stream. Excludes allTenants.
    responses:
      200: The result.
    errors: [504]

schemas:
  ConsumerList:
    properties:
      items:
        description: By kind. Within a kind, unknown backlogs come first, then blocked consumers other than sessions,
          and then the largest backlogs.
      truncated:
        description: Whether the limit has left consumers out.
      warnings:
        description: Why consumers may be missing. Empty if every range and node has responded.
  Consumer:
    description: A figure that is not known is absent, never 0.
    properties:
      kind:
        enum: [group, sink, reader, session]
      name:
        description: The whole subscription of a group, the name of a sink, or a client ID.
      group:
        description: The name of a declared group.
      stream:
        description: The stream of a reader.
      filter:
        description: The filter of a reader.
      backlog:
        minimum: 0
        description: The messages that wait, or are not acknowledged yet.
      backlogBytes:
        minimum: 0
        description: The size of the queued messages.
      lag:
        minimum: 0
        description: All messages after a reader's position, whether they match or not.
      oldestAgeSeconds:
        minimum: 0
        description: The age of the oldest message of the backlog.
      rate:
        minimum: 0
        description: The messages per second that the consumer works off, measured for one second. For a reader,
          it includes the messages that its filter passes over.
      deadLetters:
        minimum: 0
        description: Of a sink or a declared group.
      retentionPercent:
        minimum: 0
        description: How much of its stream's keep a reader has not read. At 100, it loses messages.
      blockedBy:
        properties:
          code:
            enum: [unavailable,  offline, stalled, noMembers, returning, unacknowledged, deadLettersFull,
              paused, starting, retrying, blocked, gap, streamDeleted]
          text:
            description: The reason for an operator. Its wording may change.
          member:
            description: With `unacknowledged`, the client ID of the member that holds the message.
          sequence:
            minimum: 0
            description: The message that holds a group up, for skipping it.
