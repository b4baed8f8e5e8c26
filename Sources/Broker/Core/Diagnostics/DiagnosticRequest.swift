import Base
import Policy

/// An admin request for `why` or for a trace. The worker that receives it responds from its own
/// state, without asking a range.
///
/// ```
///   kind u8 | fields
/// ```
package enum DiagnosticRequest: Equatable, Sendable {
    /// What would happen to a message at its receiver or publisher.
    case check(DeliveryCheck)
    /// The recent drops that concern a receiver or a topic. `publisher` may be empty.
    case drops(AdminSessionName, topic: [UInt8], publisher: [UInt8])
    /// The tenants that the worker has served.
    case tenants
    case startTrace(TraceName, TraceOptions)
    /// Takes the records that a trace has collected.
    case readTrace(TraceName)
    case stopTrace(TraceName)

    private enum Kind: UInt8 { case check = 1, drops, tenants, startTrace, readTrace, stopTrace }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .check(let check):
            writer.append(Kind.check.rawValue)
            check.encode(into: &writer)
        case .drops(let name, let topic, let publisher):
            writer.append(Kind.drops.rawValue)
            writer.append(text: name.tenant.text)
            for field in [name.clientID, topic, publisher] {
                writer.append(lengthPrefixed16: field)
            }
        case .tenants: writer.append(Kind.tenants.rawValue)
        case .startTrace(let name, let options):
            writer.append(Kind.startTrace.rawValue)
            name.encode(into: &writer)
            options.encode(into: &writer)
        case .readTrace(let name):
            writer.append(Kind.readTrace.rawValue)
            name.encode(into: &writer)
        case .stopTrace(let name):
            writer.append(Kind.stopTrace.rawValue)
            name.encode(into: &writer)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        guard let kind = Kind(rawValue: try reader.readUInt8(bytes)) else { throw ByteShortage() }
        switch kind {
        case .check: self = .check(try DeliveryCheck(bytes, &reader))
        case .drops:
            let name = AdminSessionName(
                tenant: try reader.tenant(bytes), clientID: try reader.bytes16(bytes))
            self = .drops(
                name, topic: try reader.bytes16(bytes), publisher: try reader.bytes16(bytes))
        case .tenants: self = .tenants
        case .startTrace:
            self = .startTrace(try TraceName(bytes, &reader), try TraceOptions(bytes, &reader))
        case .readTrace: self = .readTrace(try TraceName(bytes, &reader))
        case .stopTrace: self = .stopTrace(try TraceName(bytes, &reader))
        }
    }
}
