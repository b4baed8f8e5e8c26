operations:
  GET /api/v1/tenants:
    operationId: listTenants
    tags: [tenants]
    summary: List the tenants that have settings, a record, a session or a retained message.
    parameters:
      rates:
        description: Include the traffic of each tenant, as an average over ten recent seconds.
        type: boolean
      seconds:
        description: Include the traffic of each tenant, measured now for this long.
        type: integer
        minimum: 1
        maximum: 10
    responses:
      200: One page of results.

  GET /api/v1/tenants/{name}:
    operationId: showTenant
    tags: [tenants]
    summary: Show a tenant with its stored and effective settings.
    parameters:
      name:
        description: The name of the tenant.
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
    responses:
      200:
        description: The tenant.
        hasETag: true
    errors: [404]

  PUT /api/v1/tenants/{name}:
    operationId: putTenant
    tags: [tenants]
    summary: Create a tenant, or replace all of its stored settings.
    parameters:
      name:
        description: The name of the tenant.
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
    headers: [ifMatch, ifNoneMatch]
    responses:
      200:
        description: Replaced.
        hasETag: true
      201:
        description: Created.
        hasETag: true
    errors: [409, 412, 422, 429, 504]

  PATCH /api/v1/tenants/{name}:
    operationId: patchTenant
    tags: [tenants]
    summary: Change some settings and keep the others. Creates the tenant if it is not stored.
    parameters:
      name:
        description: The name of the tenant.
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
    headers: [ifMatch, ifNoneMatch]
    responses:
      200:
        description: Replaced.
        hasETag: true
      201:
        description: Created.
        hasETag: true
    errors: [409, 412, 422, 429, 504]

  DELETE /api/v1/tenants/{name}:
    operationId: deleteTenant
    tags: [tenants]
    summary: Delete a tenant.
    description: Delete its sinks, sources, streams and declared groups first. Until PUT or PATCH creates the tenant
      again, its clients and publishes are refused, and a request that stores a record for it gets 409. The tenant
      default is refused only during its purge.
    parameters:
      name:
        description: The name of the tenant.
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
      purge:
        description: Also delete the tenant's API keys, users, bans, rules, persistent sessions, queues, and retained and
          delayed messages, and discard its wills. Without it, a tenant that has any of them except wills gets 409. The
          default is false.
        type: boolean
    headers: [ifMatch, prefer]
    responses:
      200: Deleted, and the request has `Prefer`.
      202:
        description: Deleted, but the cluster is still removing the data. It finishes by itself, also after a crash. To wait,
          repeat the request with the ETag as If-Match until the status is not 202; 412 means that it had finished.
        hasETag: true
      204: Deleted.
    errors: [404, 409, 412, 504]

  PUT /api/v1/tenants/{name}/deletion:
    operationId: importTenantDeletion
    tags: [tenants]
    summary: Refuse a tenant that another cluster has deleted, until it is created again.
    description: An import calls this. It deletes nothing, and a tenant that exists gets 409.
    parameters:
      name:
        description: The name of the tenant.
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
    responses:
      204: The tenant counts as deleted.
    errors: [409, 429, 504]

  GET /api/v1/tenant-settings:
    operationId: listTenantSettings
    tags: [tenants]
    summary: Describe the settings that a tenant can have.
    responses:
      200: The result.
    errors: [504]

  GET /api/v1/usage:
    operationId: listUsage
    tags: [tenants]
    summary: List the messages and bytes that each node has counted for each tenant.
    description: The limit counts tenants, and a tenant has a row for each node that has served it. Deleted tenants
      are not listed.
    responses:
      200: One page of results.
    errors: [504]

  GET /api/v1/tenants/{name}/usage:
    operationId: tenantUsage
    tags: [tenants]
    summary: Show a tenant's traffic and its use of quotas.
    parameters:
      name:
        description: The name of the tenant.
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
    responses:
      200: The result.
    errors: [504]

  GET /api/v1/tenants/{name}/history:
    operationId: tenantHistory
    tags: [tenants]
    summary: Show a tenant's traffic in the last hour.
    parameters:
      name:
        description: The name of the tenant.
        pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$
      since:
        description: Only samples after this time, in milliseconds since 1970.
        type: integer
        minimum: 0
    responses:
      200: The result.
    errors: [504]

