import Base
import Policy

/// ```
///   time u64 | list of text | list of u64
/// ```
extension JournalEntry {
    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: time)
        writer.append(list: texts) { $0.append(text: $1) }
        writer.append(list: numbers) { $0.append(bigEndian: $1) }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let time = try reader.readUInt64(bytes)
        let texts = try reader.list(bytes) { reader throws(ByteShortage) in
            try reader.text(bytes)
        }
        let numbers = try reader.list(bytes) { reader throws(ByteShortage) in
            try reader.readUInt64(bytes)
        }
        self.init(time: time, texts: texts, numbers: numbers)
    }
}
