import Base

/// Converts a Sparkplug B payload to JSON. The field numbers are those of Sparkplug 3.0, chapter 6.
///
/// ```
///   {"timestamp": 1, "seq": 0, "metrics": [{"name": "t", "dataType": "Float", "value": 21.5}],
///    "values": {"t": 21.5}}
/// ```
package enum SparkplugPayload {
    private struct Damaged: Error {}

    private enum Identity: Hashable {
        case alias(UInt64)
        case name(ArraySlice<UInt8>)
    }

    /// A larger payload is not decoded, nor one whose templates are nested deeper.
    private static let bytesMax = 2 << 20
    private static let depthMax = 8
    private static let scalars = [
        "Unknown", "Int8", "Int16", "Int32", "Int64", "UInt8", "UInt16", "UInt32", "UInt64",
        "Float", "Double", "Boolean",
        "String", "DateTime",
    ]
    private static let types =
        scalars + [
            "Text", "UUID", "DataSet", "Bytes", "File", "Template", "PropertySet",
            "PropertySetList",
        ]
        + scalars.dropFirst().map { $0 + "Array" }
    /// The bytes of each scalar type in an array, whose type is this much higher.
    private static let widths = [0, 1, 2, 4, 8, 1, 2, 4, 8, 4, 8, 0, 0, 8]
    private static let arrayOffset = 21

    /// Returns nil if the payload is damaged, or has nothing of Sparkplug.
    package static func json(_ bytes: [UInt8]) -> String? {
        guard bytes.count <= bytesMax, let payload = ProtobufMessage(bytes[...]),
            let metrics = try? metrics(payload, depth: 0),
            !metrics.isEmpty || payload.number(1) ?? payload.number(3) != nil
        else { return nil }
        var names: Set<String> = []
        let values = metrics.reversed().filter { names.insert($0.name).inserted }.reversed().map {
            ($0.name, Optional($0.value))
        }
        return JSONText.object([
            ("timestamp", payload.number(1)?.description), ("seq", payload.number(3)?.description),
            ("uuid", payload.blocks(4).last.map(text)),
            ("body", payload.blocks(5).last.map(base64)),
            ("metrics", JSONText.array(metrics.map(\.json))), ("values", JSONText.object(values)),
        ])
    }

    private static func messages(_ field: UInt64, of parent: ProtobufMessage) throws
        -> [ProtobufMessage]
    {
        try parent.blocks(field).map {
            guard let message = ProtobufMessage($0) else { throw Damaged() }
            return message
        }
    }

    /// The metrics of a payload or template. One without a name is named by its alias.
    private static func metrics(_ parent: ProtobufMessage, depth: Int) throws -> [(
        name: String, value: String, json: String
    )] {
        guard depth <= depthMax else { throw Damaged() }
        let all = try messages(2, of: parent)
        // A payload with several values of one metric may state its type only once.
        var stated: [Identity: Int] = [:]
        for metric in all {
            guard let type = metric.number(4), type != 0 else { continue }
            for identity in identities(of: metric) { stated[identity] = Int(clamping: type) }
        }
        return try all.map { metric in
            let name = metric.blocks(1).last
            let alias = metric.number(2)?.description
            let own = Int(clamping: metric.number(4) ?? 0)
            let type = own != 0 ? own : identities(of: metric).compactMap { stated[$0] }.first ?? 0
            let value = try metric.number(7) == 1 ? "null" : value(of: metric, type, depth: depth)
            let json = JSONText.object([
                ("name", name.map(text)), ("alias", alias),
                ("timestamp", metric.number(3)?.description),
                ("dataType", type == 0 ? nil : types.dropFirst(type).first?.quotedForJSON),
                ("isHistorical", metric.number(5) == 1 ? "true" : nil), ("value", value),
                ("signedValue", type == 0 && value != "null" ? signedValue(of: metric) : nil),
                ("properties", try messages(9, of: metric).last.map(properties)),
            ])
            return (name.map { String(lossy: $0) } ?? alias ?? "", value, json)
        }
    }

    private static func identities(of metric: ProtobufMessage) -> [Identity] {
        [metric.number(2).map(Identity.alias), metric.blocks(1).last.map(Identity.name)]
            .compactMap { $0 }
    }

    /// An integer without a type is signed or unsigned, as the birth has said. Returns the signed
    /// reading if it is not the `value`.
    private static func signedValue(of metric: ProtobufMessage) -> String? {
        if let bits = metric.number(10) {
            return UInt32(exactly: bits).flatMap {
                $0 > Int32.max ? "\(Int32(bitPattern: $0))" : nil
            }
        }
        return metric.number(11).flatMap { $0 > Int64.max ? "\(Int64(bitPattern: $0))" : nil }
    }

    private static func value(of metric: ProtobufMessage, _ type: Int, depth: Int) throws -> String
    {
        if let bytes = metric.blocks(16).last {
            return (arrayOffset + 1..<types.count).contains(type)
                ? try array(bytes, of: type - arrayOffset) : base64(bytes)
        }
        if let set = try messages(17, of: metric).last {
            let columns = set.numbers(3).map { Int(clamping: $0) }
            let rows = try messages(4, of: set).map {
                JSONText.array(
                    zip(try messages(1, of: $0), columns).map { scalar(in: $0, from: 1, $1) })
            }
            return JSONText.object([
                ("columns", JSONText.array(set.blocks(2).map(text))),
                ("rows", JSONText.array(rows)),
            ])
        }
        guard let template = try messages(18, of: metric).last else {
            return scalar(in: metric, from: 10, type)
        }
        return JSONText.object([
            ("templateRef", template.blocks(4).last.map(text)),
            ("metrics", JSONText.array(try metrics(template, depth: depth + 1).map(\.json))),
        ])
    }

    private static func properties(_ set: ProtobufMessage) throws -> String {
        JSONText.object(
            zip(set.blocks(1), try messages(2, of: set)).map {
                (String(lossy: $0), scalar(in: $1, from: 3, Int(clamping: $1.number(1) ?? 0)))
            })
    }

    /// Reads one of six consecutive fields: int, long, float, double, Boolean and string.
    private static func scalar(in message: ProtobufMessage, from first: UInt64, _ type: Int)
        -> String
    {
        // The first field has 32 bits, so only a negative number can have been extended to 64.
        if type == 0, let bits = message.number(first),
            let signed = Int32(exactly: Int64(bitPattern: bits)), signed < 0
        {
            return String(signed)
        }
        for (field, type) in zip(first..., [type < 5 ? type : 0, type < 5 ? type : 0, 9, 10, 11]) {
            if let bits = message.number(field) { return number(bits, type) }
        }
        return message.blocks(first + 5).last.map(text) ?? "null"
    }

    private static func number(_ bits: UInt64, _ type: Int) -> String {
        let float = Float(bitPattern: UInt32(truncatingIfNeeded: bits))
        let double = Double(bitPattern: bits)
        if scalars[type] == "Float" { return float.isFinite ? float.description : "null" }
        if scalars[type] == "Double" { return double.isFinite ? double.description : "null" }
        if scalars[type] == "Boolean" { return String(bits != 0) }
        let unused = 64 - 8 * widths[type]
        return (1...4).contains(type)
            ? String(Int64(bitPattern: bits << unused) >> unused) : String(bits)
    }

    private static func array(_ bytes: ArraySlice<UInt8>, of type: Int) throws -> String {
        if scalars[type] == "String" {
            return JSONText.array(
                bytes.split(separator: 0, omittingEmptySubsequences: false).dropLast().map(text))
        }
        if scalars[type] == "Boolean" {
            let count = Int(ProtobufMessage.littleEndian(bytes.prefix(4)))
            let bits = Array(bytes.dropFirst(4))
            guard count <= min(8 * bits.count, bytesMax) else { throw Damaged() }
            return JSONText.array((0..<count).map { String(bits[$0 / 8] << ($0 % 8) >= 0x80) })
        }
        guard bytes.count % widths[type] == 0 else { throw Damaged() }
        let starts = stride(from: bytes.startIndex, to: bytes.endIndex, by: widths[type])
        return JSONText.array(
            starts.map { number(ProtobufMessage.littleEndian(bytes[$0..<$0 + widths[type]]), type) }
        )
    }

    private static func text(_ bytes: ArraySlice<UInt8>) -> String {
        String(lossy: bytes).quotedForJSON
    }
    private static func base64(_ bytes: ArraySlice<UInt8>) -> String {
        text(Base64.encode(Array(bytes))[...])
    }
}
