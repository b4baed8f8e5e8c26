operations:
  GET /api/v1/sessions:
    operationId: listSessions
    tags: [sessions]
    summary: Search the sessions of the whole cluster.
    description: All conditions apply. A page may be short or empty; only a page without a cursor is the last one.
    parameters:
      prefix: sessionPrefix
      online: sessionOnline
      user: sessionUser
      address: sessionAddress
      node: sessionNode
      filter: sessionFilter
      topic: sessionTopic
      client: sessionClient
      details: sessionDetails
      certificate: sessionFingerprint
      certificateExpiresWithinSeconds: sessionCertificate
    responses:
      200: One page of results.
    errors: [409, 422, 504]

  GET /api/v1/sessions/{clientID}:
    operationId: showSession
    tags: [sessions]
    summary: Get a session with its connection and subscriptions.
    responses:
      200: The session.
    errors: [404, 504]

  DELETE /api/v1/sessions/{clientID}:
    operationId: endSession
    tags: [sessions]
    summary: Disconnect a client, and optionally delete its session.
    parameters:
      discard:
        description: Also delete the session if it is persistent. The default is false.
        type: boolean
      will:
        description: 'With discard: whether a pending will is published. The default is true.'
        type: boolean
    responses:
      204: The client was disconnected, or the session was deleted.
    errors: [404, 409, 504]

  GET /api/v1/subscribers:
    operationId: listSubscribers
    tags: [sessions]
    summary: List who subscribes to a topic or filter.
    description: Each session comes with its subscriptions that topic or filter selects, or with all of them if
      neither is given. Access rules may still withhold messages from a subscriber.
    parameters:
      prefix: sessionPrefix
      online: sessionOnline
      user: sessionUser
      address: sessionAddress
      node: sessionNode
      filter: sessionFilter
      topic: sessionTopic
      client: sessionClient
      details: sessionDetails
      certificate: sessionFingerprint
      certificateExpiresWithinSeconds: sessionCertificate
    responses:
      200: One page of results.
    errors: [409, 422, 504]

  GET /api/v1/traffic:
    operationId: rankClients
    tags: [sessions]
    summary: List the clients with the most traffic, highest first.
    description: The connections that a client has closed in the last five minutes are added to its open one.
    parameters:
      sort:
        enum: [messagesIn, messagesOut, bytesIn, bytesOut, connects]
        description: The default is messagesIn.
      rate:
        description: Ranks by how fast the counter rises now, which takes one second to measure. Otherwise the order
          is that of the totals since connecting. The default is false.
        type: boolean
    responses:
      200: The result.
    errors: [504]

  GET /api/v1/traffic/topics:
    operationId: rankTopics
    tags: [messages]
    summary: Count the traffic of each topic for some seconds, and list the busiest first.
    description: Publishes count even if they are denied or have no subscriber. Bytes are those of payloads.
    parameters:
      group:
        description: A pattern such as cp/+/* that merges topics. + merges one level, * keeps one, and a final
          number sign merges the rest. Other topics keep their own rows.
        type: string
        minLength: 1
        maxLength: 256
      sort:
        enum: [messagesIn, messagesOut, bytesIn, bytesOut]
        description: The default is messagesIn.
      seconds:
        description: How long to count. The default is 5.
        type: integer
        minimum: 1
        maximum: 10
    responses:
      200: The result.
    errors: [429, 504]

schemas:
  Session:
    properties:
      mountPoint:
        description: The prefix of all topics of the client, if it has one.
      subscriptionCount:
        minimum: 0
      queuedMessages:
        minimum: 0
      queuedBytes:
        minimum: 0
      sessionExpiryInterval:
        minimum: 0
        maximum: 4294967295
        description: In seconds. Present for persistent sessions only.
      expiresAt:
        description: Milliseconds since 1970.
      node:
        minimum: 0
        description: The node to which the client is connected.
      disconnectedAt:
        description: Milliseconds since 1970. Present for a persistent session that is offline.
      tenant:
        required: false
  Connection:
    properties:
      certificate:
        description: The client certificate, if the client presented one.
        properties:
          sha256:
            description: The fingerprint, in hexadecimal digits.
          expiresAt:
            description: Milliseconds since 1970.
      protocolVersion:
        enum: ['3.1', 3.1.1, '5.0']
      keepAlive:
        minimum: 0
        maximum: 65535
        description: In seconds.
      connectedAt:
        description: Milliseconds since 1970.
      inFlight:
        minimum: 0
      receiveMaximum:
        minimum: 1
        maximum: 65535
      node:
        minimum: 0
      loop:
        minimum: 0
  SessionDetail:
    properties:
      subscriptions:
        maxItems: 1000
  ConnectionTraffic:
    description: What the client has sent (in) and received (out) since it connected.
    properties:
      messagesIn:
        minimum: 0
      messagesOut:
        minimum: 0
      bytesIn:
        minimum: 0
      bytesOut:
        minimum: 0
  RankedClientList:
    name: ClientRanking
  RankedClient:
    description: A client with its traffic. Names are cut to 256 bytes.
    properties:
      connects:
        minimum: 1
        description: The number of connections whose traffic is included.
      node:
        minimum: 0
      connectedAt:
        minimum: 0
        description: Milliseconds since 1970.
      rate:
        minimum: 0
        description: 'With rate=true: the rise of the sorted counter per second.'
  TopicRanking:
    properties:
      other:
        description: The traffic per second of all topics that are not listed.
      errorBound:
        minimum: 0
        description: The sorted rate of a row is at most this much too low. It is 0 if every topic had a cell.

components:
  parameters:
    sessionFingerprint:
      name: certificate
      in: query
      description: Only clients that are connected with the certificate that has this SHA-256.
      schema:
        type: string
        pattern: ^([0-9A-Fa-f]{2}:?){32}$
    sessionCertificate:
      name: certificateExpiresWithinSeconds
      in: query
      description: Only clients that are connected with a certificate that ends within this time.
      schema:
        type: integer
        minimum: 0
        maximum: 4294967295
    sessionPrefix:
      name: prefix
      in: query
      description: Only sessions whose client ID has this prefix.
      schema:
        type: string
    sessionOnline:
      name: online
      in: query
      description: Only sessions with a connection, or only those without one.
      schema:
        type: boolean
    sessionUser:
      name: user
      in: query
      description: Only sessions of this user. An empty name selects anonymous clients.
      schema:
        type: string
    sessionAddress:
      name: address
      in: query
      description: Only clients that are connected from this IP address or network, such as 10.1.0.0/16.
      schema:
        type: string
    sessionNode:
      name: node
      in: query
      description: Only clients that are connected to the node with this ID or name.
      schema:
        type: string
    sessionFilter:
      name: filter
      in: query
      description: Only sessions that subscribe to exactly this filter. Mutually exclusive with topic.
      schema:
        type: string
        minLength: 1
    sessionTopic:
      name: topic
      in: query
      description: Only sessions with a subscription, shared or not, that matches this topic.
      schema:
        type: string
        minLength: 1
    sessionClient:
      name: client
      in: query
      description: A whole client ID, instead of prefix.
      schema:
        type: string
    sessionDetails:
      name: details
      in: query
      description: Include the connection of each online client.
      schema:
        type: boolean
