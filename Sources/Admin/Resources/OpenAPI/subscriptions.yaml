operations:
  POST /api/v1/sessions/{clientID}/subscriptions:
    operationId: subscribe
    tags: [sessions]
    summary: Subscribe on behalf of a session.
    description: The tenant's limits apply. The filter is not checked against the client's access rules, but those
      rules may still block individual messages. Retained messages are not sent. Shared subscriptions are refused
      for persistent sessions.
    responses:
      200: The subscription already existed, and its options were updated.
      201: The subscription was created.
    errors: [404, 409, 422, 429, 504]

  DELETE /api/v1/sessions/{clientID}/subscriptions:
    operationId: unsubscribe
    tags: [sessions]
    summary: Unsubscribe on behalf of a session.
    parameters:
      filter:
        required: true
    responses:
      204: The subscription was removed.
    errors: [404, 409, 422, 504]

  GET /api/v1/export/subscriptions:
    operationId: exportSubscriptions
    tags: [sessions]
    summary: Export the subscriptions of persistent sessions.
    description: The limit counts sessions.
    responses:
      200: One page, which may be empty. The last page has no cursor.
    errors: [422, 504]

  POST /api/v1/import/subscriptions:
    operationId: importSubscriptions
    tags: [sessions]
    summary: Add subscriptions, and create their sessions if necessary.
    description: A new session is persistent and offline, and queues messages for its client. A session of another
      user is not changed. Shared subscriptions are refused.
    responses:
      200: Each item has succeeded or failed by itself.
    errors: [422, 504]

schemas:
  SubscriptionRequest:
    properties:
      filter:
        minLength: 1
      qos:
        minimum: 0
        maximum: 2
        description: The default is 1 for a persistent session, and otherwise 0.
      noLocal:
        description: The default is false.
      retainAsPublished:
        description: The default is false.
      subscriptionIdentifier:
        minimum: 1
        maximum: 268435455
  SessionSubscriptionPage:
    additionalProperties: true
  SessionSubscription:
    properties:
      clientID:
        minLength: 1
      user:
        description: Without the tenant. Empty for a client without a user name.
      sessionExpiryInterval:
        minimum: 1
        maximum: 4294967295
  SubscriptionImport:
    properties:
      subscriptions:
        maxItems: 1000
