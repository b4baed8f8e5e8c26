operations:
  GET /api/v1/users:
    operationId: listUsers
    tags: [users]
    summary: List the users of a tenant.
    parameters:
      prefix:
        description: Only names that begin with this text.
    responses:
      200: One page of results.

  GET /api/v1/users/{name}:
    operationId: showUser
    tags: [users]
    summary: Show a user, without its password hash.
    parameters:
      name:
        description: The user's name within the tenant, without a tenant/ prefix.
        minLength: 1
    responses:
      200:
        description: The user.
        hasETag: true
    errors: [404]

  PUT /api/v1/users/{name}:
    operationId: putUser
    tags: [users]
    summary: Create a user or change the password.
    parameters:
      name:
        description: The user's name within the tenant, without a tenant/ prefix.
        minLength: 1
    headers: [ifMatch, ifNoneMatch]
    responses:
      200:
        description: Replaced.
        hasETag: true
      201:
        description: Created.
        hasETag: true
    errors: [409, 412, 422, 429, 504]

  DELETE /api/v1/users/{name}:
    operationId: deleteUser
    tags: [users]
    summary: Delete a user with its persistent sessions, and disconnect the user's clients.
    description: Also cancels the user's delayed messages. No client can connect with this user name until all of that
      is removed.
    parameters:
      name:
        description: The user's name within the tenant, without a tenant/ prefix.
        minLength: 1
      keepSessions:
        description: Keep the sessions and the delayed messages, for a user that moves to another login method. Whoever
          logs in with this name can resume the sessions. The default is false.
        type: boolean
    headers: [ifMatch, prefer]
    responses:
      200: Deleted, and the request has `Prefer`.
      202:
        description: Deleted, but the cluster is still removing the sessions. It finishes by itself, also after a crash. To wait,
          repeat the request with the ETag as If-Match until the status is not 202; 412 means that it had finished.
        hasETag: true
      204: Deleted.
    errors: [404, 412, 504]

  POST /api/v1/import/users:
    operationId: importUsers
    tags: [users]
    summary: Create or replace up to 1000 users, all or none.
    description: At most 100 of the users may have a password instead of a passwordHash.
    responses:
      200: All users are stored.
    errors: [409, 422, 429, 504]

  POST /api/v1/export/users:
    operationId: exportUsers
    tags: [users]
    summary: Export users with their password hashes.
    description: Without a tenant, those of all tenants. The request changes nothing, and is audited.
    responses:
      200: One page, which may be empty. The last page has no cursor.
    errors: [422, 504]

schemas:
  User:
    properties:
      algorithm:
        enum: [scrypt, pbkdf2, scram, mosquitto, sha512, argon2id, bcrypt, salted, secret]
      revision:
        minimum: 1
        description: The revision of the last change. It is also the ETag.
      warnings:
        description: Reasons why the change may not have the intended effect.
      secret:
        description: The secret, if this request generated it.
  UserRequest:
    properties:
      password:
        minLength: 1
        description: Give exactly one of password, passwordHash and generate.
      passwordHash:
        description: A bcrypt hash, or a hash as in a password file of Apus or mosquitto.
      algorithm:
        enum: [scrypt, pbkdf2, scram]
        description: How password is hashed. scram also allows SCRAM-SHA-256 logins. The default is scrypt. Omit
          it with generate.
      tenant:
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
        description: An alternative to the query parameter.
      generate:
        description: Generate a random secret as the password. Only this response contains it.
  UserImport:
    properties:
      users:
        maxItems: 1000
        items:
          properties:
            name:
              minLength: 1
            tenant:
              pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
              description: Defaults to the query parameter.
            password:
              minLength: 1
              description: Give exactly one of password, passwordHash and generate.
            passwordHash:
              description: A bcrypt hash, or a hash as in a password file of Apus or mosquitto.
            generate:
              description: Generate a random secret as the password. Only this response contains it.
      keepExisting:
        description: Skip the users that exist, instead of replacing them. The default is false.
  Imported:
    properties:
      created:
        minimum: 0
      replaced:
        minimum: 0
      skipped:
        minimum: 0
        description: Bans that had expired already, or users that keepExisting left unchanged.
      warnings:
        description: Reasons why the change may not have the intended effect.
      secrets:
        description: The secrets that this request generated for users.
      unchanged:
        description: Those of the replaced records that were equal already. Absent if there are none.
  ExportedUserPage:
    additionalProperties: true
  ExportedUser:
    additionalProperties: true
