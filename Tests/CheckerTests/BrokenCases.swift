import Checker

/// Minimal histories that violate an invariant, each with the lines that prove the violation.
enum BrokenCases {
    static let all =
        causes + stored + orders + retained + connections + wills + others + SoakCases.broken

    /// Client `a` on connection 1 and client `b` on connection 2, which subscribes to `t`.
    private static let pair = """
        1 connect client=a
        1 connected
        2 connect client=b
        2 connected
        2 subscribe s1 filter=t qos=2
        2 ok s1

        """

    private static let causes = [
        Case(
            name: "a message that was never published", history: pair + "2 deliver m1 topic=t",
            broken: .cause, proofLines: [7]),
        Case(
            name: "published after UNSUBACK",
            history: pair + """
                2 unsubscribe u1 filter=t
                2 ok u1
                1 publish m1 topic=t qos=1
                2 deliver m1 topic=t qos=1
                """, broken: .cause, proofLines: [5, 8, 9, 10]),
        Case(
            name: "subscribed after the publish was acknowledged",
            history: """
                1 connect client=a
                1 connected
                1 publish m1 topic=t qos=1
                1 ok m1
                1 subscribe s1 filter=t qos=1
                1 deliver m1 topic=t qos=1
                """, broken: .cause, proofLines: [3, 4, 5, 6]),
        Case(
            name: "delivered with the wrong topic",
            history: pair + """
                1 publish m1 topic=t
                2 deliver m1 topic=u
                """, broken: .cause, proofLines: [7, 8]),
        Case(
            name: "a higher QoS than published",
            history: pair + """
                1 publish m1 topic=t qos=1
                2 deliver m1 topic=t qos=2
                """, broken: .cause, proofLines: [5, 7, 8]),
        Case(
            name: "a lower QoS than granted",
            history: pair + """
                1 publish m1 topic=t qos=1
                2 deliver m1 topic=t
                """, broken: .cause, proofLines: [5, 7, 8]),
        Case(
            name: "a publish that was refused",
            history: pair + """
                1 publish m1 topic=t qos=1
                1 fail m1
                2 deliver m1 topic=t qos=1
                """, broken: .cause, proofLines: [7, 8, 9]),
        Case(
            name: "expired",
            history: pair + """
                1 publish m1 topic=t qos=1 expiry=10
                1 ok m1
                @30 2 deliver m1 topic=t qos=1
                """, broken: .cause, proofLines: [7, 8, 9]),
        Case(
            name: "QoS 0 twice",
            history: pair + """
                1 publish m1 topic=t
                2 deliver m1 topic=t
                2 deliver m1 topic=t
                """, broken: .cause, proofLines: [7, 8, 9]),
        Case(
            name: "its own message in spite of no-local",
            history: """
                1 connect client=a
                1 connected
                1 subscribe s1 filter=t no-local=1
                1 ok s1
                1 publish m1 topic=t
                1 deliver m1 topic=t
                """, broken: .cause, proofLines: [3, 5, 6]),
    ]

    private static let stored = [
        Case(
            name: "lost while the session was offline",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 subscribe s1 filter=t qos=1
                1 ok s1
                1 closed
                2 connect client=b
                2 connected
                2 publish m1 topic=t qos=1
                2 ok m1
                3 connect client=a clean=0 expiry=never
                3 connected resumed=1
                0 settled
                """, broken: .storedDelivery, proofLines: [4, 8, 9]),
        Case(
            name: "lost while a CONNECT that requested the same session had no response",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 subscribe s1 filter=t qos=1
                1 ok s1
                1 closed
                2 connect client=a clean=0 expiry=never
                2 closed
                3 connect client=b
                3 connected
                3 publish m1 topic=t qos=1
                3 ok m1
                4 connect client=a clean=0 expiry=never
                4 connected resumed=1
                0 bounds limbo=0
                0 settled
                """, broken: .storedDelivery, proofLines: [4, 10, 11]),
        Case(
            name: "a non-expiring session is lost, whichever CONNECT took effect",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 closed
                2 connect client=a clean=0 expiry=never
                2 closed
                3 connect client=a clean=0 expiry=never
                3 connected resumed=0
                """, broken: .sessionExpiry, proofLines: [1, 2, 6, 7]),
        Case(
            name: "dropped because of a broker error",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 subscribe s1 filter=t qos=1
                1 ok s1
                1 publish m1 topic=t qos=1
                1 ok m1
                0 drop m1 client=a reason=storeError
                0 settled
                """, broken: .storedDelivery, proofLines: [4, 5, 6, 7]),
        Case(
            name: "overtaken and never delivered, in a history that is not settled",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 subscribe s1 filter=t qos=1
                1 ok s1
                1 publish m1 topic=t qos=1
                1 ok m1
                1 publish m2 topic=t qos=1
                1 deliver m2 topic=t qos=1
                """, broken: .storedDelivery, proofLines: [5, 6, 7, 8]),
        Case(
            name: "lost by a session that is connected all the time",
            history: pair + """
                1 publish m1 topic=t qos=1
                1 ok m1
                0 settled
                """, broken: .subscribed, proofLines: [6, 7, 8]),
        Case(
            name: "QoS 2 twice",
            history: pair + """
                1 publish m1 topic=t qos=2
                2 deliver m1 topic=t qos=2
                2 deliver m1 topic=t qos=2
                """, broken: .exactlyOnce, proofLines: [7, 8, 9]),
        Case(
            name: "QoS 2 again after it was released",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 subscribe s1 filter=t qos=2
                1 ok s1
                1 publish m1 topic=t qos=2
                1 deliver m1 topic=t qos=2
                1 ack m1
                1 closed
                2 connect client=a clean=0 expiry=never
                2 connected resumed=1
                2 deliver m1 topic=t qos=2 dup=1
                """, broken: .exactlyOnce, proofLines: [5, 6, 7, 11]),
    ]

