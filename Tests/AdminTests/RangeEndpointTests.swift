import Base
import JSONCoding
import NodeAPI
import TestKit
import Testing

@Suite("Splitting ranges through the API", .serialized, .ownThreads)
struct RangeEndpointTests {
    private func send(_ rig: AdminRig, _ method: String, _ path: String, _ body: String? = nil)
        -> JSONValue
    {
        let reply = rig.request(method, "/api/v1/" + path, json: body)
        return reply.flatMap { try? JSONReader.decode($0.body) } ?? .null
    }

    private func ranges(_ rig: AdminRig, _ store: String) -> [JSONValue] {
        send(rig, "GET", "cluster/ranges?store=" + store)["ranges"]?.list ?? []
    }

    @Test("the list shows both halves as soon as a split has responded")
    func split() throws {
        let rig = try AdminRig()
        let response = send(rig, "POST", "cluster/ranges/inbox-1/split", #"{"key": "00A0"}"#)
        #expect(response["key"] == "00a0")
        let halves = ranges(rig, "inbox").prefix(2)
        #expect(halves.map { $0["id"] } == ["inbox-1", response["newRange"]])
        #expect(halves.map { $0["startKey"] } == ["", "00a0"])
        #expect(halves.first?["endKey"] == "00a0")
        #expect(halves.allSatisfy { $0["boundaryVersion"]?.integer == 2 && $0["homeLoop"] != nil })
    }

    @Test("a refused split names its reason and changes nothing")
    func refusals() throws {
        let rig = try AdminRig()
        let client = rig.client("only", isStored: true)
        let before = ranges(rig, "inbox").map { $0["id"] }
        let cases: [(range: String, body: String?, code: JSONValue)] = [
            ("inbox-1", nil, "singleKey"), ("inbox-1", #"{"key": ""}"#, "keyInvalid"),
            ("inbox-1", #"{"key": "0010", "boundaryVersion": 7}"#, "staleVersion"),
            ("inbox-1", #"{"key": "001"}"#, "memberInvalid"), ("inbox", nil, "notFound"),
            ("system-1", nil, "storeNotSplittable"),
        ]
        for (range, body, code) in cases {
            #expect(send(rig, "POST", "cluster/ranges/\(range)/split", body)["code"] == code)
        }
        #expect(ranges(rig, "inbox").map { $0["id"] } == before)
        withExtendedLifetime(client) {}
    }

    @Test(
        "pre-splitting reaches exactly the count, can be repeated, and keeps the data",
        arguments: ["inbox", "retain", "dist"])
    func presplit(store: String) throws {
        let rig = try AdminRig()
        let client = rig.client("kept", isStored: true)
        client.subscribe("t")
        let message = #"{"topic": "t", "qos": 1, "retain": true, "payload": "x"}"#
        #expect(send(rig, "POST", "publish", message)["outcome"] == "delivered")
        for count in [21, 21, 3] {
            let body = #"{"store": "\#(store)", "count": \#(count)}"#
            #expect(
                Patience.waits {
                    send(rig, "POST", "cluster/presplit", body)["isComplete"]?.flag == true
                })
            #expect(ranges(rig, store).count == 21)
        }
        #expect(send(rig, "GET", "retained/t")["payload"] == "x")
        #expect(send(rig, "POST", "publish", message)["outcome"] == "delivered")
        withExtendedLifetime(client) {}
    }

    @Test("range IDs and keys round-trip through their notation, and other text is rejected")
    func notation() {
        let range = RangeID(store: .retain, number: .max)
        #expect(RangeNotation.range(RangeNotation.text(of: range)) == range)
        #expect(RangeNotation.key(RangeNotation.text(of: [0, 15, 255])) == [0, 15, 255])
        for text in ["", "inbox", "inbox-", "inbox--1", "inbox-1-2", "outbox-1"] {
            #expect(RangeNotation.range(text) == nil, "\(text)")
        }
        for text in ["0", "0x10", "+1", "\u{FF11}\u{FF12}"] {
            #expect(RangeNotation.key(text) == nil, "\(text)")
        }
    }
}
