import Base

/// Takes the fields of an event from its declaration, so a label is also the name in the log.
/// Reflection is slow: call it only for an event that is written out.
extension EventValue {
    /// The labelled values of an enum's case.
    static func fields(ofCase event: Any) -> [EventField] {
        Mirror(reflecting: event).children.first.map { fields(of: $0.value) } ?? []
    }

    /// The labelled values of a tuple, or the stored properties of a struct.
    static func fields(of payload: Any) -> [EventField] {
        Mirror(reflecting: payload).children.map { ($0.label ?? "", converting($0.value)) }
    }

    private static func converting(_ value: Any) -> EventValue {
        switch value {
        case let text as String: .text(text)
        case let number as Int: .number(number)
        case let flag as Bool: .flag(flag)
        case let reason as DropReason: .text(reason.name)
        case let resource as ResourceType: .text(resource.name)
        case let texts as [String]: .list(texts)
        case let node as UInt64: .number(Int(clamping: node))
        case let nodes as [UInt64]: .list(nodes.map { String($0) })
        case let member as ClusterEvent.Member: .text(member.summary)
        case let members as [ClusterEvent.Member]: .list(members.map(\.summary))
        default: invariantFailed("a field of an event has the type \(type(of: value))")
        }
    }
}