    private static let orders = [
        Case(
            name: "overtaken on one connection",
            history: pair + """
                1 publish m1 topic=t
                1 publish m2 topic=t
                2 deliver m2 topic=t
                2 deliver m1 topic=t
                """, broken: .order, proofLines: [7, 8, 9, 10]),
        Case(
            name: "overtaken by a message of the next connection",
            history: pair + """
                1 publish m1 topic=t qos=1
                1 ok m1
                1 closed
                3 connect client=a
                3 connected
                3 publish m2 topic=t qos=1
                2 deliver m2 topic=t qos=1
                2 deliver m1 topic=t qos=1
                """, broken: .order, proofLines: [7, 12, 13, 14]),
    ]

    private static let retained = [
        Case(
            name: "an old value",
            history: """
                1 connect client=a
                1 connected
                1 publish m1 topic=t qos=1 retain=1
                1 ok m1
                1 publish m2 topic=t qos=1 retain=1
                1 ok m2
                1 subscribe s1 filter=t qos=1
                1 deliver m1 topic=t qos=1 retain=1
                """, broken: .retained, proofLines: [3, 4, 5, 6, 7, 8]),
        Case(
            name: "a value that was cleared",
            history: """
                1 connect client=a
                1 connected
                1 publish m1 topic=t qos=1 retain=1
                1 ok m1
                1 publish m2 topic=t qos=1 retain=1 empty=1
                1 ok m2
                1 subscribe s1 filter=t qos=1
                1 deliver m1 topic=t qos=1 retain=1
                """, broken: .retained, proofLines: [3, 4, 5, 6, 7, 8]),
        Case(
            name: "a new value, then the old one again",
            history: """
                1 connect client=a
                1 connected
                1 publish m1 topic=t qos=1 retain=1
                1 publish m2 topic=t qos=1 retain=1
                2 connect client=b
                2 connected
                2 subscribe s1 filter=t qos=1
                2 deliver m2 topic=t qos=1 retain=1
                3 connect client=c
                3 connected
                3 subscribe s2 filter=t qos=1
                3 deliver m1 topic=t qos=1 retain=1
                4 connect client=d
                4 connected
                4 subscribe s3 filter=t qos=1
                4 deliver m2 topic=t qos=1 retain=1
                """, broken: .retained, proofLines: [3, 4, 8, 11, 12, 15, 16]),
        Case(
            name: "no value for a new subscriber",
            history: """
                1 connect client=a
                1 connected
                1 publish m1 topic=t qos=1 retain=1
                1 ok m1
                1 subscribe s1 filter=t qos=1
                1 ok s1
                0 settled
                """, broken: .retained, proofLines: [3, 4, 5, 6]),
        Case(
            name: "delivered as retained but not published as retained",
            history: pair + """
                1 publish m1 topic=t
                2 deliver m1 topic=t retain=1
                """, broken: .retained, proofLines: [7, 8]),
        Case(
            name: "a replay to a shared subscription",
            history: """
                1 connect client=a
                1 connected
                1 publish m1 topic=t qos=1 retain=1
                1 ok m1
                1 subscribe s1 filter=$share/g/t qos=1
                1 deliver m1 topic=t qos=1 retain=1
                """, broken: .retained, proofLines: [3, 6]),
    ]

