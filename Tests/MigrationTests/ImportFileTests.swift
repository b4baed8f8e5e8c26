import Base
import JSONCoding
import Migration
import Testing

/// The expected results follow Docs/Reference/TRANSFER.md.
@Suite struct ImportFileTests {
    private static let retainedErrors = Table.rows(
        """
        {"topic": "a"} => is not a message
        {"topic": "a", "payload": "x", "payloadBase64": "eA=="} => is not a message
        {"topic": "a", "payloadBase64": "*"} => invalid value
        {"topic": "a", "payload": "x", "qos": 3} => invalid value
        {"topic": "a", "payload": "x"}; {"topic": "a", "payload": "y"} => f:2: repeats the topic
        [{"topic": "a", "payload": "x"} => ends before ']'
        {"topic": "a", "payload": "x} => does not end
        {"items": [], "cursor": "next"} => one page
        {"data": [], "meta": {"hasnext": true}} => one page
        """)

    private static let subscriptionErrors = Table.rows(
        """
        c,u,a => neither JSON nor CSV
        client,filter; c,a => as which user
        client,user,filter; c,u,a/#/b => not a valid topic filter
        client,user,filter,qos; c,u,a,3 => from 0 to 2
        client,user,filter; c,u,a; c,v,b => f:3: gives the client a second user
        client,user,filter; c,u,a,b => more values than the header
        client,user,filter,tenant; c,u,a,t => names a tenant
        """)

    private func retained(_ text: String) throws -> RetainedFile {
        try RetainedFile(Array(text.utf8), path: "f", now: WallTime(milliseconds: 1_000_000))
    }

    private func subscriptions(_ text: String, user: String? = nil) throws -> SubscriptionFile {
        try SubscriptionFile(Array(text.utf8), path: "f", user: user)
    }

    @Test(
        "records are read from lines, a list or a response of an API",
        arguments: ["@\n@\n", "\u{FEFF}[@,\r\n@]", #"{"items": [@, @]}"#, #"{"data": [@, @]}"#])
    func records(layout: String) throws {
        let text = layout.replacing("@", with: #"{"a": "}\"\\"}"#)
        let records = try JSONRecords.read(Array(text.utf8), path: "f")
        #expect(records.map { $0.json["a"]?.text } == [#"}"\"#, #"}"\"#])
        #expect(records.map(\.line.number) == [1, 2])
    }

    @Test("a retained message keeps its remaining lifetime, and an expired one is counted")
    func expiry() throws {
        let file = try retained(
            """
            {"topic": "a", "payload": "on", "expiresAt": 1060000, "publisher": "p"}
            {"topic": "b", "payload": "on", "expiresAt": 1000000}
            """)
        let message: JSONValue = [
            "topic": "a", "messageExpiryInterval": .integer(60), "payloadBase64": "b24=",
        ]
        #expect(file.messages == [message])
        #expect(file.expiredCount == 1)
    }

    @Test(
        "a subscription is read under each name of its columns, with QoS 1 by default",
        arguments: [
            "client,user,filter,noLocal\nc,c,a/#,true", "Topic;Client ID;nl\r\na/#;c;1\r\n",
            #"{"clientid": "c", "username": null, "topic": "a/#", "nl": 1}"#,
        ])
    func columns(text: String) throws {
        let options: JSONValue = ["filter": "a/#", "qos": .integer(1), "noLocal": .flag(true)]
        let row: JSONValue = ["clientID": "c", "user": "c", "subscription": options]
        #expect(try subscriptions(text, user: "%c").subscriptions == [row])
    }

    @Test(
        "a client with a shared, exclusive or stream subscription is skipped with a warning",
        arguments: [
            "$share/g/a", "$queue/a", "$exclusive/a", "$stream/s", "$replay/s/earliest/+/a",
        ])
    func skipped(filter: String) throws {
        let file = try subscriptions("client,filter\nc,a\nc,\(filter)\nd,a", user: "u")
        #expect(file.subscriptions.map { $0["clientID"]?.text } == ["d"])
        #expect(file.skippedCount == 2)
        #expect(file.warnings.messages.count == 1)
    }

    @Test("a faulty file of retained messages is an error", arguments: retainedErrors)
    func retainedError(row: [String]) { Table.expectError(row[1]) { try retained(row[0]) } }

    @Test("a faulty file of subscriptions is an error", arguments: subscriptionErrors)
    func subscriptionError(row: [String]) {
        Table.expectError(row[1]) { try subscriptions(row[0]) }
    }
}
