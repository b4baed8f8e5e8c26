operations:
  GET /api/v1/cluster/nodes:
    operationId: listNodes
    tags: [cluster]
    summary: List the nodes of the cluster, as seen by the responding node.
    responses:
      200: The nodes. A standalone node lists only itself.
    errors: [504]

  GET /api/v1/cluster/ranges:
    operationId: listRanges
    tags: [cluster]
    summary: List the ranges, as seen by the responding node. Works without a majority.
    parameters:
      store:
        description: List only the ranges of this store.
        enum: [dist, inbox, retain, system]
    responses:
      200: All ranges, ordered by store and key.
    errors: [504]

  POST /api/v1/cluster/ranges/{range}/split:
    operationId: splitRange
    tags: [cluster]
    summary: Split a range in two.
    description: Refused with 422 if the key is at a boundary or outside the range (keyInvalid), and for the store
      system (storeNotSplittable). Refused with 409 if the range has no middle (singleKey), has been split meanwhile
      (staleVersion) or is being changed (changeInProgress), or if the store has the maximum number of ranges (tooManyRanges).
      After a 504, the range may have been split.
    requestBody:
      required: false
    responses:
      200: The split is committed.
    errors: [404, 409, 422, 504]

  POST /api/v1/cluster/ranges/{range}/verification:
    operationId: verifyRange
    tags: [cluster]
    summary: Start comparing the replicas of a range.
    description: 'Replicas that differ from a majority or are damaged are rebuilt. A verification that is in progress
      is not started again. Refused with 409 if the node has storage: memory (memoryStorage).'
    responses:
      202: The verification is running.
    errors: [404, 409, 504]

  GET /api/v1/cluster/ranges/{range}/verification:
    operationId: showVerification
    tags: [cluster]
    summary: Show the running or the latest verification of a range.
    description: The leader keeps the latest result in memory.
    responses:
      200: The verification.
    errors: [404, 409, 504]

  POST /api/v1/cluster/ranges/{range}/transfer:
    operationId: transferRange
    tags: [cluster]
    summary: Make a voter the leader of a range.
    description: Refused with 409 if the node is not a voter (notVoter) or is down, unfit or behind (nodeUnavailable),
      or if the range is being changed (changeInProgress). The request can safely be repeated.
    responses:
      200: The node leads the range.
    errors: [404, 409, 504]

  POST /api/v1/cluster/presplit:
    operationId: presplitStore
    tags: [cluster]
    summary: Split a store evenly until it has at least a given number of ranges.
    description: One request splits for about five seconds. Repeat it until isComplete is true; nothing continues
      in the background. A request that could split nothing gets 503 with the reason.
    responses:
      200: The progress so far.
    errors: [422, 504]

  GET /api/v1/cluster/balancer:
    operationId: showBalancer
    tags: [cluster]
    summary: Show the load of every loop and the balancer's recent decisions, as known to the responding node.
    responses:
      200: The state of the balancer.
    errors: [504]

  POST /api/v1/cluster/balancer/pause:
    operationId: pauseBalancer
    tags: [cluster]
    summary: Stop automatic splits and the spreading of leaders and homes on all nodes.
    description: 'Refused with 409 by a single node with storage: memory (memoryStorage).'
    responses:
      204: The balancer stays paused, even across restarts, until it is resumed.
    errors: [409, 504]

  DELETE /api/v1/cluster/balancer/pause:
    operationId: resumeBalancer
    tags: [cluster]
    summary: Resume a paused balancer.
    responses:
      204: The balancer is not paused.
    errors: [504]

  GET /api/v1/cluster/replicas:
    operationId: listReplicaCounts
    tags: [cluster]
    summary: Show the desired number of voters of each store, and how many ranges have it.
    responses:
      200: The counts, as seen by the responding node.
    errors: [504]

  PUT /api/v1/cluster/replicas/{store}:
    operationId: setVoters
    tags: [cluster]
    summary: Change the number of voters of each range of a store.
    description: Refused with 422 if the number is even (votersEven), and with 409 if fewer nodes are up and not
      leaving (tooFewNodes).
    parameters:
      store:
        enum: [dist, inbox, retain, system]
    responses:
      202: The number is committed. The ranges change in the background.
    errors: [404, 409, 422, 504]

  POST /api/v1/cluster/init:
    operationId: initCluster
    tags: [cluster]
    summary: Bootstrap a cluster on an empty node that is waiting for its seeds (cluster.join). Send this to one
      node only.
    responses:
      201: The node is serving, and other nodes can join it. A node that already belongs to a cluster, or reaches
        a seed that does, responds with 409 (clusterExists).
    errors: [409, 504]

  POST /api/v1/cluster/resume:
    operationId: resumeAfterRestore
    tags: [cluster]
    summary: Resume the sinks, sources and webhooks that a restore or a migration has paused.
    description: A sink or source that an operator has paused stays paused.
    responses:
      204: Nothing waits for this request any more.
    errors: [409, 504]

  GET /api/v1/cluster/login-requirement:
    operationId: showLoginRequirement
    tags: [cluster]
    summary: Show whether the cluster requires logins.
    description: The first node with a login method stores the requirement. Every node then requires an API key, and
      admits anonymous clients only if its configuration names anonymous.
    responses:
      200: The requirement.
    errors: [504]

  DELETE /api/v1/cluster/login-requirement:
    operationId: clearLoginRequirement
    tags: [cluster]
    summary: Let nodes without logins admit anonymous clients and requests from their own host again.
    description: Refused while a running node has a login method. A node that starts with one stores the requirement
      again.
    responses:
      204: The cluster does not require logins.
    errors: [409, 504]

  POST /api/v1/cluster/nodes/{node}/drain:
    operationId: drainNode
    tags: [cluster]
    summary: 'Drain a node: move its leaderships and clients to other nodes. It remains a voter.'
    responses:
      202: Draining has started. The node stays drained, even across restarts, until it is undrained.
    errors: [404, 409, 504]

  DELETE /api/v1/cluster/nodes/{node}/drain:
    operationId: undrainNode
    tags: [cluster]
    summary: Put a drained node back into service.
    responses:
      204: The node is no longer drained.
    errors: [404, 409, 504]

  POST /api/v1/cluster/nodes/{node}/leave:
    operationId: leaveCluster
    tags: [cluster]
    summary: Remove a running node. Other nodes take over its data and clients, then its process exits.
    responses:
      202: The node has started leaving. Its state is 'leaving' until its process exits. If it fails before that,
        it remains a member and continues leaving when it restarts.
    errors: [404, 409, 504]

  POST /api/v1/cluster/recover:
    operationId: recoverCluster
    tags: [cluster]
    summary: Remove permanently lost nodes. Ranges that have no majority without them continue from their most up-to-date
      surviving replica.
    description: Acknowledged data may be lost. Refused with 409 if a listed node is still alive (nodeAlive) or
      another member does not respond (nodeSilent). The request can safely be repeated.
    responses:
      200: 'A dry run: nothing was changed.'
      202: Recovery has started. If any range is recovered, all surviving nodes restart when it finishes.
    errors: [404, 409, 504]

  DELETE /api/v1/cluster/nodes/{node}:
    operationId: removeNode
    tags: [cluster]
    summary: Evict a dead node that will not return. If it does return with its data, it is rejected.
    parameters:
      force:
        description: Evict the node even if a range has no majority without it (otherwise 409, nodeNeeded). Such a
          range stays unavailable until it is recovered. The default is false.
        type: boolean
    responses:
      204: The node was evicted.
    errors: [404, 409, 504]