    private static let connections = [
        Case(
            name: "the old connection stays alive after a takeover",
            history: """
                1 connect client=a
                1 connected
                2 connect client=a
                2 connected
                1 publish m1 topic=t qos=1
                1 ok m1
                """, broken: .oneConnection, proofLines: [2, 4, 5, 6]),
        Case(
            name: "two concurrent connections are both alive",
            history: """
                1 connect client=a
                2 connect client=a
                1 connected
                2 connected
                1 publish m1 topic=t qos=1
                2 publish m2 topic=t qos=1
                1 ok m1
                2 ok m2
                """, broken: .oneConnection, proofLines: [3, 4, 5, 6, 8]),
        Case(
            name: "a session is lost before it expires",
            history: """
                1 connect client=a clean=0 expiry=60
                1 connected
                1 closed
                2 connect client=a clean=0 expiry=60
                2 connected
                """, broken: .sessionExpiry, proofLines: [1, 2, 4, 5]),
        Case(
            name: "a session is resumed long after it expired",
            history: """
                1 connect client=a clean=0 expiry=60
                1 connected
                1 disconnect d1
                1 ok d1
                1 closed
                @99 2 connect client=a clean=0 expiry=60
                2 connected resumed=1
                """, broken: .sessionExpiry, proofLines: [1, 3, 6, 7]),
        Case(
            name: "an old session for a clean start",
            history: """
                1 connect client=a clean=0 expiry=60
                1 connected
                1 closed
                2 connect client=a
                2 connected resumed=1
                """, broken: .sessionExpiry, proofLines: [4, 5]),
        Case(
            name: "a session that never existed is resumed",
            history: """
                1 connect client=a clean=0 expiry=60
                1 connected resumed=1
                """, broken: .sessionExpiry, proofLines: [1, 2]),
    ]

    /// Client `w` on connection 1 subscribes to wills. Client `a` on connection 2 has a will.
    private static let will = """
        1 connect client=w
        1 connected
        1 subscribe s1 filter=will qos=1
        1 ok s1
        2 connect client=a clean=0 expiry=99 keepalive=4 will=w1 will-topic=will will-qos=1
        2 connected

        """

    private static let wills = [
        Case(
            name: "no will for a connection that failed",
            history: will + """
                2 closed
                @60 0 settled
                """, broken: .will, proofLines: [4, 5, 7]),
        Case(
            name: "a will in spite of DISCONNECT",
            history: will + """
                2 disconnect d1
                2 ok d1
                1 deliver w1 topic=will qos=1
                """, broken: .will, proofLines: [5, 7, 9]),
        Case(
            name: "a will of a client that is still connected",
            history: will + """
                1 deliver w1 topic=will qos=1
                2 publish m1 topic=t qos=1
                2 ok m1
                """, broken: .will, proofLines: [5, 7, 8]),
        Case(
            name: "a will twice",
            history: will + """
                2 closed
                1 deliver w1 topic=will qos=1
                1 deliver w1 topic=will qos=1
                """, broken: .will, proofLines: [5, 8, 9]),
        Case(
            name: "a delayed will although the client reconnected",
            history: will.replacing("will-qos=1", with: "will-qos=1 will-delay=30") + """
                2 closed
                3 connect client=a clean=0 expiry=99
                3 connected resumed=1
                1 deliver w1 topic=will qos=1
                """, broken: .will, proofLines: [5, 9, 10]),
    ]

    /// Clients `a` and `b` share a subscription.
    private static let group = """
        1 connect client=a
        1 connected
        2 connect client=b
        2 connected
        1 subscribe s1 filter=$share/g/t qos=1
        1 ok s1
        2 subscribe s2 filter=$share/g/t qos=1
        2 ok s2
        1 publish m1 topic=t qos=1
        1 ok m1

        """

    private static let others = [
        Case(
            name: "a message of another tenant",
            history: """
                1 connect tenant=x client=a
                1 connected
                2 connect tenant=y client=b
                2 connected
                2 subscribe s1 filter=t
                2 ok s1
                1 publish m1 topic=t
                2 deliver m1 topic=t
                """, broken: .tenants, proofLines: [7, 8]),
        Case(
            name: "delivered to two members while the first is still connected",
            history: group + """
                1 deliver m1 topic=t qos=1
                2 deliver m1 topic=t qos=1
                1 publish m2 topic=u qos=1
                2 publish m3 topic=u qos=1
                1 ok m2
                2 ok m3
                """, broken: .sharedOnce, proofLines: [11, 12, 13, 14]),
        Case(
            name: "redelivered although the first member had acknowledged",
            history: group + """
                1 deliver m1 topic=t qos=1
                1 ack m1
                1 publish m2 topic=u qos=1
                1 ok m2
                1 closed
                2 deliver m1 topic=t qos=1
                2 publish m3 topic=u qos=1
                2 ok m3
                """, broken: .sharedOnce, proofLines: [11, 12, 13, 16, 17]),
        Case(
            name: "delivered to two members with QoS 0",
            history: group + """
                2 publish m2 topic=t
                1 deliver m2 topic=t
                1 closed
                2 deliver m2 topic=t
                """, broken: .sharedOnce, proofLines: [12, 14]),
        Case(
            name: "delivered to no member", history: group + "0 settled",
            broken: .sharedOnce, proofLines: [6, 9, 10]),
        Case(
            name: "delivered after the permission was revoked",
            history: pair + """
                0 revoke r1 client=b filter=#
                0 ok r1
                @20 1 publish m1 topic=t
                2 deliver m1 topic=t
                """, broken: .revoked, proofLines: [7, 8, 9, 10]),
    ]
}
