import Base

/// Reads one type of message with the product's decoder, and writes it again with its encoder.
struct Codec {
    struct Decoded {
        let value: Any
        /// Nil if only a state machine can write the message; see `MachineTranscriptTests`.
        let encoded: [UInt8]?
    }

    typealias Encode<Value> = (Value) -> (inout ByteWriter) -> Void

    let decode: ([UInt8]) throws -> Decoded?

    init<Value>(
        _ read: @escaping ([UInt8]) throws -> Value?, write: ((Value) throws -> [UInt8])? = nil
    ) {
        decode = { bytes in try read(bytes).map { Decoded(value: $0, encoded: try write?($0)) } }
    }

    static func buffer<Value>(
        _ read: @escaping (UnsafeRawBufferPointer) throws -> Value?, _ encode: Encode<Value>? = nil
    ) -> Codec {
        guard let encode else { return Codec { try $0.withUnsafeBytes(read) } }
        return Codec({ try $0.withUnsafeBytes(read) }, write: { written(encode($0)) })
    }

    static func span<Value>(
        _ read: @escaping (RawSpan) throws -> Value?, _ encode: Encode<Value>? = nil
    ) -> Codec {
        buffer({ try read(RawSpan(_unsafeBytes: $0)) }, encode)
    }

    static func reader<Value>(
        _ read: @escaping (RawSpan, inout ByteReader) throws -> Value, _ encode: Encode<Value>?
    ) -> Codec {
        func readWhole(_ bytes: RawSpan) throws -> Value? {
            var reader = ByteReader(bytes)
            return try read(bytes, &reader)
        }
        return span(readWhole, encode)
    }

    static func written(_ write: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        write(&writer)
        return writer.array
    }
}
