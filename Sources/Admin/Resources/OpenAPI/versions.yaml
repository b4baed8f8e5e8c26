operations:
  GET /api/v1/cluster/version:
    operationId: showClusterVersion
    tags: [cluster]
    summary: Show the active cluster version and the versions that each node works with.
    responses:
      200: The versions, as seen by the responding node.
    errors: [504]

  POST /api/v1/cluster/finalize:
    operationId: finalizeUpgrade
    tags: [cluster]
    summary: Finish an upgrade by activating the new cluster version.
    description: Nodes cannot be rolled back afterwards. Refused with 409 (upgradeIncomplete) while a node is down
      or not upgraded. Changes nothing if no node offers a later version.
    responses:
      200: The version is active.
    errors: [409, 504]

schemas:
  ClusterVersion:
    additionalProperties: true
    properties:
      activeVersion:
        description: No node writes anything of a later version.
      targetVersion:
        description: The newest version that any node works with.
      canFinalize:
        description: Whether finalizing would raise the active version now.
      nodes:
        items:
          additionalProperties: true
          properties:
            release:
              description: Such as 0.4.0. Empty if it is unknown.
            oldestVersion:
              description: Absent until the node has registered its versions.
            newestVersion:
              description: Absent until the node has registered its versions.
            isCurrent:
              description: Whether the node is up and has registered its versions since it started.
  FinalizedUpgrade:
    additionalProperties: true