schemas:
  Purge:
    properties:
      complete:
        description: Whether the removal has finished, so that the name can be used again.
      sessions:
        minimum: 0
        description: The number of persistent sessions that the request has found to remove. Absent if it has not counted
          them.
      revision:
        minimum: 1
        description: Identifies the removal while it is not complete.
      warnings:
        description: The other ways in which the name of a deleted user can still log in.
  Tenant:
    properties:
      settings:
        description: Settings and quotas by name, as listed in the configuration reference. A value is a Boolean,
          an integer, or text as in the configuration file, such as "4MiB" or "unlimited".
      effectiveSettings:
        description: Every setting with the value that is in force on this node. Not in lists.
      users:
        minimum: 0
        description: The number of stored users.
      bans:
        minimum: 0
      keys:
        minimum: 0
      isBeingPurged:
        description: Present while the data of the deleted tenant is being removed.
      isDeleted:
        description: Present if the tenant was deleted and not created again. After its purge, such a tenant is shown
          only if the configuration file names it.
      revision:
        minimum: 1
        description: Absent if the tenant is not stored.
      warnings:
        description: Reasons why the change may not have the intended effect.
      source:
        enum: [store, file, builtIn, implicit]
        description: 'implicit: nobody has created the tenant.'
      fileSettings:
        description: The tenant's entry in this node's configuration.
      inheritedSettings:
        description: Every value without the stored settings. Not in lists.
      connections:
        description: Only in lists.
  TenantRates:
    description: Per second, in a sample of 10 seconds.
    properties:
      messagesIn:
        minimum: 0
      messagesOut:
        minimum: 0
      bytesIn:
        minimum: 0
      bytesOut:
        minimum: 0
      dropped:
        minimum: 0
  TenantRequest:
    properties:
      settings:
        description: Settings and quotas by name, as listed in the configuration reference. A value is a Boolean,
          an integer, or text as in the configuration file, such as "4MiB" or "unlimited".
  TenantPatch:
    properties:
      settings:
        description: Settings and quotas by name, as listed in the configuration reference. A value is a Boolean,
          an integer, or text as in the configuration file, such as "4MiB" or "unlimited".
      reset:
        description: The names of settings that return to their configured or default value.
  Setting:
    properties:
      type:
        enum: [flag, number, choice, text]
      default:
        type: [boolean, integer, string]
      choices:
        description: All values, or the words that a number can also be.
      applies:
        description: When a change takes effect.
  UsageRow:
    description: Messages are those from clients and the API, and those to clients. Events and the messages of sinks
      and sources do not count. Bytes are those of all MQTT packets.
    properties:
      since:
        minimum: 0
        description: When the counters were 0, in milliseconds since 1970. A restart of the node or a purge of the
          tenant renews it. The counters of one node, tenant and since never fall.
  TenantUsage:
    properties:
      connections:
        minimum: 0
      totals:
        description: Since each node started, or the tenant was purged.
        properties:
          dropped:
            minimum: 0
      quotas:
        items:
          properties:
            used:
              minimum: 0
              description: For a quota per node, the use on the fullest node.
            limit:
              minimum: 0
              description: Absent if unlimited.
  TenantSampleHistory:
    name: TenantHistory
    properties:
      time:
        minimum: 0
        description: Milliseconds since 1970.
      intervalSeconds:
        minimum: 0
  TenantSample:
    properties:
      time:
        minimum: 0
        description: Milliseconds since 1970.
      gauges:
        properties:
          connections:
            minimum: 0
