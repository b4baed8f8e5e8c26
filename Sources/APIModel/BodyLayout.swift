import Base
import JSONCoding
@_spi(Reflection) import Swift

/// The members of one type of `ResponseBody`, sorted by name, and where their values lie.
///
/// It is read once from the type's metadata. A `Mirror` would look the fields up again for each row
/// of a list, and a synthesized encoder would add several kilobytes to the binary for each type.
final class BodyLayout: Sendable {
    private struct Member {
        let name: String
        /// The name with its quotes and the colon.
        let label: [UInt8]
        let offset: Int
        let type: any JSONWritable.Type
        /// The `Inline` properties that contain it. It is absent if one of them is nil.
        let owners: [(offset: Int, type: any InlinePart.Type)]
    }

    private static let known = Guarded<[ObjectIdentifier: BodyLayout]>([:])

    private let members: [Member]

    static func of(_ type: Any.Type) -> BodyLayout {
        known.withLock { known in
            if let layout = known[ObjectIdentifier(type)] { return layout }
            let layout = BodyLayout(type)
            known[ObjectIdentifier(type)] = layout
            return layout
        }
    }

    private init(_ type: Any.Type) {
        members = Self.members(of: type, at: 0, in: []).sorted { $0.name < $1.name }
    }

    private static func members(
        of body: Any.Type, at start: Int, in owners: [(offset: Int, type: any InlinePart.Type)]
    ) -> [Member] {
        var found: [Member] = []
        let isStruct = _forEachField(of: body) { field, offset, type, _ in
            let (name, offset) = (String(cString: field), start + offset)
            if let part = type as? any InlinePart.Type {
                found += members(of: part.fieldsType, at: offset, in: owners + [(offset, part)])
            } else if let type = type as? any JSONWritable.Type {
                let label = name.jsonBytes + [UInt8(ascii: ":")]
                found.append(
                    Member(name: name, label: label, offset: offset, type: type, owners: owners))
            } else {
                invariantFailed("\(body).\(name) is not JSONWritable")
            }
            return true
        }
        guard isStruct else { invariantFailed("\(body) is not a struct") }
        return found
    }

    func write(_ body: UnsafeRawPointer, to writer: inout ByteWriter) {
        writer.append(UInt8(ascii: "{"))
        let start = writer.count
        for member in members
        where member.owners.allSatisfy({ $0.type.isPresent(at: body + $0.offset) }) {
            member.type.write(at: body + member.offset, to: &writer) {
                if $0.count > start { $0.append(UInt8(ascii: ",")) }
                $0.append(member.label)
            }
        }
        writer.append(UInt8(ascii: "}"))
    }
}

extension JSONWritable {
    /// Writes nothing if the value is absent.
    fileprivate static func write(
        at address: UnsafeRawPointer, to writer: inout ByteWriter,
        after label: (inout ByteWriter) -> Void
    ) {
        let value = address.assumingMemoryBound(to: Self.self)
        guard !value.pointee.isAbsent else { return }
        label(&writer)
        value.pointee.write(json: &writer)
    }
}

/// An `Inline`, or an optional one. Its fields begin at its own address.
private protocol InlinePart: Sendable {
    static var fieldsType: Any.Type { get }
    static func isPresent(at address: UnsafeRawPointer) -> Bool
}

extension Inline: InlinePart {
    fileprivate static var fieldsType: Any.Type { Fields.self }
    fileprivate static func isPresent(at address: UnsafeRawPointer) -> Bool { true }
}

extension Optional: InlinePart where Wrapped: InlinePart {
    fileprivate static var fieldsType: Any.Type { Wrapped.fieldsType }

    fileprivate static func isPresent(at address: UnsafeRawPointer) -> Bool {
        address.assumingMemoryBound(to: Self.self).pointee != nil
    }
}
