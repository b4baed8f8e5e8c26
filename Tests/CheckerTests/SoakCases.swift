import Checker

/// Histories for the rules that the soak adds: the retain flag, content, subscription identifiers,
/// and runs without faults.
enum SoakCases {
    /// Client `a` on connection 1 and client `b` on connection 2.
    private static let pair = """
        1 connect client=a
        1 connected
        2 connect client=b
        2 connected

        """

    private static let faultless = "0 bounds faultless=1\n" + pair

    static let allowed = [
        Case(
            name: "I4: a late live message with Retain As Published is no stale read",
            history: pair + """
                2 subscribe s1 filter=$share/g/t qos=1 as-published=1
                2 ok s1
                1 publish m1 topic=t qos=1 retain=1
                1 ok m1
                1 publish m2 topic=t qos=1 retain=1
                1 ok m2
                2 subscribe s2 filter=t qos=1
                2 deliver m1 topic=t qos=1 retain=1
                """),
        Case(
            name: "I7: No Local excludes the client's own will",
            history: pair + """
                3 connect client=c clean=0 expiry=never will=w1 will-topic=t will-qos=1
                3 connected
                3 subscribe s1 filter=t qos=1 no-local=1
                3 ok s1
                3 publish m1 topic=u qos=1
                3 ok m1
                3 closed
                4 connect client=c clean=0 expiry=never
                4 connected resumed=1
                @60 0 settled
                """),
        Case(
            name: "I13: the replay of a retained message replaces the live copy",
            history: pair + """
                2 subscribe s1 filter=t qos=1 identifier=1
                2 ok s1
                1 publish m1 topic=t qos=1 retain=1
                2 subscribe s2 filter=# qos=1 identifier=2
                2 ok s2
                2 deliver m1 topic=t qos=1 retain=1 identifiers=2
                1 ok m1
                0 settled
                """),
        Case(
            name: "I4: a live message has the retain flag only with Retain As Published",
            history: pair + """
                2 subscribe s1 filter=t as-published=1
                2 ok s1
                1 subscribe s2 filter=t
                1 ok s2
                1 publish m1 topic=t retain=1
                2 deliver m1 topic=t retain=1
                1 deliver m1 topic=t
                """),
        Case(
            name: "I12: a client of MQTT 3.1.1 gets the payload without the properties",
            history: pair + """
                2 subscribe s1 filter=t
                2 ok s1
                1 publish m1 topic=t payload=p properties=q
                2 deliver m1 topic=t payload=p
                """),
        Case(
            name: "I13: one copy has all identifiers",
            history: pair + """
                2 subscribe s1 filter=t qos=1 identifier=1
                2 ok s1
                2 subscribe s2 filter=# qos=1 identifier=2
                2 ok s2
                1 publish m1 topic=t qos=1
                1 ok m1
                2 deliver m1 topic=t qos=1 identifiers=2,1
                0 settled
                """),
        Case(
            name: "I13: each copy has one identifier",
            history: pair + """
                2 subscribe s1 filter=t qos=1 identifier=1
                2 ok s1
                2 subscribe s2 filter=# qos=1 identifier=2
                2 ok s2
                1 publish m1 topic=t qos=1
                1 ok m1
                2 deliver m1 topic=t qos=1 identifiers=2
                2 deliver m1 topic=t qos=1 identifiers=1
                0 settled
                """),
        Case(
            name: "I13: a message in flight has the former identifier",
            history: pair + """
                2 subscribe s1 filter=t qos=1 identifier=1
                2 ok s1
                1 publish m1 topic=t qos=1
                1 ok m1
                2 subscribe s2 filter=t qos=1 identifier=2
                2 ok s2
                2 deliver m1 topic=t qos=1 identifiers=1
                0 settled
                """),
        Case(
            name: "I14: the clients end their connections",
            history: faultless + """
                1 abort
                1 closed
                2 disconnect d1
                2 unknown d1
                2 closed
                """),
        Case(
            name: "I14: a connection is taken over",
            history: faultless + """
                3 connect client=a
                1 closed
                3 connected
                """),
        Case(
            name: "I14: the broker may never have read the QoS 0 publish",
            history: faultless + """
                2 subscribe s1 filter=t
                2 ok s1
                1 publish m1 topic=t
                1 abort
                1 closed
                0 settled
                """),
        Case(
            name: "I14: QoS 0 is lost while the subscriber is offline",
            history: faultless + """
                3 connect client=c clean=0 expiry=never
                3 connected
                3 subscribe s1 filter=t
                3 ok s1
                3 abort
                3 closed
                1 publish m1 topic=t qos=1
                1 ok m1
                4 connect client=c clean=0 expiry=never
                4 connected resumed=1
                0 settled
                """),
        Case(
            name: "I14: with faults, QoS 0 may be lost and QoS 1 repeated",
            history: pair + """
                2 subscribe s1 filter=t qos=1
                2 ok s1
                1 publish m0 topic=t
                1 publish m1 topic=t qos=1
                1 ok m1
                2 deliver m1 topic=t qos=1
                2 deliver m1 topic=t qos=1
                1 closed
                0 settled
                """),
    ]

