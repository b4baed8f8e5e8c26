operations:
  GET /api/v1/keys:
    operationId: listKeys
    tags: [keys]
    summary: List the stored keys of a tenant, or all stored keys.
    parameters:
      tenant: tenantOrCluster
    responses:
      200: One page of results.

  POST /api/v1/keys:
    operationId: createKey
    tags: [keys]
    summary: Create a key. Only this response contains it.
    parameters:
      tenant: tenantOrCluster
    responses:
      201:
        description: Created.
        hasETag: true
    errors: [409, 422, 429, 504]

  GET /api/v1/keys/{name}:
    operationId: showKey
    tags: [keys]
    summary: Show the role and tenant of a key.
    parameters:
      name:
        description: The name of the key.
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
      tenant: tenantOrCluster
    responses:
      200:
        description: The key, without its secret.
        hasETag: true
    errors: [404]

  DELETE /api/v1/keys/{name}:
    operationId: deleteKey
    tags: [keys]
    summary: Revoke a key.
    parameters:
      name:
        description: The name of the key.
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
      tenant: tenantOrCluster
    headers: [ifMatch]
    responses:
      204: Deleted.
    errors: [404, 409, 412, 504]

schemas:
  Key:
    properties:
      tenant:
        description: Absent if the key is valid for the whole cluster.
      createdAt:
        minimum: 0
        description: Milliseconds since 1970.
      revision:
        minimum: 1
        description: The revision of the last change. It is also the ETag.
      key:
        description: The new key. It cannot be shown again.
      warnings:
        description: Reasons why the change may not have the intended effect.
      expiresAt:
        minimum: 0
        description: Milliseconds since 1970.
      expired:
        description: Present if the key has expired.
      lastUsedAt:
        minimum: 0
        description: Milliseconds since 1970. Up to 10 minutes before the last use. Absent if no use is recorded.
  KeyRequest:
    properties:
      name:
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
      tenant:
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
        description: The tenant that the key is limited to. An alternative to the query parameter.
      sha256:
        pattern: ^[0-9a-fA-F]{64}$
        description: Imports an existing key by its digest, as in a key file. Needs a caller without a tenant.
      durationSeconds:
        minimum: 1
        maximum: 3153600000
        description: How long the key is valid. It never outlasts the key that creates it.
      expiresAt:
        minimum: 0
        description: Milliseconds since 1970. An alternative to durationSeconds.
        maximum: 253402300799999
