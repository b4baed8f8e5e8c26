operations:
  GET /api/v1/groups/{group}:
    operationId: showGroup
    tags: [backends]
    summary: Show the declaration of a shared group, and the message that holds it up.
    parameters:
      group: groupName
    responses:
      200: The declaration.
    errors: [404]

  PUT /api/v1/groups/{group}:
    operationId: putGroup
    tags: [backends]
    summary: Declare a shared group. Returns when the declaration holds on every node.
    parameters:
      group: groupName
    headers: [ifMatch, ifNoneMatch]
    responses:
      200: Replaced.
      201: Created.
    errors: [404, 409, 412, 422, 429, 504]

  DELETE /api/v1/groups/{group}:
    operationId: deleteGroup
    tags: [backends]
    summary: Make a group ordinary again, so that it ends with its last member.
    parameters:
      group: groupName
      purge:
        description: Also if it has queued messages (wouldDiscard) or dead letters (notEmpty). The default is false.
        type: boolean
    headers: [ifMatch]
    responses:
      204: Deleted.
    errors: [404, 409, 412, 504]

  GET /api/v1/groups/{group}/dead-letters:
    operationId: listGroupDeadLetters
    tags: [backends]
    summary: List the dead letters, oldest first.
    parameters:
      group: groupName
    responses:
      200: One page of results.
    errors: [404]

  DELETE /api/v1/groups/{group}/dead-letters:
    operationId: purgeGroupDeadLetters
    tags: [backends]
    summary: Delete all dead letters.
    parameters:
      group: groupName
    responses:
      200: Deleted.
    errors: [404]

  POST /api/v1/groups/{group}/dead-letters/replay:
    operationId: replayGroupDeadLetters
    tags: [backends]
    summary: Move dead letters to the end of the queue, for up to 10 seconds.
    parameters:
      group: groupName
      count:
        description: How many of the oldest. The default is all.
        type: integer
        minimum: 1
    responses:
      200: The result.
    errors: [404, 409]

  GET /api/v1/groups/{group}/dead-letters/{id}:
    operationId: showGroupDeadLetter
    tags: [backends]
    summary: Show a whole dead letter.
    parameters:
      group: groupName
      id: letterID
    responses:
      200: The result.
    errors: [404, 409, 504]

  DELETE /api/v1/groups/{group}/dead-letters/{id}:
    operationId: deleteGroupDeadLetter
    tags: [backends]
    summary: Delete one dead letter.
    parameters:
      group: groupName
      id: letterID
    responses:
      204: Deleted.
    errors: [404, 409, 504]

  POST /api/v1/groups/{group}/dead-letters/{id}/replay:
    operationId: replayGroupDeadLetter
    tags: [backends]
    summary: Replay one dead letter.
    parameters:
      group: groupName
      id: letterID
    responses:
      204: Replayed.
    errors: [404, 409, 504]

  POST /api/v1/groups/{group}/skip:
    operationId: skipGroupMessage
    tags: [backends]
    summary: Make a dead letter of the message that holds a declared group up.
    parameters:
      group: groupName
      sequence:
        description: Skip only this message, as status.blockedBy names it.
        type: integer
        minimum: 1
    responses:
      204: The message is a dead letter.
    errors: [404, 409, 504]

  POST /api/v1/request:
    operationId: request
    tags: [backends]
    summary: Publish a command and return the first reply.
    description: A key with the role publisher cannot give responseTopic.
    responses:
      200: The reply.
    errors: [422, 429, 504]

  GET /api/v1/delayed:
    operationId: listDelayed
    tags: [backends]
    summary: List delayed messages in the order in which they are due.
    parameters:
      topic: delayedTopic
      user: delayedUser
    responses:
      200: One page, which may be empty although a cursor follows.
    errors: [409]

  DELETE /api/v1/delayed:
    operationId: cancelDelayedMessages
    tags: [backends]
    summary: Cancel the delayed messages for a topic or of a user, or all.
    parameters:
      topic: delayedTopic
      all:
        description: Cancel all of the tenant.
        type: boolean
      user: delayedUser
    responses:
      200: Repeat the request until it is complete.
    errors: [409]

  DELETE /api/v1/delayed/{id}:
    operationId: cancelDelayed
    tags: [backends]
    summary: Cancel one delayed message.
    parameters:
      id:
        description: From the list.
    responses:
      204: Cancelled.
    errors: [404, 409]

  POST /api/v1/sparkplug:
    operationId: decodeSparkplug
    tags: [backends]
    summary: Decode a Sparkplug B payload of up to 64 KiB.
    responses:
      200: The result.

schemas:
  DeclaredGroup:
    properties:
      subscription:
        description: What the members subscribe to.
      status:
        description: Only in the response to GET, and only if the group's range responds.
        properties:
          blockedBy:
            properties:
              code:
                enum: [returning, unacknowledged, deadLettersFull]
              member:
                description: With `unacknowledged`, the client ID of the member that holds the message.
  GroupDefinition:
    properties:
      filter:
        description: The FILTER in $share/NAME/FILTER. It cannot be changed.
      strategy:
        description: balanced, publisher, topic, topic[N] or single. The default is balanced.
      keepWithoutMembers:
        description: Collect messages while the group has no member. The default is true.
      maxAge:
        description: How long a message may wait, such as 7d.
      queueBytes:
        description: Replaces the tenant's limits of the queue, such as 10GiB.
      maxDeliveries:
        minimum: 2
        maximum: 1000
        description: A message that fails this often becomes a dead letter.
      ackTimeout:
        description: A member that takes longer for one message is disconnected, such as 30s.
  Command:
    description: A command. By default, responseTopic is replies/apus-RANDOM, the correlation data is random, and
      the message expires with the timeout.
    properties:
      qos:
        description: The default is 1.
      responseTopic:
        description: null
        minLength: 1
      timeoutSeconds:
        maximum: 60
        description: How long to wait for the reply. The default is 5.
  DelayedPage:
    properties:
      total:
        description: All delayed messages of the tenant. Absent with topic.
  Cancellation:
    properties:
      cursor:
        description: Where the next request continues, unless complete is true.
  SparkplugRequest:
    properties:
      payloadBase64:
        contentEncoding: base64
        required: true
  Sparkplug:
    properties:
      json:
        description: The payload as JSON text. Absent if it is damaged.

components:
  parameters:
    groupName:
      name: group
      in: path
      required: true
      description: The NAME in $share/NAME/FILTER.
      schema:
        type: string
    delayedTopic:
      name: topic
      in: query
      description: One topic, without the prefix.
      schema:
        type: string
    delayedUser:
      name: user
      in: query
      description: Only the messages of this user, without a tenant prefix. Empty for anonymous clients.
      schema:
        type: string
