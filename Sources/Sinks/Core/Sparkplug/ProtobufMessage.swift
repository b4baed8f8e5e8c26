/// The fields of one Protocol Buffers message, read without a schema.
struct ProtobufMessage {
    /// Bounds the memory for one message.
    private static var fieldsMax: Int { 262_144 }

    private var numbers: [(field: UInt64, value: UInt64)] = []
    private var blocks: [(field: UInt64, value: ArraySlice<UInt8>)] = []

    /// Returns nil if the bytes are damaged.
    init?(_ bytes: ArraySlice<UInt8>) {
        var rest = bytes
        while !rest.isEmpty {
            guard let tag = Self.varint(&rest), tag >= 8,
                numbers.count + blocks.count < Self.fieldsMax
            else { return nil }
            let field = tag >> 3
            let type = tag & 7
            guard
                let value = type == 0 || type == 2
                    ? Self.varint(&rest) : type == 1 ? 8 : type == 5 ? 4 : nil,
                type == 0 || value <= rest.count
            else { return nil }
            let block = rest.prefix(type == 0 ? 0 : Int(value))
            rest.removeFirst(block.count)
            if type == 2 {
                blocks.append((field, block))
            } else {
                numbers.append((field, type == 0 ? value : Self.littleEndian(block)))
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

    private static func varint(_ rest: inout ArraySlice<UInt8>) -> UInt64? {
        guard let last = rest.prefix(10).firstIndex(where: { $0 < 0x80 }) else { return nil }
        defer { rest = rest[(last + 1)...] }
        return rest[...last].reversed().reduce(0) { $0 << 7 | UInt64($1 & 0x7F) }
    }
}
