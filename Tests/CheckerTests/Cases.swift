import Checker

/// A small history and the expected result of checking it.
struct Case: Sendable, CustomStringConvertible {
    let name: String
    let history: String
    /// The invariant that the history violates, if any.
    var broken: Invariant?
    /// The lines of `history` that prove the violation, numbered from 1.
    var proofLines: [Int] = []

    var description: String { name }

    /// The history with its header and times. Each event is one second after the previous one,
    /// unless its line starts with an explicit time such as `@60`.
    var text: String {
        var seconds = 0
        let lines = history.split(separator: "\n").map { line -> String in
            var line = line[...]
            seconds += 1
            if line.hasPrefix("@") {
                let words = line.split(separator: " ", maxSplits: 1)
                seconds = Int(words[0].dropFirst()) ?? 0
                line = words[1]
            }
            return "\(seconds)000000 \(line)"
        }
        return ([HistoryWriter.header] + lines).joined(separator: "\n")
    }
}

/// Histories that look wrong but are allowed.
enum AllowedCases {
    static let all = basic + SoakCases.allowed

    private static let basic = [
        Case(
            name: "I0: a message in flight arrives after UNSUBACK",
            history: """
                1 connect client=a
                1 connected
                1 subscribe s1 filter=t qos=1
                1 ok s1
                1 publish m1 topic=t qos=1
                1 unsubscribe u1 filter=t
                1 ok u1
                1 deliver m1 topic=t qos=1
                0 settled
                """),
        Case(
            name: "I0: a publish without a response may have taken effect",
            history: """
                1 connect client=a
                1 connected
                1 subscribe s1 filter=t qos=1
                1 ok s1
                1 publish m1 topic=t qos=1
                1 unknown m1
                1 publish m2 topic=t qos=1
                1 unknown m2
                1 deliver m2 topic=t qos=1
                0 settled
                """),
        Case(
            name: "I1: the broker reports a drop for a full queue",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 subscribe s1 filter=t qos=1
                1 ok s1
                1 publish m1 topic=t qos=1
                1 ok m1
                0 drop m1 client=a reason=overflow
                0 settled
                """),
        Case(
            name: "I1: the message expired, the session was offline at the end, or unsubscribed",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 subscribe s1 filter=t qos=1
                1 ok s1
                2 connect client=b clean=0 expiry=never
                2 connected
                2 subscribe s2 filter=u qos=1
                2 ok s2
                2 closed
                1 publish m1 topic=t qos=1 expiry=5
                1 ok m1
                1 publish m2 topic=u qos=1
                1 ok m2
                1 subscribe s3 filter=v qos=1
                1 ok s3
                1 publish m3 topic=v qos=1
                1 ok m3
                1 unsubscribe s4 filter=v
                0 settled
                """),
        Case(
            name: "I2: sent with QoS 0, and again when the session had asked for QoS 2",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 subscribe s1 filter=t
                1 ok s1
                2 connect client=b
                2 connected
                2 publish m1 topic=t qos=2
                1 deliver m1 topic=t
                1 subscribe s2 filter=t qos=2
                1 closed
                3 connect client=a clean=0 expiry=never
                3 connected resumed=1
                3 deliver m1 topic=t qos=2
                3 ack m1
                """),
        Case(
            name: "I2: QoS 2 is resent with DUP after PUBREC was lost with the connection",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 subscribe s1 filter=t qos=2
                1 ok s1
                1 publish m1 topic=t qos=2
                1 ok m1
                1 deliver m1 topic=t qos=2
                1 closed
                2 connect client=a clean=0 expiry=never
                2 connected resumed=1
                2 deliver m1 topic=t qos=2 dup=1
                2 ack m1
                0 settled
                """),
        Case(
            name: "I2: two subscriptions match, each may bring a copy",
            history: """
                1 connect client=a
                1 connected
                1 subscribe s1 filter=t/+ qos=2
                1 ok s1
                1 subscribe s2 filter=t/# qos=2
                1 ok s2
                1 publish m1 topic=t/1 qos=2
                1 ok m1
                1 deliver m1 topic=t/1 qos=2
                1 ack m1
                1 deliver m1 topic=t/1 qos=2
                0 settled
                """),
        Case(
            name: "I0: a late older retained message makes the newer one arrive again",
            history: """
                1 connect client=a
                1 connected
                1 subscribe s1 filter=t
                1 ok s1
                1 publish m1 topic=t qos=1 retain=1 empty=1
                1 publish m2 topic=t retain=1
                1 deliver m2 topic=t retain=1
                1 deliver m2 topic=t
                1 ok m1
                0 settled
                """),
        Case(
            name: "I7: a fenced node serves its clients until it learns of the fence",
            history: """
                0 bounds fence=9
                1 connect client=a will=w1 will-topic=t will-qos=1
                1 connected
                2 connect client=b
                2 connected
                2 subscribe s1 filter=#
                2 ok s1
                2 deliver w1 topic=t
                2 publish m1 topic=u qos=1
                2 ok m1
                1 subscribe s2 filter=u
                1 ok s2
                1 closed
                0 settled
                """),
        Case(
            name: "I10: a leased QoS 1 message is leased again by the next leader",
            history: """
                0 bounds fence=9
                1 connect client=a
                1 connected
                1 subscribe s1 filter=$share/g/t qos=1
                1 ok s1
                2 connect client=b
                2 connected
                2 subscribe s2 filter=$share/g/t qos=1
                2 ok s2
                2 publish m1 topic=t qos=1
                2 ok m1
                1 deliver m1 topic=t qos=1
                2 deliver m1 topic=t qos=1
                1 ack m1
                2 ack m1
                1 subscribe s3 filter=u
                1 ok s3
                2 subscribe s4 filter=u
                2 ok s4
                0 settled
                """),
        Case(
            name: "I2: a replay overtakes the live copy, which is released late",
            history: """
                1 connect client=a
                1 connected
                1 subscribe s1 filter=# qos=2
                1 ok s1
                1 publish m1 topic=t qos=2 retain=1
                1 ok m1
                1 subscribe s2 filter=t qos=1
                1 ok s2
                1 deliver m1 topic=t qos=1 retain=1
                1 deliver m1 topic=t qos=2
                """),
        Case(
            name: "I3: other topics, other QoS and repeated messages have an order of their own",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 subscribe s1 filter=# qos=1
                1 ok s1
                1 publish m1 topic=t qos=1
                1 publish m2 topic=u qos=1
                1 publish m3 topic=t
                1 publish m4 topic=t qos=1
                1 ok m1
                1 ok m2
                1 ok m4
                1 deliver m3 topic=t
                1 deliver m2 topic=u qos=1
                1 deliver m1 topic=t qos=1
                1 deliver m4 topic=t qos=1
                1 closed
                2 connect client=a clean=0 expiry=never
                2 connected resumed=1
                2 deliver m1 topic=t qos=1 dup=1
                2 deliver m4 topic=t qos=1 dup=1
                0 settled
                """),
        Case(
            name: "I4: a reader concurrent with a writer may see the old or the new value",
            history: """
                1 connect client=a
                1 connected
                2 connect client=b
                2 connected
                1 publish m1 topic=t qos=1 retain=1
                1 ok m1
                1 publish m2 topic=t qos=1 retain=1
                2 subscribe s1 filter=t qos=1
                2 ok s1
                2 deliver m1 topic=t qos=1 retain=1
                2 deliver m2 topic=t qos=1
                1 ok m2
                3 connect client=c
                3 connected
                3 subscribe s2 filter=t qos=1
                3 ok s2
                3 deliver m2 topic=t qos=1 retain=1
                0 settled
                """),
        Case(
            name: "I4: the topic was cleared",
            history: """
                1 connect client=a
                1 connected
                1 publish m1 topic=t qos=1 retain=1
                1 ok m1
                1 publish m2 topic=t qos=1 retain=1 empty=1
                1 ok m2
                1 subscribe s1 filter=t qos=1
                1 ok s1
                0 settled
                """),
        Case(
            name: "I5: the publish began before SUBACK",
            history: """
                1 connect client=a
                1 connected
                2 connect client=b
                2 connected
                1 subscribe s1 filter=t qos=1
                2 publish m1 topic=t qos=1
                1 ok s1
                2 ok m1
                0 settled
                """),
        Case(
            name: "I5: the QoS 2 subscription was removed, and QoS 1 was faster",
            history: """
                1 connect client=a
                1 connected
                1 subscribe s1 filter=# qos=1
                1 ok s1
                1 subscribe s2 filter=t qos=2
                1 ok s2
                2 connect client=b
                2 connected
                2 publish m1 topic=t qos=2
                1 unsubscribe u1 filter=t
                1 ok u1
                2 publish m2 topic=t qos=2
                1 deliver m2 topic=t qos=1
                1 closed
                2 ok m1
                2 ok m2
                0 settled
                """),
        Case(
            name: "I5: the connection ended while QoS 2 was not released; QoS 1 was faster",
            history: """
                1 connect client=a
                1 connected
                1 subscribe s1 filter=# qos=2
                1 ok s1
                1 publish m1 topic=t qos=2
                1 ok m1
                1 subscribe s2 filter=t qos=1
                1 ok s2
                1 publish m2 topic=t qos=2
                1 ok m2
                1 deliver m2 topic=t qos=1
                1 closed
                """),
        Case(
            name: "I6: the old connection gets a response to a request from before the takeover",
            history: """
                1 connect client=a
                1 connected
                1 publish m1 topic=t qos=1
                2 connect client=a
                2 connected
                1 ok m1
                1 closed
                2 publish m2 topic=t qos=1
                2 ok m2
                0 settled
                """),
        Case(
            name: "I7: a takeover publishes the will",
            history: """
                1 connect client=w
                1 connected
                1 subscribe s1 filter=will qos=1
                1 ok s1
                2 connect client=a will=w1 will-topic=will will-qos=1
                2 connected
                3 connect client=a
                3 connected
                1 deliver w1 topic=will qos=1
                2 closed
                0 settled
                """),
        Case(
            name: "I7: the client reconnected within the delay, or its close cannot be detected",
            history: """
                1 connect client=w
                1 connected
                1 subscribe s1 filter=will qos=1
                1 ok s1
                2 connect client=a clean=0 expiry=99 keepalive=5 will=w1 \
                will-topic=will will-qos=1 will-delay=30
                2 connected
                2 closed
                3 connect client=a clean=0 expiry=99
                3 connected resumed=1
                4 connect client=b will=w2 will-topic=will will-qos=1
                4 connected
                4 closed
                @99 0 settled
                """),
        Case(
            name: "I8: tenants use the same names",
            history: """
                1 connect tenant=x client=a
                1 connected
                2 connect tenant=y client=a
                2 connected
                1 subscribe s1 filter=t qos=1
                2 subscribe s2 filter=t qos=1
                1 ok s1
                2 ok s2
                1 publish m1 topic=t qos=1
                1 ok m1
                1 deliver m1 topic=t qos=1
                0 settled
                """),
        Case(
            name: "I9: a session is new after its expiry, and resumed shortly before it",
            history: """
                1 connect client=a clean=0 expiry=10 keepalive=4
                1 connected
                1 closed
                2 connect client=a clean=0 expiry=10 keepalive=4
                2 connected resumed=1
                2 closed
                @30 3 connect client=a clean=0 expiry=10 keepalive=4
                3 connected
                0 settled
                """),
        Case(
            name: "I9: a CONNECT without a response may have started a new session",
            history: """
                1 connect client=a clean=0 expiry=never
                1 connected
                1 closed
                2 connect client=a
                2 closed
                3 connect client=a clean=0 expiry=never
                3 connected
                0 settled
                """),
        Case(
            name: "I10: the first member disconnected without acknowledging",
            history: """
                1 connect client=a
                1 connected
                2 connect client=b
                2 connected
                1 subscribe s1 filter=$share/g/t qos=1
                1 ok s1
                2 subscribe s2 filter=$share/g/t qos=1
                2 ok s2
                2 publish m1 topic=t qos=1
                2 ok m1
                1 deliver m1 topic=t qos=1
                1 closed
                2 deliver m1 topic=t qos=1
                2 ack m1
                0 settled
                """),
        Case(
            name: "I11: a message in flight at a revocation, and one after a new grant",
            history: """
                1 connect client=a
                1 connected
                1 subscribe s1 filter=t qos=1
                1 ok s1
                1 publish m1 topic=t qos=1
                1 ok m1
                0 revoke r1 client=a filter=t
                0 ok r1
                1 deliver m1 topic=t qos=1
                1 publish m2 topic=t qos=1
                1 ok m2
                0 grant r2 client=a filter=t
                0 ok r2
                1 publish m3 topic=t qos=1
                1 ok m3
                1 deliver m3 topic=t qos=1
                0 settled
                """),
    ]
}
