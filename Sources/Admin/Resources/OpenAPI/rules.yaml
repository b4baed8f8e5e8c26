operations:
  GET /api/v1/rules:
    operationId: showRules
    tags: [rules]
    summary: Show the stored rules of a tenant or of the whole cluster.
    parameters:
      tenant: tenantOrCluster
    responses:
      200:
        description: The rules.
        hasETag: true
    errors: [404]

  PUT /api/v1/rules:
    operationId: putRules
    tags: [rules]
    summary: Replace the stored rules of a tenant or of the whole cluster.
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

  DELETE /api/v1/rules:
    operationId: deleteRules
    tags: [rules]
    summary: Delete the stored rules of a tenant or of the whole cluster.
    description: Clients may then do everything that only these rules deny.
    parameters:
      tenant: tenantOrCluster
    headers: [ifMatch]
    responses:
      204: Deleted.
    errors: [404, 412, 504]

  GET /api/v1/rules/sets:
    operationId: listRules
    tags: [rules]
    summary: List who has stored rules, without the text.
    responses:
      200: One page of results.

  GET /api/v1/rules/file:
    operationId: showRuleFile
    tags: [rules]
    summary: Show the rule file that this node has loaded.
    responses:
      200: The file.
    errors: [404]

  POST /api/v1/rules/check:
    operationId: checkRules
    tags: [rules]
    summary: Check a draft of a rule set, and try a client and a topic against it.
    description: Nothing is stored. The trial also applies the other rule sets and this node's rule file.
    parameters:
      tenant: tenantOrCluster
    responses:
      200: The result.
    errors: [504]

schemas:
  Rules:
    properties:
      tenant:
        description: Absent for the rules of the whole cluster.
      format:
        enum: [apus, mosquitto]
      text:
        description: Only in the response to GET /api/v1/rules.
      byteCount:
        minimum: 0
      locked:
        description: True if the keys of the tenant cannot replace or delete the record.
      revision:
        minimum: 1
        description: The revision of the last change. It is also the ETag.
      warnings:
        description: Reasons why the change may not have the intended effect.
  RulesRequest:
    properties:
      text:
        description: The contents of a rule file.
      locked:
        description: False lets the keys of the tenant change the rules. The default is true for a key without a
          tenant, from cluster version 3 on.
      format:
        enum: [apus, mosquitto]
        description: The default is apus.
      keepIneffective:
        description: True stores a new deny rule although an earlier allow rule leaves it no effect. It is meant for
          restoring an export. By default, such a rule is refused with 422.
  RuleFile:
    properties:
      path:
        description: The value of authorisation.file.
      format:
        enum: [apus, mosquitto]
      text:
        description: The contents at the node's start or last reload.
  RuleCheckRequest:
    properties:
      text:
        description: The draft. It needs the role admin. Without it, the stored rules are tried.
      format:
        enum: [apus, mosquitto]
      try:
        properties:
          topic:
            minLength: 1
            description: A topic or a topic filter.
          user:
            description: The user name, with or without the prefix of its tenant.
          listener:
            description: The name of the listener, for rules with listener=.
          qos:
            minimum: 0
            maximum: 2
  RuleCheck:
    properties:
      revision:
        description: Of the stored set.
      trial:
        properties:
          notes:
            description: What else decides, such as a ban.
          results:
            items:
              properties:
                action:
                  enum: [connect, publish, subscribe]
                allowedNow:
                  description: With the stored rules.
                partly:
                  description: Some topics of the filter may be withheld.
                set:
                  enum: [file, cluster, tenant]