schemas:
  NodeList:
    properties:
      zones:
        description: The zones (cluster.zone) that the nodes name.
        items:
          properties:
            nodes:
              description: The IDs of the zone's nodes.
            mayFail:
              description: Whether every range would keep its majority, and clients would find a node, if all nodes
                of the zone failed now.
      pausedByRestore:
        description: What POST /cluster/resume would start, such as 'sink archive' and 'webhooks'. Absent if there is
          nothing.
      brokenLinks:
        description: The pairs of running nodes, by ID, of which 'to' does not hear 'from'. At most 256. A node
          that is cut off from all others is listed as down instead.
      toleratedFailures:
        description: How many more nodes, whichever they are, can fail while every range keeps a majority. Nodes
          that are catching up, excluded or stopping do not count. 0 with one or two nodes, with a full disk, or
          if a range currently has no majority.
  LoginRequirement:
    properties:
      isRequired:
        description: Whether the cluster has stored the requirement, which needs cluster version 10.
      nodesWithLogins:
        description: The names of the responding nodes that have a login method.
  Node:
    properties:
      name:
        description: The node's name (node.name). Several nodes may have the same one. Empty if the node has not
          registered it yet.
      address:
        description: The node's links address. Empty for a standalone node.
      zone:
        description: The node's zone (cluster.zone). Empty if it names none.
      state:
        enum: [up, down, leaving]
      role:
        enum: [full, front, store]
        description: The node's cluster.role. A front node is no longer listed once it has been declared dead.
      isSelf:
        description: True for the node that served this request.
      isJoining:
        description: True for a front node that is starting. Its state is down until then.
      starts:
        minimum: 0
        description: The number of times that the node has started (its epoch). Always 1 for a front node.
      rangesLed:
        minimum: 0
        description: The number of ranges that the node leads.
      rangesVoted:
        minimum: 0
        description: The number of ranges in which the node is a voter.
      rangesFollowed:
        minimum: 0
        description: The number of ranges in which the node is a learner (a non-voting replica).
      version:
        description: The node's Apus version. Empty if the node has not reported it yet.
      clientAddress:
        description: The address at which clients reach this particular node (cluster.clientAddress). May be empty.
      clients:
        minimum: 0
        description: The number of connected clients, as of a few seconds ago.
      isDrained:
        description: True if an operator has drained the node.
      isExcluded:
        description: True if the node runs, but serves no clients because one of its links is broken.
      isCatchingUp:
        description: True if the node's replicas are behind their leaders.
      isUnfit:
        description: True if the node runs, but should lead no range.
      unfitReason:
        description: 'Why the node is unfit: stopping, excluded, hungDisk, unreachablePeer, fullDisk, slowDisk,
          drained, crashLoop, stuckLoop or unknown. Empty if it is fit.'
      isRecovering:
        description: True if the fault has ended, and the node is unfit only until its hold-off ends.
      isDiskFull:
        description: True if the node can store no more, because it is out of disk space or memory.
      isReachable:
        description: True if the node is alive and responding, as seen by the node that served this request. Unlike
          'state', this can change without a majority.
  Range:
    properties:
      id:
        description: Such as inbox-3.
      store:
        enum: [dist, inbox, retain, system]
      startKey:
        description: The first key, in hexadecimal. Empty for the first range of a store.
      endKey:
        description: The first key of the next range. Absent for the last range of a store.
      boundaryVersion:
        description: Increases with every split.
      leader:
        description: The leader's node ID. Absent if no reachable node is known to be the leader.
      livingVoters:
        description: The number of reachable voters.
      toleratedFailures:
        description: How many more voters can fail while the range keeps a majority.
      homeLoop:
        description: The loop that runs the range on the leader's node, from 0. Absent if it is not known.
      bytes:
        description: The stored bytes. Like keys and load, it is a few seconds old, and absent until the leader
          has reported.
      keys:
        description: The stored sessions, routes or retained messages.
      load:
        description: Operations per second.
  SplitRequest:
    properties:
      key:
        description: The range is split at the first valid key at or after this one, in hexadecimal. By default
          it is split in the middle of its data.
      boundaryVersion:
        description: Split only if the range has this boundary version. This makes a retry safe.
        minimum: 1
        maximum: 9223372036854775807
  Split:
    properties:
      range:
        description: The lower half, which keeps its ID.
      newRange:
        description: The upper half.
      key:
        description: The first key of the upper half, in hexadecimal.
  Verification:
    properties:
      state:
        enum: [none, running, consistent, incomplete, repairing, unresolved]
        description: 'incomplete: no fault was found, but a replica gave no checksum. repairing: faulty replicas
          are being rebuilt. unresolved: no sound majority can rebuild them, and nothing was changed.'
      startedAt:
        description: Milliseconds since 1970.
      logIndex:
        description: The log index at which the replicas were compared.
      replicas:
        items:
          properties:
            finding:
              enum: [agrees, differs, damaged, unavailable]
            checksum:
              description: 16 hexadecimal digits.
            rows:
              description: The number of rows that were compared.
  TransferRequest:
    properties:
      node:
        type: [integer, string]
        description: The ID or name of the new leader.
        minimum: 1
        required: true
  PresplitRequest:
    properties:
      store:
        enum: [dist, inbox, retain]
        required: true
      count:
        minimum: 1
        maximum: 1024
        required: true
  Presplit:
    properties:
      store:
        enum: [dist, inbox, retain, system]
      ranges:
        description: The number of ranges that the store has now.
  Balancer:
    properties:
      decisions:
        description: The latest decisions since the responding node started, oldest first.
  LoopLoad:
    properties:
      utilizationPercent:
        description: The share of the time that the loop spent working.
      load:
        description: Operations per second of the ranges that the loop leads.
  BalancerDecision:
    properties:
      decidedAt:
        description: Milliseconds since 1970.
      action:
        enum: [split, transferLeader, moveHome, postponeSplit]
      node:
        description: The node that decided.
      loop:
        description: The loop that decided.
      load:
        description: The range's operations per second.
      sourceAmount:
        description: For a move, the load or number of ranges at its source. For a split, the load expected in the
          busier half.
      targetAmount:
        description: The same for the target of a move, or for the quieter half.
  ReplicaCounts:
    properties:
      stores:
        items:
          properties:
            store:
              enum: [dist, inbox, retain, system]
            voters:
              description: The desired number of voters of each range.
            rangesComplete:
              description: The ranges that have the desired number of voters.
      availableNodes:
        description: The nodes that are up and not leaving.
  VotersRequest:
    properties:
      voters:
        minimum: 1
        maximum: 7
        enum: [1, 3, 5, 7]
        required: true
  Bootstrap:
    properties:
      node:
        description: The node's ID.
  RecoveryRequest:
    properties:
      lostNodes:
        minItems: 1
        items:
          type: [integer, string]
          description: A node ID or name.
          minimum: 1
          maximum: 9223372036854775807
        required: true
      acceptDataLoss:
        description: The default is false.
  Recovery:
    properties:
      lostEntirely:
        description: Key spans with no surviving replica. They restart as empty ranges.
