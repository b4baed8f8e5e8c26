import JSONCoding
import Testing

@Suite("Publishes with an idempotency key", .serialized, .ownThreads)
struct KeyedPublishTests {
    private let message = #"{"topic": "orders", "qos": 1, "payload": "x"}"#

    @Test("a request that repeats its Idempotency-Key header publishes nothing again")
    func header() throws {
        let rig = try AdminRig()
        let reader = rig.client("reader", isStored: true)
        reader.subscribe("orders")
        func post(_ path: String, _ json: String, key: String) -> String {
            rig.request("POST", "/api/v1" + path, json: json, headers: ["Idempotency-Key: \(key)"])?
                .text ?? ""
        }
        #expect(post("/publish", message, key: "a") == #"{"outcome":"delivered"}"#)
        #expect(post("/publish", message, key: "a") == #"{"outcome":"duplicate"}"#)
        #expect(post("/publish", message, key: "").contains("idempotencyKeyInvalid"))
        let batch = #"{"messages": [\#(message)]}"#
        #expect(post("/publish/batch", batch, key: "b").contains("delivered"))
        #expect(post("/publish/batch", batch, key: "b").contains("duplicate"))
        let keyed = #"{"messages": [\#(message)], "idempotencyKey": "b"}"#
        #expect(post("/publish/batch", keyed, key: "c").contains("idempotencyKeyInvalid"))
        let queue = try #require(rig.request("GET", "/api/v1/sessions/reader/queue"))
        #expect(try JSONReader.decode(queue.body)["items"]?.list?.count == 2)
        withExtendedLifetime(reader) {}
    }

    @Test("the log may fold the audit events of all publishes, but not that of a deletion")
    func audit() throws {
        let rig = try AdminRig(change: { $0.servesBifroMQ = true })
        let headers = [
            "tenant_id: default", "topic: a", "qos: 1", "client_type: test", "expiry_seconds: 60",
        ]
        #expect(rig.request("PUT", "/api/v1/messages/a", json: message)?.status == 200)
        #expect(rig.request("POST", "/retain", json: "1", headers: headers)?.status == 200)
        #expect(rig.request("DELETE", "/retain", headers: headers)?.status == 200)
        #expect(rig.process.audited.map(\.event.isFoldable) == [true, true, false])
    }
}
