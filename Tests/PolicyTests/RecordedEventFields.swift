/// The kind and the fields of each event of `EventFieldTests`, with the values as JSON.
let recordedEventFields = """
    AUTH_ERROR reason="a"
    ENHANCED_AUTH_ABORT_BY_CLIENT
    UNAUTHENTICATED_CLIENT
    NOT_AUTHORIZED_CLIENT
    CHANNEL_ERROR cause="a"
    CONNECT_TIMEOUT
    IDENTIFIER_REJECTED
    MALFORMED_CLIENT_IDENTIFIER
    PROTOCOL_ERROR statement="a"
    MALFORMED_USERNAME
    MALFORMED_WILL_TOPIC
    UNACCEPTED_PROTOCOL_VER
    CLIENT_CONNECTED sessionID="a" keepAlive=1 cleanStart=true sessionPresent=false hasWill=true
    BAD_PACKET cause="a"
    BY_CLIENT withoutDisconnect=true
    BY_SERVER
    SERVER_BUSY reason="a"
    RESOURCE_THROTTLED reason="a"
    CLIENT_CHANNEL_ERROR cause="a"
    IDLE keepAlive=1
    INBOX_TRANSIENT_ERROR reason="a"
    INVALID_TOPIC topic="a"
    MALFORMED_TOPIC topic="a"
    INVALID_TOPIC_FILTER filter="a"
    MALFORMED_TOPIC_FILTER filter="a"
    KICKED kicker="a"
    SERVER_REDIRECTED isPermanent=true serverReference="a"
    RE_AUTH_FAILED reason="a"
    NO_PUB_PERMISSION topic="a" qos=1 retain=true
    PROTOCOL_VIOLATION statement="a"
    EXCEED_RECEIVING_LIMIT limit=1
    EXCEED_PUB_RATE limit=1
    TOO_LARGE_SUBSCRIPTION max=1 actual=2
    TOO_LARGE_UNSUBSCRIPTION max=1 actual=2
    OVERSIZE_PACKET_DROPPED packetType="a" size=1
    PING_REQ answered=true
    SUB_ACKED packetID=1 filters=["a"] granted=["b"]
    UNSUB_ACKED packetID=1 filters=["a"]
    SUB_STALLED queuedBytes=1 unconfirmedCount=2
    DISCARD rateLimit=1 topic="a" qos=2
    WILL_DISTED topic="a" qos=1 size=2
    WILL_DIST_ERROR topic="a" qos=1 reason="b"
    QOS0_DIST_ERROR topic="a" size=1 reason="b"
    QOS1_DIST_ERROR topic="a" size=1 reason="b"
    QOS2_DIST_ERROR topic="a" size=1 reason="b"
    PUB_ACKED packetID=1 topic="a" size=2
    PUB_ACK_DROPPED packetID=1 topic="a"
    PUB_RECED packetID=1 topic="a" size=2
    PUB_REC_DROPPED packetID=1 topic="a"
    MSG_RETAINED topic="a" isWill=true qos=1 size=2
    RETAIN_MSG_CLEARED topic="a" isWill=true
    RETAIN_MSG_MATCHED filter="a" qos=1 count=2
    MSG_RETAINED_ERROR topic="a" isWill=true reason="b"
    MATCH_RETAIN_ERROR filter="a" reason="b"
    QOS0_PUSHED topic="a" filter="b" size=1
    QOS0_DROPPED topic="a" filter="b" size=1 reason="overflow"
    QOS1_PUSHED packetID=1 isDup=true topic="a" filter="b" size=2
    QOS1_DROPPED topic="a" filter="b" size=1 reason="overflow"
    QOS1_PUSH_ERROR packetID=1 reason="a"
    QOS1_CONFIRMED packetID=1 delivered=true
    QOS2_PUSHED packetID=1 isDup=true topic="a" filter="b" size=2
    QOS2_RECEIVED packetID=1
    QOS2_DROPPED topic="a" filter="b" size=1 reason="overflow"
    QOS2_PUSH_ERROR packetID=1 reason="a"
    QOS2_CONFIRMED packetID=1 delivered=true
    PUB_ACTION_DISALLOW topic="a" qos=1 isWill=true isRetain=false
    SUB_ACTION_DISALLOW filter="a" qos=1
    UNSUB_ACTION_DISALLOW filter="a"
    ACCESS_CONTROL_ERROR cause="a"
    DISTED topic="a" messages=1 fanout=2
    DIST_ERROR topic="a" messages=1 code="b"
    DELIVERED receiver="a" messages=1
    DELIVER_ERROR receiver="a" messages=1 reason="b"
    PERSISTENT_FANOUT_THROTTLED topic="a" max=1
    PERSISTENT_FANOUT_BYTES_THROTTLED topic="a" maxBytes=1
    GROUP_FANOUT_THROTTLED topic="a" max=1
    MATCHED filter="a" receiver="b"
    MATCH_ERROR filter="a" receiver="b" reason="c"
    UNMATCHED filter="a" receiver="b"
    UNMATCH_ERROR filter="a" receiver="b" reason="c"
    OVERFLOWED isOldest=true dropCount=1
    OUT_OF_TENANT_RESOURCE resource="TotalConnections"
    MQTT_SESSION_START sessionID="a" isStored=true
    MQTT_SESSION_STOP sessionID="a" isStored=true
    SESSION_TAKEN_OVER sessionID="a"
    SESSION_EXPIRED sessionID="a"
    SLOW_CONSUMER queuedMessages=1 queuedBytes=2
    MESSAGE_DROPPED topic="a" qos=1 reason="overflow"
    RETAINED_DROPPED topic="a" reason="overflow"
    STALE_SERVED topic="a"
    SETTINGS_CHANGED settings=["a"]
    RELOADED subject="a"
    RELOAD_FAILED subject="a" reason="b"
    CERTIFICATE_EXPIRING path="a" days=1
    ACCEPT_PAUSED listener="a" reason="b"
    ACCEPT_RESUMED listener="a"
    OVERLOAD_STARTED resource="a" value=1 limit=2
    OVERLOAD_ENDED resource="a"
    RANGE_RECOVERED range="a" lastIndex=1
    WRITE_TIMEOUT unsentBytes=1
    PUBLISH_REFUSED packetID=1 code="a"
    SUBSCRIBE_REFUSED packetType="a" filter="b" code="c"
    STORED_DROPPED reason="expired"
    TENANT_DERIVED username="a"
    CLUSTER_CONFIGURATION_DIFFERS differences=["a"]
    BALANCER_DECISION action="a" range="b" reason="c" outcome="d" source="e" target="f" load=1 \
    bytes=2 keys=3 sourceAmount=4 targetAmount=5
    AUDIT method="a" target="b" status=1
    NODE_JOINED name="m" address="m:1" node=1
    NODE_STOPPING name="m" address="m:1" node=1 detail="announced an orderly shutdown"
    NODE_DOWN name="m" address="m:1" node=1 detail="stopped responding without a shutdown: it \
    crashed, hangs or is cut off"
    NODE_BACK name="m" address="m:1" node=1
    NODE_DRAINED name="m" address="m:1" node=1
    NODE_UNDRAINED name="m" address="m:1" node=1
    NODE_LEAVING name="m" address="m:1" node=1
    NODE_LEFT name="m" address="m:1" node=1
    NODE_EVICTED name="m" address="m:1" node=1
    QUORUM_LOST ranges=1 totalRanges=2 unreachable=["m (m:1)"] detail="too few voters respond; \
    start or reconnect the unreachable nodes"
    QUORUM_REGAINED seconds=1
    REPLICA_DIVERGED range="a" node=1 logIndex=2 detail="differs from the majority, and is being \
    rebuilt"
    REPLICA_DAMAGED range="a" node=1 detail="the node's files are damaged; check its disk"
    RANGE_UNRESOLVED range="a" nodes=["1"] detail="no sound majority can rebuild these replicas, \
    so nothing was changed; run 'apus ctl cluster verify'"
    QUEUE_NEARLY_FULL queuedMessages=1
    SUBSCRIBER_ISOLATED seconds=1
    LINK_BROKEN from="m (m:1)" to="2 (o:1)" excluded=["m (m:1)"]
    LINK_RESTORED from="m (m:1)" to="2 (o:1)"
    REBALANCE state="a" disconnected=1 atRisk=2 detail="b"
    FLAPPING_BANNED seconds=1
    AUDIT method="a" target="b" status=1 code="h" key="c" keySource="d" keyTenant="e" role="f" \
    peer="g" detail="i"
    AUDIT method="" target="" status=0
    NODE_DOWN name="" address="a" node=9223372036854775807 detail="restarted without a shutdown"
    NODE_DOWN name="" address="a" node=9223372036854775807 detail="has not responded since this \
    node started"
    QUORUM_LOST ranges=1 totalRanges=2 unreachable=[] detail="no leader responds although all \
    nodes are reachable; check their disks and load"
    REPLICA_DAMAGED range="" node=9223372036854775807 detail="the node's files are damaged; \
    check its disk"
    SETTINGS_CHANGED settings=[]
    STALE_SERVED topic=""
    """
