operations:
  GET /api/v1/streams:
    operationId: listStreams
    tags: [streams]
    summary: List the streams of a tenant, or all streams.
    parameters:
      tenant: tenantOrCluster
      topic:
        description: Only streams that keep this topic.
    responses:
      200: The streams.

  GET /api/v1/streams/{name}:
    operationId: showStream
    tags: [streams]
    summary: Show a stream and its partitions.
    parameters:
      name: streamName
    responses:
      200: The stream.
    errors: [404]

  PUT /api/v1/streams/{name}:
    operationId: putStream
    tags: [streams]
    summary: Create or replace a stream. Returns when it takes messages on every node.
    parameters:
      name: streamName
    headers: [ifMatch, ifNoneMatch]
    responses:
      200: Replaced.
      201: Created.
    errors: [404, 409, 412, 422, 429, 504]

  DELETE /api/v1/streams/{name}:
    operationId: deleteStream
    tags: [streams]
    summary: Delete a stream with its messages, and disconnect its readers.
    parameters:
      name: streamName
      purge:
        description: Also if a sink has not read all its messages. Otherwise that gets 409 (wouldDiscard).
        type: boolean
    headers: [ifMatch]
    responses:
      204: Deleted.
    errors: [404, 409, 412, 504]

  GET /api/v1/streams/{name}/messages:
    operationId: listStreamMessages
    tags: [streams]
    summary: Read messages by filter and time.
    parameters:
      name: streamName
      filter:
        description: A topic filter. One that names a single key uses the index.
      start:
        description: earliest (the default), since=TIME, last=N or after=POSITIONS.
      until:
        description: Only earlier messages. An age such as 15m, a date such as 2026-12-27T09:30:00Z, or milliseconds
          since 1970.
      order:
        description: Which messages come first.
        enum: [oldest, newest]
    responses:
      200: One page of messages.
    errors: [404]

  GET /api/v1/streams/{name}/series:
    operationId: streamSeries
    tags: [streams]
    summary: Aggregate a number in the messages by steps of time.
    parameters:
      name: streamName
      filter:
        description: A topic filter. One that names a single key uses the index.
      field:
        description: An expression of the template language, such as payload.temperature. The default is payload.
      start:
        description: An age such as 15m, a date such as 2026-12-27T09:30:00Z, or milliseconds since 1970. The default
          is 1h.
      until:
        description: Only earlier messages. An age such as 15m, a date such as 2026-12-27T09:30:00Z, or milliseconds
          since 1970.
      step:
        description: A duration that gives at most 1,000 steps.
    responses:
      200: The steps that have a value. With a cursor, a step may continue on the next page.
    errors: [404]

  POST /api/v1/streams/{name}/purge:
    operationId: purgeStream
    tags: [streams]
    summary: Delete the messages before a time, or those that match a filter.
    parameters:
      name: streamName
    responses:
      200: The stream afterwards.
    errors: [404, 409]

schemas:
  Stream:
    properties:
      state:
        enum: [ready, changing, unavailable, deleting]
      partitions:
        description: Those that have responded.
        items:
          properties:
            oldestAt:
              description: Milliseconds since 1970.
      oldestAt:
        description: Milliseconds since 1970.
      readers:
        description: The 100 readers with the largest lag. Only in the response about one stream.
      readerCount:
        description: The number of readers that were found.
      readersComplete:
        description: False if a node or a range has not listed its readers.
      warnings:
        description: Only in the response to a PUT.
      purged:
        description: After a purge with a filter, the messages that this request has deleted.
      cursor:
        description: Set if a purge is not complete. Repeat the request with it.
  StreamDefinition:
    properties:
      key:
        description: topic, or one level such as topic[1]. It cannot be changed.
      partitions:
        minimum: 1
        maximum: 64
        description: By default, as many as keep.bytes needs. It cannot be changed.
      keep:
        properties:
          age:
            description: The default is 7d.
          bytes:
            type: [string, integer]
            description: The default is 1GiB.
  StreamReader:
    properties:
      kind:
        enum: [cleanSession, persistentSession, sink]
      name:
        description: The client ID, or the name of the sink.
      backlog:
        description: Matching messages that are still to be delivered. Absent if that is unknown.
      lag:
        description: All messages of the stream after the reader's position. Absent if a partition is unavailable.
      oldestAt:
        description: When the oldest unread match was published, in milliseconds since 1970.
      gap:
        description: Whether unread messages are already gone.
  StreamMessagePage:
    properties:
      gap:
        description: Whether the stream no longer has some of the requested messages.
      cursor:
        description: Present if more may follow. Repeat the request with it.
  StreamMessage:
    properties:
      position:
        description: PARTITION-OFFSET-MILLISECONDS.
      publishedAt:
        description: Milliseconds since 1970.
        required: true
  StreamSeries:
    properties:
      items:
        items:
          properties:
            time:
              description: Milliseconds since 1970.
      gap:
        description: Whether the stream no longer has some of the requested messages.
      cursor:
        description: Present if more may follow. Repeat the request with it.
  StreamPurge:
    anyOf:
      - required: [before]
      - required: [filter]
    properties:
      before:
        type: [string, integer]
        description: An age such as 15m, a date such as 2026-12-27T09:30:00Z, or milliseconds since 1970. With now,
          all messages are deleted.
      filter:
        description: Delete only the messages whose topics match this filter.
      cursor:
        description: The cursor of the previous response.

components:
  parameters:
    streamName:
      name: name
      in: path
      required: true
      schema:
        type: string