    static let broken = [
        Case(
            name: "a live message has the retain flag",
            history: pair + """
                2 subscribe s1 filter=t
                2 ok s1
                2 publish m0 topic=u qos=1
                2 ok m0
                1 publish m1 topic=t retain=1
                2 deliver m1 topic=t retain=1
                """, broken: .retained, proofLines: [5, 9, 10]),
        Case(
            name: "a retained message is replayed against Retain Handling",
            history: pair + """
                1 publish m1 topic=t retain=1
                2 subscribe s1 filter=t retained=0
                2 ok s1
                2 deliver m1 topic=t retain=1
                """, broken: .retained, proofLines: [5, 6, 8]),
        Case(
            name: "Retain As Published is ignored",
            history: pair + """
                2 subscribe s1 filter=t as-published=1
                2 ok s1
                1 publish m1 topic=t retain=1
                2 deliver m1 topic=t
                """, broken: .retained, proofLines: [5, 7, 8]),
        Case(
            name: "the payload changed",
            history: pair + """
                2 subscribe s1 filter=t
                2 ok s1
                1 publish m1 topic=t payload=p
                2 deliver m1 topic=t payload=x
                """, broken: .unchanged, proofLines: [7, 8]),
        Case(
            name: "the properties changed",
            history: pair + """
                2 subscribe s1 filter=t
                2 ok s1
                1 publish m1 topic=t payload=p properties=q
                2 deliver m1 topic=t payload=p properties=x
                """, broken: .unchanged, proofLines: [7, 8]),
        Case(
            name: "the identifier of a subscription that does not match",
            history: pair + """
                2 subscribe s1 filter=t identifier=1
                2 ok s1
                2 subscribe s2 filter=u identifier=2
                2 ok s2
                1 publish m1 topic=t
                2 deliver m1 topic=t identifiers=1,2
                """, broken: .identifiers, proofLines: [5, 9, 10]),
        Case(
            name: "the identifier of an overlapping subscription is missing",
            history: pair + """
                2 subscribe s1 filter=t qos=1 identifier=1
                2 ok s1
                2 subscribe s2 filter=# qos=1 identifier=2
                2 ok s2
                1 publish m1 topic=t qos=1
                1 ok m1
                2 deliver m1 topic=t qos=1 identifiers=1
                0 settled
                """, broken: .identifiers, proofLines: [7, 9, 11]),
        Case(
            name: "the broker closes a connection",
            history: faultless + """
                2 closed
                """, broken: .faultless, proofLines: [4, 6]),
        Case(
            name: "the broker refuses a connection",
            history: faultless + """
                3 connect client=c
                3 refused
                """, broken: .faultless, proofLines: [6, 7]),
        Case(
            name: "the broker does not close after DISCONNECT",
            history: faultless + """
                2 disconnect d1
                2 abort
                2 closed
                """, broken: .faultless, proofLines: [6, 7]),
        Case(
            name: "a SUBSCRIBE is refused",
            history: faultless + """
                2 subscribe s1 filter=t
                2 fail s1
                """, broken: .faultless, proofLines: [6, 7]),
        Case(
            name: "a publish is not acknowledged",
            history: faultless + """
                1 publish m1 topic=t qos=1
                1 unknown m1
                """, broken: .faultless, proofLines: [6, 7]),
        Case(
            name: "a QoS 0 publish is lost",
            history: faultless + """
                2 subscribe s1 filter=t qos=1
                2 ok s1
                1 publish m1 topic=t
                1 publish m2 topic=u qos=1
                1 ok m2
                0 settled
                """, broken: .faultless, proofLines: [7, 8, 9]),
        Case(
            name: "a QoS 0 subscription misses a message",
            history: faultless + """
                2 subscribe s1 filter=t
                2 ok s1
                1 publish m1 topic=t qos=1
                1 ok m1
                0 settled
                """, broken: .faultless, proofLines: [7, 8, 9]),
        Case(
            name: "QoS 1 arrives twice on one connection",
            history: faultless + """
                2 subscribe s1 filter=t qos=1
                2 ok s1
                1 publish m1 topic=t qos=1
                1 ok m1
                2 deliver m1 topic=t qos=1
                2 deliver m1 topic=t qos=1
                """, broken: .faultless, proofLines: [8, 10, 11]),
    ]
}
