/// The fields of one Protocol Buffers message, read without a schema.
struct ProtobufMessage {
    /// The low three bits of a tag. The others are the field's number, which starts at 1.
    private enum WireType: UInt64 {
        case varint = 0
        case fixed64 = 1
        case block = 2
        case fixed32 = 5
    }

    /// 64 bits, at seven bits a byte.
    private static let varintBytesMax = 10

    /// Bounds the memory for one message.
    private static var fieldsMax: Int { 262_144 }

    private var numbers: [(field: UInt64, value: UInt64)] = []
    private var blocks: [(field: UInt64, value: ArraySlice<UInt8>)] = []

    /// Returns nil if the bytes are damaged.
    init?(_ bytes: ArraySlice<UInt8>) {
        var rest = bytes
        while !rest.isEmpty {
            guard let tag = Self.varint(&rest), let type = WireType(rawValue: tag & 7) else {
                return nil
            }
            let field = tag >> 3
            guard field > 0, numbers.count + blocks.count < Self.fieldsMax else { return nil }
            switch type {
            case .varint:
                guard let value = Self.varint(&rest) else { return nil }
                numbers.append((field, value))
            case .fixed64, .fixed32:
                guard let value = Self.take(type == .fixed64 ? 8 : 4, from: &rest) else {
                    return nil
                }
                numbers.append((field, Self.littleEndian(value)))
            case .block:
                guard let count = Self.varint(&rest), let block = Self.take(count, from: &rest)
                else { return nil }
                blocks.append((field, block))
            }
        }
    }

    func number(_ field: UInt64) -> UInt64? { numbers.last { $0.field == field }?.value }
    func blocks(_ field: UInt64) -> [ArraySlice<UInt8>] {
        blocks.filter { $0.field == field }.map(\.value)
    }

    /// A repeated field of varints, which may be packed.
    func numbers(_ field: UInt64) -> [UInt64] {
        var all = numbers.filter { $0.field == field }.map(\.value)
        for var block in blocks(field) {
            while all.count < Self.fieldsMax, let value = Self.varint(&block) { all.append(value) }
        }
        return all
    }

    static func littleEndian(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }

    private static func take(_ count: UInt64, from rest: inout ArraySlice<UInt8>)
        -> ArraySlice<UInt8>?
    {
        guard count <= rest.count else { return nil }
        defer { rest.removeFirst(Int(count)) }
        return rest.prefix(Int(count))
    }

    private static func varint(_ rest: inout ArraySlice<UInt8>) -> UInt64? {
        guard let last = rest.prefix(varintBytesMax).firstIndex(where: { $0 < 0x80 }) else {
            return nil
        }
        defer { rest = rest[(last + 1)...] }
        return rest[...last].reversed().reduce(0) { $0 << 7 | UInt64($1 & 0x7F) }
    }
}
