operations:
  GET /api/v1/bans:
    operationId: listBans
    tags: [bans]
    summary: List the bans of a tenant, or all bans.
    parameters:
      tenant: tenantOrCluster
    responses:
      200: One page of results.

  POST /api/v1/bans:
    operationId: createBan
    tags: [bans]
    summary: Ban and disconnect clients. Replaces a ban with the same target and tenant.
    parameters:
      tenant: tenantOrCluster
    headers: [ifMatch, ifNoneMatch]
    responses:
      200:
        description: Replaced.
        hasETag: true
      201:
        description: Created.
        hasETag: true
    errors: [409, 412, 422, 429, 504]

  DELETE /api/v1/bans:
    operationId: deleteBan
    tags: [bans]
    summary: Lift a ban. Give exactly one of client, user, address, network and certificate.
    parameters:
      tenant: tenantOrCluster
    headers: [ifMatch]
    responses:
      204: Deleted.
    errors: [404, 412, 422, 504]

  POST /api/v1/import/bans:
    operationId: importBans
    tags: [bans]
    summary: Create or replace up to 1000 bans, all or none.
    parameters:
      tenant: tenantOrCluster
    responses:
      200: All bans are stored.
    errors: [409, 422, 429, 504]

schemas:
  Ban:
    properties:
      client:
        minLength: 1
        description: A client ID.
      user:
        minLength: 1
        description: A user name, alone or as tenant/user.
      address:
        description: An IP address.
      network:
        description: A network such as 203.0.113.0/24.
      certificate:
        description: The SHA-256 of a client certificate in hexadecimal digits, with or without colons.
      tenant:
        description: Absent if the ban applies to all tenants.
      expiresAt:
        minimum: 0
        description: Milliseconds since 1970. Absent if the ban never expires.
      flapping:
        description: Present if the broker made the ban. It then applies only to this user, and only from this address
          if one is given.
        additionalProperties: true
        properties:
          user:
            required: false
      locked:
        description: True if the keys of the tenant cannot replace or delete the record.
      noWill:
        description: True if the wills of the banned clients are discarded.
      revision:
        minimum: 1
        description: The revision of the last change. It is also the ETag.
  BanRequest:
    description: Exactly one of client, user, address, network and certificate is required. Without expiresAt or
      durationSeconds, the ban never expires.
    properties:
      client:
        minLength: 1
        description: A client ID.
      user:
        minLength: 1
        description: A user name, alone or as tenant/user.
      address:
        description: An IP address.
      network:
        description: A network such as 203.0.113.0/24.
      certificate:
        description: The SHA-256 of a client certificate in hexadecimal digits, with or without colons. That of a CA
          is refused; an import stores it with a warning.
      tenant:
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
        description: An alternative to the query parameter.
      durationSeconds:
        minimum: 1
        maximum: 3153600000
      expiresAt:
        minimum: 0
        maximum: 253402300799999
        description: Milliseconds since 1970.
      reason:
        description: Up to 256 bytes.
      locked:
        description: False lets the keys of the tenant replace or delete the ban. By default, a ban that a key without
          a tenant stores is locked.
      noWill:
        description: True discards the wills of the banned clients, which are otherwise published.
  BanImport:
    properties:
      bans:
        maxItems: 1000
