import Base
import NodeAPI
import Policy

/// What to trace.
package struct TraceRequestBody: Decodable {
    package let client, topic, address: String?
    package let seconds, rate: Int?
    package let payloads, messages: Bool?
}

/// A trace that has started.
package struct TraceBody: ResponseBody {
    package let id: String
    package let seconds: UInt16
    package let gaps: Inline<NodeGaps>

    package init(id: String, seconds: UInt16, gaps: Inline<NodeGaps>) {
        self.id = id
        self.seconds = seconds
        self.gaps = gaps
    }
}

/// The records of a trace since it was last read.
package struct TraceRecordsBody: ResponseBody {
    package var records: [TraceRecordBody] = []
    package var skipped = 0
    package var finished = true
    package var gaps = Inline(NodeGaps(unreachable: [], outdated: []))

    package init() {}
}

/// A packet or an event in a trace.
package struct TraceRecordBody: ResponseBody {
    package let time, node: UInt64
    package let direction, type, clientID, peer, detail: String
    package let nodeName, topic, payload, payloadBase64: String?
    package let qos, payloadBytes, count: Int?
    package let retain, truncated: Bool?

    package init(_ record: TraceRecord, _ node: NodeID, name: String?) {
        nodeName = name
        time = record.milliseconds
        self.node = node.rawValue
        direction =
            switch record.direction {
            case .inbound: "in"
            case .outbound: "out"
            case .event: "event"
            }
        type = record.type
        clientID = CredentialMask.apply(to: record.clientID)
        peer = record.peer
        detail = CredentialMask.apply(to: record.detail)
        topic = record.topic.isEmpty ? nil : CredentialMask.apply(to: record.topic)
        // Every release writes these fields into the detail of a PUBLISH.
        let words = record.type == "PUBLISH" ? record.detail.split(separator: " ") : []
        let numbers = ["qos=", "bytes=", "count="].map { name in
            words.first { $0.hasPrefix(name) }.flatMap { Int($0.dropFirst(name.count)) }
        }
        (qos, payloadBytes, count) = (numbers[0], numbers[1], numbers[2])
        retain = numbers[0] == nil ? nil : words.contains("retain")
        let preview = record.payload.map { PayloadPreview($0, of: numbers[1] ?? 0) }
        (payload, payloadBase64) = (preview?.text, preview?.base64)
        truncated = preview?.truncated
    }
}
