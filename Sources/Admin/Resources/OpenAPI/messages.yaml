operations:
  POST /api/v1/publish:
    operationId: publish
    tags: [messages]
    summary: Publish a message.
    description: The response is sent when the outcome is known. For QoS 1 and 2, the message has by then been stored
      for every matching persistent session and queued for every matching connected session.
    headers: [idempotencyKey]
    responses:
      200:
        description: The message was published. The outcome says whether a subscriber has taken it. The repeat of an
          idempotency key gets the outcome duplicate.
        schema:
          anyOf:
            - $ref: '#/components/schemas/PublishOutcome'
            - $ref: '#/components/schemas/KeyedOutcome'
    errors: [404, 422, 429, 504]

  GET /api/v1/retained:
    operationId: listRetained
    tags: [messages]
    summary: List the topics that have a retained message.
    parameters:
      filter:
        description: 'A topic filter. Defaults to #.'
      payloads:
        description: Include the first 1,024 bytes of each payload.
        type: boolean
    responses:
      200: One page of results.
    errors: [422, 504]

  GET /api/v1/retained/{topic}:
    operationId: showRetained
    tags: [messages]
    summary: Get a retained message.
    responses:
      200: The message.
    errors: [404, 422, 504]

  DELETE /api/v1/retained/{topic}:
    operationId: clearRetained
    tags: [messages]
    summary: Delete a retained message. Subscribers are not notified.
    responses:
      204: The retained message was deleted.
    errors: [404, 422, 504]

  GET /api/v1/export/retained:
    operationId: exportRetained
    tags: [messages]
    summary: Export retained messages.
    description: Each has its whole payload and its properties.
    parameters:
      filter:
        description: 'A topic filter. Defaults to #.'
    responses:
      200: One page, which may be empty. The last page has no cursor.
    errors: [422, 504]

  POST /api/v1/import/retained:
    operationId: importRetained
    tags: [messages]
    summary: Store retained messages.
    description: Current subscribers do not receive them. Each needs a payload and its own topic, and must not name
      a tenant.
    parameters:
      keepExisting:
        description: Skip topics that have a retained message.
        type: boolean
      copy:
        description: The messages are copied from another broker. Replace only those that such a request has stored.
        type: boolean
    responses:
      200: Each item has succeeded or failed by itself.
    errors: [422, 504]

schemas:
  Publish:
    properties:
      tenant:
        description: Defaults to the tenant of the API key, or else to the tenant named default.
      topic:
        minLength: 1
        required: true
      qos:
        minimum: 0
        maximum: 2
        description: The default is 1, or 0 if that is the tenant's MaximumQoS.
      retain:
        description: The default is false.
      payload:
        description: The payload as UTF-8 text. Mutually exclusive with payloadBase64.
      payloadBase64:
        contentEncoding: base64
        pattern: ^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$
      messageExpiryInterval:
        minimum: 0
        maximum: 4294967295
        description: In seconds.
      payloadFormatIndicator:
        minimum: 0
        maximum: 1
      responseTopic:
        description: The message fails with propertyInvalid unless this is a valid topic name.
      correlationDataBase64:
        contentEncoding: base64
        pattern: ^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$
      userProperties:
        maxItems: 100
      timeoutSeconds:
        hidden: true
  UserProperty:
    properties:
      name:
        required: true
      value:
        required: true
  PublishOutcome:
    properties:
      outcome:
        enum: [delivered, noMatchingSubscribers, dropped]
  RetainedTopicPage:
    name: RetainedPage
  RetainedTopic:
    properties:
      byteCount:
        minimum: 0
        description: The size of the whole stored record in bytes.
      expiresAt:
        description: Milliseconds since 1970.
      payloadBytes:
        description: The size of the whole payload.
        required: false
      qos:
        required: false
      publishedAt:
        description: Milliseconds since 1970.
      payload:
        description: If it is UTF-8.
      truncated:
        description: Present if only the start of the payload is included.
  RetainedMessage:
    properties:
      qos:
        minimum: 0
        maximum: 2
      publisher:
        description: The publisher's client ID, or $api for a message published through this API.
      publishedAt:
        description: Milliseconds since 1970.
      expiresAt:
        description: Milliseconds since 1970.
      payload:
        description: The payload, if it is valid UTF-8.
      payloadBase64:
        contentEncoding: base64
        description: The payload in base64, if it is not valid UTF-8.
  RetainedMessagePage:
    additionalProperties: true
  RetainedImport:
    properties:
      retained:
        maxItems: 1000
  ImportOutcome:
    additionalProperties: true
    properties:
      unchanged:
        description: Those of the replaced messages that were the same.
  MessageProperties:
    properties:
      payloadFormatIndicator:
        minimum: 0
        maximum: 1
      correlationDataBase64:
        contentEncoding: base64

components:
  parameters:
    idempotencyKey:
      name: Idempotency-Key
      in: header
      description: Makes it safe to repeat the request at any node for 10 minutes. Chosen by the caller, and unique
        within the tenant, such as a UUID.
      schema:
        type: string
        minLength: 1
        maxLength: 128
        pattern: ^[!-~]([ -~]*[!-~])?$
