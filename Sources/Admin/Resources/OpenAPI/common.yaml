openapi: 3.1.0
info:
  title: Apus admin API
  version: '1'
  license:
    name: Apache-2.0
    identifier: Apache-2.0
  description: 'Health, metrics and administration of an Apus node. All errors are application/problem+json. In
    paths, client IDs and topics are percent-encoded, including slashes. In query strings, %2B is a plus and %20
    is a space; + is a plus unless only a space names something. In a request body, null is the same as an absent
    member. Lists are paginated: pass the cursor of one page to get the next. The last page has no cursor, and earlier
    pages may have fewer items than the limit.'
servers:
  - url: /
    description: The listener that served this document.
security:
  - {}
  - key: []
  - keyHeader: []
tags:
  - name: health
  - name: node
  - name: messages
  - name: sessions
  - name: troubleshooting
    description: Explain a refused client or a missing message, and trace packets.
  - name: sinks
    description: Sinks send messages to other systems, and sources publish messages from them.
  - name: tenants
    description: Tenants with their settings and quotas.
  - name: users
    description: Users who log in with the authentication method store.
  - name: rules
    description: Access rules of a tenant or of the whole cluster.
  - name: bans
    description: Banned client IDs, users, addresses and networks.
  - name: streams
    description: The stored history of topics.
  - name: backends
    description: Declared groups, requests and delayed messages.
  - name: backup
    description: The exports from which `apus ctl backup create` writes a backup.
  - name: keys
    description: API keys that every node accepts. The keys of admin.apiKeyFile are not listed.
  - name: cluster

components:
  securitySchemes:
    key:
      type: http
      scheme: bearer
    keyHeader:
      type: apiKey
      in: header
      name: X-API-Key
  parameters:
    tenant:
      name: tenant
      in: query
      description: Defaults to the tenant of the API key, or else to the tenant named default.
      schema:
        type: string
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
    clientID:
      name: clientID
      in: path
      required: true
      schema:
        type: string
    limit:
      name: limit
      in: query
      description: The default is 100.
      schema:
        type: integer
        minimum: 1
        maximum: 1000
    cursor:
      name: cursor
      in: query
      schema:
        type: string
    node:
      name: node
      in: path
      required: true
      description: A node's ID or name, as shown in the node list. A name that several nodes have is refused with
        400 (nodeAmbiguous).
      schema:
        type: string
    range:
      name: range
      in: path
      required: true
      description: A range ID, such as inbox-3.
      schema:
        type: string
    allTenants:
      name: allTenants
      in: query
      description: Search all tenants. It needs a key without a tenant.
      schema:
        type: boolean
    acceptLoss:
      name: acceptLoss
      in: query
      description: Store the definition even if that discards stored messages. Otherwise such a change gets 409
        (wouldDiscard).
      schema:
        type: boolean
    checkLoss:
      name: checkLoss
      in: query
      description: Store nothing, and check only whether the definition would discard stored messages. The response is
        409 (wouldDiscard), or 200 with the existing record.
      schema:
        type: boolean
    ifMatch:
      name: If-Match
      in: header
      description: Make the change only if the record has one of these ETags, weak or not, or with * only if it exists.
      schema:
        type: string
        pattern: ^(\*|(W/)?"[0-9]{1,18}"(, ?(W/)?"[0-9]{1,18}")*)$
    prefer:
      name: Prefer
      in: header
      description: Asks for status 200 with a body instead of 204.
      schema:
        type: string
        enum: [return=representation]
    ifNoneMatch:
      name: If-None-Match
      in: header
      description: Make the change only if the record does not exist.
      schema:
        type: string
        enum: ['*']
    tenantOrCluster:
      name: tenant
      in: query
      description: Defaults to the tenant of the API key. If the key has none, the request is about the whole cluster.
      schema:
        type: string
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
  responses:
    BadRequest:
      description: The request is malformed.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    Unauthorized:
      description: A valid API key is required.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    NotFound:
      description: The resource was not found.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    Conflict:
      description: The request conflicts with the current state of the session, node or cluster.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    TooLarge:
      description: The body or the message is too large.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    UnsupportedMediaType:
      description: The body must be application/json.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    Unprocessable:
      description: The request is well-formed but not allowed.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    TooManyRequests:
      description: A quota is exhausted.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    Unavailable:
      description: The node is overloaded, starting or stopping, or a range is unavailable.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    NoAnswer:
      description: The request timed out. It may still take effect.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    Forbidden:
      description: The key's role or tenant does not allow the request.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
    PreconditionFailed:
      description: The condition in If-Match or If-None-Match does not hold. Nothing was changed.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
  headers:
    ETag:
      description: The revision in double quotes, for If-Match.
      schema:
        type: string

schemas:
  Problem:
    properties:
      status:
        minimum: 400
        maximum: 599
  Subscription:
    properties:
      qos:
        minimum: 0
        maximum: 2
        description: The maximum QoS granted.
      subscriptionIdentifier:
        minimum: 1
        maximum: 268435455
  NodeGaps:
    properties:
      unreachableNodes:
        description: The nodes that are down or did not respond. Their part of the result is missing.
      outdatedNodes:
        description: The nodes whose release cannot give their part of the result.
