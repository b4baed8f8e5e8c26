import Checker
import Testing

@Suite("History format")
struct FormatTests {
    /// Every verb with every key.
    static let all = """
        apus-history 1
        1 7 connect tenant=x client=a%20b%3D%25 clean=0 expiry=never keepalive=5 will=w1 \
        will-topic=t/é will-qos=2 will-retain=1 will-empty=1 will-expiry=3 will-payload=p \
        will-properties=q will-delay=9
        2 7 connected resumed=1
        3 7 subscribe s1 filter=a/# qos=1 no-local=1 retained=0 as-published=1 identifier=4
        4 7 ok s1 qos=0
        5 7 unsubscribe u1 filter=a/#
        5 7 fail u1
        6 7 publish m1 topic=t qos=1 retain=1 empty=1 expiry=60 payload=p properties=q
        7 7 unknown m1
        8 7 deliver m1 topic=t qos=2 retain=1 dup=1 payload=p properties=q identifiers=4,5
        8 7 ack m1
        9 0 revoke r1 tenant=x client=a filter=#
        10 0 grant r2 tenant=x client=a filter=#
        11 0 drop m1 tenant=x client=a reason=overflow
        12 0 bounds expiry=1 revoke=2 will=3 limbo=4 fence=5 faultless=1
        13 7 disconnect d1 will=1
        14 7 abort
        14 7 closed
        15 8 connect client=b
        16 8 refused
        17 0 settled

        """

    @Test("a parsed history is written back unchanged")
    func roundTrip() throws {
        let events = try HistoryReader.events(Self.all)
        #expect(events.count == 20)
        #expect(HistoryWriter.text(events) == Self.all)
        guard case .connect(let connect) = events[0].action else {
            Issue.record("no connect")
            return
        }
        #expect(connect.client == "a b=%")
        #expect(connect.expiry == Connect.forever)
    }

    @Test("a history is parsed from chunks of any size")
    func pieces() throws {
        let events = try HistoryReader.events(Self.all)
        let bytes = Array(Self.all.utf8)
        for size in [1, 2, 7, 100] {
            var reader = HistoryReader()
            var read: [Event] = []
            for start in stride(from: 0, to: bytes.count, by: size) {
                try reader.receive(Array(bytes[start..<min(start + size, bytes.count)])) {
                    read.append($0)
                }
            }
            try reader.close { read.append($0) }
            #expect(read == events)
        }
    }

    @Test(
        "an invalid line is rejected with its line number",
        arguments: [
            ("1 1 connect", "no client"),
            ("1 1 connect client=", "no client"),
            ("1 1 connect client=a clean=2", "clean is not valid: 2"),
            ("1 1 connect client=a colour=red", "unknown key colour"),
            ("1 1 connect client=a client=b", "client is given twice"),
            ("1 1 connect client=a%2", "client is not valid: a%2"),
            ("1 1 connect client=a%C3", "client is not valid: a%C3"),
            ("1 1 connected now", "now has no meaning here"),
            ("1 1 publish topic=t", "no id"),
            ("1 1 publish m1 topic=t qos=3", "qos is not valid: 3"),
            ("1 1 publish m1 topic=t qos=x", "qos is not valid: x"),
            ("1 1 publish m1  topic=t", "two spaces, or one at an end"),
            ("1 1 deliver m1 topic=t identifiers=1,", "identifiers is not valid: 1,"),
            ("1 1 sing", "unknown verb sing"),
            ("1 1", "no verb"),
            ("", "two spaces, or one at an end"),
            ("-1 1 settled", "time is not valid: -1"),
            ("1 99999999999 settled", "connection is out of range"),
        ])
    func refuses(line: String, problem: String) {
        let error = #expect(throws: HistoryError.self) {
            try HistoryReader.events("apus-history 1\n# a remark\n\(line)\n")
        }
        #expect(error?.description == "line 3: \(problem)")
    }

    @Test("a wrong header, empty input and a decreasing time are rejected")
    func refusesTexts() {
        for text in ["", "apus-history 2\n", "apus-history 1\n2 0 bounds\n1 0 bounds\n"] {
            #expect(throws: HistoryError.self) { try HistoryReader.events(text) }
        }
    }

    @Test(
        "a history that contradicts itself is rejected",
        arguments: [
            "1 connected", "1 connect client=a\n1 publish m1 topic=t",
            "1 connect client=a\n1 connect client=a",
            "1 connect client=a\n1 closed\n1 connected",
            "1 connect client=a\n1 connected\n1 connected",
            "1 connect client=a\n1 connected\n1 publish m1 topic=t\n1 publish m1 topic=t",
            "1 connect client=a\n1 connected\n1 publish m1 topic=t\n1 ok m1\n1 ok m1",
            "0 ok m1", "0 settled\n0 bounds", "0 drop m1 reason=overflow",
            "1 connect client=a\n1 connected\n1 publish m1 topic=t\n1 ack m1",
        ])
    func refusesContradictions(history: String) throws {
        let events = try HistoryReader.events(Case(name: "", history: history).text)
        #expect(throws: HistoryError.self) { try HistoryChecker.check(events) }
    }

    @Test("an event is formatted as readable text")
    func narrates() throws {
        var formatter = EventFormatter()
        let events = try HistoryReader.events(Self.all)
        for event in events { formatter.follow(event) }
        #expect(
            formatter.tell(events[8])
                == "    0.000008 s  x/a b=% #7        gets m1 from t, QoS 2, retained, DUP, "
                + "identifiers [4, 5]")
    }
}
