import Base
import JSONCoding
import MQTT
import NodeAPI
import SinkRuntime
import Sinks

/// Dead letters, skipping a message, and trying a definition on a sample message.
extension SinkEndpoint {
    private struct Sample: Decodable {
        let topic: String
        let payload, clientID: String?
        let qos: UInt8?
        let retain: Bool?
        let userProperties: [UserPropertyBody]?
        /// The JSON text of a definition to try instead of the stored one.
        let definition: String?
    }

    func deadLetters(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "limit", "cursor")
        let record = try find(request.parameters[0], request).record
        let (first, limit) = (try request.number("cursor", 0...Int.max), try request.limit())
        let page = try await run(request) {
            try $0.deadLetters(of: record, from: UInt64(first ?? 0), limit: limit)
        }
        return .json(
            JSONValue.fields([
                "items": .list(page.letters.map(Self.json)),
                "cursor": page.next == 0 ? nil : .text("\(page.next)"),
            ]))
    }

    private static func json(_ letter: DeadLetter) -> JSONValue {
        let message = letter.message
        let text = String(validating: message.payload, as: UTF8.self)
        return .fields([
            "id": .text(letter.id), "topic": .text(message.topic.text),
            "publisher": .text(message.clientID.text),
            "publishedAt": JSONValue(message.time), "reason": .text(letter.reason),
            text == nil ? "payloadBase64" : "payload": .text(text ?? message.payload.base64),
            "payloadBytes": .integer(letter.payloadBytes),
            "payloadTruncated": .flag(message.payload.count < letter.payloadBytes),
        ])
    }

    func showLetter(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let record = try find(request.parameters[0], request).record
        let letter = try await run(request) {
            try $0.deadLetter(request.parameters[1], of: record)
        }
        let message = letter.message
        let properties = AdminProperties(encoded: letter.message.properties)
        let pairs = (properties?.userProperties ?? []).map { pair -> JSONValue in
            ["name": .text(pair.name.text), "value": .text(pair.value.text)]
        }
        return .json(
            Self.json(letter).adding([
                "retain": .flag(message.retain), "userProperties": .list(pairs),
                "keyBase64": message.key.map { .text($0.base64) },
            ]))
    }

    func deleteLetter(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try await removeLetter(request, replays: false)
    }

    func replayLetter(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try await removeLetter(request, replays: true)
    }

    private func removeLetter(_ request: AdminRequest, replays: Bool) async throws(Problem)
        -> APIResponse
    {
        try request.allowQuery()
        let record = try find(request.parameters[0], request).record
        try await run(request) {
            try $0.removeDeadLetter(request.parameters[1], of: record, replays: replays)
        }
        return .nothing
    }

    func purge(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        let record = try find(request.parameters[0], request).record
        let count = try await run(request) { try $0.purgeDeadLetters(of: record) }
        return .json(["purged": .integer(count)] as JSONValue)
    }

    func replay(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("count")
        let record = try find(request.parameters[0], request).record
        let limit = try request.number("count", 1...Int.max) ?? .max
        let counts = try await run(request) {
            try $0.replayDeadLetters(of: record, limit: limit)
        }
        return .json(
            JSONValue.fields([
                "replayed": .integer(counts.replayed), "remaining": .integer(counts.remaining),
                "kept": .nonZero(UInt64(counts.kept)),
            ]))
    }

    func skip(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("partition")
        let stored = try find(request.parameters[0], request)
        let last = stored.record.partitions - 1
        let partition = try request.number("partition", 0...last)
        guard partition != nil || last == 0 else {
            throw .badRequest("queryInvalid", "'partition' is required, and must be 0 to \(last)")
        }
        try await run(request) { try $0.skip(stored, partition: partition ?? 0) }
        return .nothing
    }

    func test(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        let sample = try request.decode(Sample.self)
        var message = SinkMessage(
            topic: Array(sample.topic.utf8), payload: Array((sample.payload ?? "").utf8))
        var search = AdminSearch()
        guard search.requireSubscription(topic: message.topic) else {
            throw .member("topic", "the topic of a message, without wildcards")
        }
        guard let qos = QoS(rawValue: sample.qos ?? 1) else { throw .member("qos", "0, 1 or 2") }
        (message.qos, message.retain, message.time) = (qos, sample.retain == true, request.wallTime)
        message.clientID = Array((sample.clientID ?? "sample").utf8)
        for pair in sample.userProperties ?? [] {
            let (name, value) = (Array((pair.name ?? "").utf8), Array((pair.value ?? "").utf8))
            guard max(name.count, value.count) <= 0xFFFF else {
                throw .member("userProperties", "names and values of at most 65,535 bytes")
            }
            message.appendUserProperty(name: name, value: value)
        }
        let json =
            if let text = sample.definition { Array(text.utf8) } else {
                try find(request.parameters[0], request).record.definition
            }
        let body = try parse(json, request).sink?.preview(message) ?? []
        return APIResponse(status: .ok, contentType: "application/json", body: body)
    }
}
