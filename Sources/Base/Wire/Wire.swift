/// Writes or reads the fields of a control message, so that the message lists them only once.
///
/// ```
///   mutating func code(_ wire: inout Wire) {        writing: appends both values
///       wire.field(&peer)                           reading: replaces both values
///       wire.field(&keepAlive)
///   }
/// ```
/// A read that fails does not throw. It clears `isValid`, and every later read gives zero or an
/// empty value, so only the outermost caller checks. A wire is valid while its bytes or its writer
/// are borrowed. It is slower than `ByteReader`, so the message path does not use it.
package struct Wire {
    /// The size of a number, or of the count before a list. The raw value is in bytes.
    package enum Width: Int {
        case u8 = 1, u16 = 2, u32 = 4, u64 = 8

        fileprivate var numberMax: UInt64 { .max >> (64 - 8 * rawValue) }
    }

    /// One bit in a byte of flags.
    package struct Bit {
        /// Where the byte was written, or its value if it was read.
        fileprivate let position: Int, byte: UInt8
        fileprivate var mask: UInt8 = 0

        /// The bit of the same byte that has this value.
        package subscript(mask: UInt8) -> Bit { Bit(position: position, byte: byte, mask: mask) }
    }

    private var writer: UnsafeMutablePointer<ByteWriter>?
    /// The bytes that have not been read.
    package private(set) var unread: UnsafeRawBufferPointer
    /// False once the input has ended too early, or has had an invalid value.
    package private(set) var isValid = true

    package init(reading bytes: UnsafeRawBufferPointer) { unread = bytes }

    package static func write(into writer: inout ByteWriter, _ body: (inout Wire) -> Void) {
        withUnsafeMutablePointer(to: &writer) { writer in
            var wire = Wire(reading: UnsafeRawBufferPointer(start: nil, count: 0))
            wire.writer = writer
            body(&wire)
        }
    }

    /// Returns the bytes that `body` writes.
    package static func encode(_ body: (inout Wire) -> Void) -> [UInt8] {
        var writer = ByteWriter(capacity: 256)
        write(into: &writer, body)
        return writer.array
    }

    /// Returns what `body` reads from the start of the bytes, or nil if they are invalid.
    package static func decode<Value>(_ bytes: [UInt8], _ body: (inout Wire) -> Value) -> Value? {
        bytes.withUnsafeBytes { bytes in
            var wire = Wire(reading: bytes)
            let value = body(&wire)
            return wire.isValid ? value : nil
        }
    }

    package var isReading: Bool { writer == nil }

    // MARK: Values

    /// Writes or reads a value in the encoding of its type.
    package mutating func field<Value: WireValue>(_ value: inout Value) {
        if isReading { value = read() } else { value.write(to: &self) }
    }

    /// A number that has another size than u64. A larger one is written as the maximum.
    package mutating func number(_ value: inout Int, _ width: Width) {
        if isReading { return value = Int(clamping: readNumber(width)) }
        writeNumber(min(UInt64(clamping: value), width.numberMax), width)
    }

    /// A format version. The reader refuses any other.
    package mutating func version(_ version: UInt8) {
        var found = version
        field(&found)
        require(found == version)
    }

    /// Unlike a plain `Bool`, this reads any byte but 0 as true.
    package mutating func lenientFlag(_ value: inout Bool) {
        if isReading { value = lenientFlag() } else { field(&value) }
    }

    /// Unlike a plain `String`, this repairs invalid UTF-8.
    package mutating func lenientText(_ value: inout String) {
        if isReading { value = String(decoding: bytes16(), as: UTF8.self) } else { field(&value) }
    }

    package mutating func bytes16(_ value: inout [UInt8]) {
        if isReading { value = bytes16() } else { writer?.pointee.append(lengthPrefixed16: value) }
    }

    package mutating func bytes32(_ value: inout [UInt8]) {
        if isReading { return value = bytes32() }
        value.withRawSpan { writer?.pointee.append(lengthPrefixed32: $0) }
    }

    /// Bytes whose number the reader knows from an earlier field, or from the size of the input.
    package mutating func bytes(_ value: inout [UInt8], count: Int) {
        if isReading { value = Array(take(count)) } else { writer?.pointee.append(value) }
    }

    /// All bytes up to the end of the message.
    package mutating func rest(_ value: inout [UInt8]) { bytes(&value, count: unread.count) }

    // MARK: Checks of the reader

    package mutating func require(_ condition: Bool) {
        guard isReading, !condition else { return }
        isValid = false
        unread = UnsafeRawBufferPointer(start: nil, count: 0)
    }

    /// Refuses the input if a value could not be made from it.
    package mutating func require<Value>(_ value: Value?, or placeholder: Value) -> Value {
        require(value != nil)
        return value ?? placeholder
    }

    /// Moves a value that was read into its bounds. The writer sends it as it is.
    package func clamp<Value: Comparable>(_ value: inout Value, to bounds: ClosedRange<Value>) {
        if isReading { value = min(max(value, bounds.lowerBound), bounds.upperBound) }
    }

    // MARK: Bits

    /// A byte of flags. Later calls write or read its bits, also after other fields.
    package mutating func flags(atMost: UInt8 = .max) -> Bit {
        var byte: UInt8 = 0
        let position = writer?.pointee.count ?? 0
        field(&byte)
        require(byte <= atMost)
        return Bit(position: position, byte: byte)
    }

    package func flag(_ value: inout Bool, _ bit: Bit) { value = has(bit, if: value) }

    /// The writer sets the bit if `isSet`. Returns whether the message has it.
    package func has(_ bit: Bit, if isSet: Bool) -> Bool {
        guard let writer else { return bit.byte & bit.mask != 0 }
        let byte = writer.pointee.bytes[bit.position]
        if isSet { writer.pointee.patch(bigEndian: byte | bit.mask, at: bit.position) }
        return isSet
    }

    // MARK: Optional fields

    /// Whether further fields follow. The writer decides that, and older releases send none.
    package func continues(if isNeeded: Bool = true) -> Bool {
        isReading ? !unread.isEmpty : isNeeded
    }

    /// A value that is left out unless `isPresent`. The writer passes whether it has one.
    package mutating func field<Value: WireValue>(_ value: inout Value?, if isPresent: Bool) {
        if isReading { value = isPresent ? Value.read(from: &self) : nil }
        if !isReading, isPresent { value?.write(to: &self) }
    }

    /// A value that is left out unless the bit is set.
    package mutating func field<Value: WireValue>(_ value: inout Value?, _ bit: Bit) {
        field(&value, if: has(bit, if: value != nil))
    }

    /// A value whose place is taken by `filler` unless the bit is set.
    package mutating func field<Value: WireValue>(_ value: inout Value?, _ bit: Bit, filler: Value)
    {
        var sent = value ?? filler
        field(&sent)
        value = has(bit, if: value != nil) ? sent : nil
    }

    /// A value for which `none` stands for nil.
    package mutating func field<Value: WireValue & Equatable>(_ value: inout Value?, none: Value) {
        var sent = value ?? none
        field(&sent)
        value = sent == none ? nil : sent
    }

    /// Unlike a plain `Optional`, this has a value after any byte but 0.
    package mutating func lenientOptional<Value: WireValue>(_ value: inout Value?) {
        var isPresent = value != nil
        lenientFlag(&isPresent)
        field(&value, if: isPresent)
    }

    /// A last value, which is nil if the message ends before it.
    package mutating func trailing<Value: WireValue>(_ value: inout Value?) {
        field(&value, if: continues(if: value != nil))
    }

    /// A `Bool`, and if that is true what `code` lists. The reader fills in `blank`.
    package mutating func optional<Value>(
        _ value: inout Value?, blank: Value, _ code: (inout Wire, inout Value) -> Void
    ) {
        var (isPresent, present) = (value != nil, value ?? blank)
        field(&isPresent)
        if isPresent { code(&self, &present) }
        value = isPresent ? present : nil
    }

    // MARK: Lists

    /// A count, and for each item what `code` lists. The reader fills in a copy of `blank`.
    package mutating func list<Item>(
        _ items: inout [Item], _ width: Width, atMost: Int = .max, blank: Item,
        _ code: (inout Wire, inout Item) -> Void
    ) {
        let count = count(items.count, width, atMost: atMost)
        guard isReading else {
            for var item in items { code(&self, &item) }
            return
        }
        items = []
        while isValid, items.count < count {
            var item = blank
            code(&self, &item)
            items.append(item)
        }
    }

    package mutating func list<Item: WireValue>(
        _ items: inout [Item], _ width: Width, atMost: Int = .max
    ) {
        let count = count(items.count, width, atMost: atMost)
        if isReading { items = [] }
        // Other modules call this unspecialized, and would look up generic types even for no item.
        guard count > 0 else { return }
        for index in 0..<count {
            guard isValid else { return }
            if isReading { items.append(read()) } else { items[index].write(to: &self) }
        }
    }

    /// A list of pairs in the order of their keys. If a key is repeated, its last value counts.
    package mutating func dictionary<Key: WireValue & Comparable, Value: WireValue>(
        _ pairs: inout [Key: Value], _ width: Width
    ) {
        var left = count(pairs.count, width)
        for (key, value) in pairs.sorted(by: { $0.key < $1.key }) { put(key, value) }
        while isReading, isValid, left > 0 {
            let key: Key = read()
            pairs[key] = Value.read(from: &self)
            left -= 1
        }
    }

    /// The number of items that follow. Every item takes at least one byte, so the size of the
    /// input bounds the count, and with it the reader's time and memory.
    package mutating func count(_ count: Int, _ width: Width, atMost: Int = .max) -> Int {
        invariant(count <= width.numberMax, "\(count) items exceed a count of type \(width)")
        var count = count
        number(&count, width)
        require(count <= min(atMost, unread.count))
        return isValid ? count : 0
    }

    // MARK: One direction

    /// Writes the tag of an enum's case, and its values.
    package mutating func put(_ values: any WireValue...) {
        for value in values { value.write(to: &self) }
    }

    package mutating func read<Value: WireValue>() -> Value { Value.read(from: &self) }

    package mutating func lenientFlag() -> Bool { readNumber(.u8) != 0 }
    package mutating func bytes16() -> [UInt8] { Array(take(Int(readNumber(.u16)))) }
    package mutating func bytes32() -> [UInt8] { Array(take(Int(readNumber(.u32)))) }

    /// Consumes the next bytes, without copying them.
    @inline(__always)
    package mutating func take(_ count: Int) -> UnsafeRawBufferPointer {
        require(count <= unread.count)
        let end = min(count, unread.count)
        defer { unread = UnsafeRawBufferPointer(rebasing: unread[end...]) }
        return UnsafeRawBufferPointer(rebasing: unread[..<end])
    }

    /// Reads a value that has a decoder of its own.
    package mutating func read<Value>(
        or placeholder: Value, _ decode: (RawSpan, inout ByteReader) throws(ByteShortage) -> Value
    ) -> Value {
        var reader = ByteReader(end: unread.count)
        let value = try? decode(RawSpan(_unsafeBytes: unread), &reader)
        _ = take(reader.offset)
        return require(value, or: placeholder)
    }

    /// Writes a value that has an encoder of its own.
    package func write(_ encode: (inout ByteWriter) -> Void) {
        if let writer { encode(&writer.pointee) }
    }

    mutating func readNumber(_ width: Width) -> UInt64 {
        take(width.rawValue).reduce(0) { $0 << 8 | UInt64($1) }
    }

    func writeNumber(_ number: UInt64, _ width: Width) {
        withUnsafeBytes(of: number.bigEndian) {
            writer?.pointee.append(UnsafeRawBufferPointer(rebasing: $0.suffix(width.rawValue)))
        }
    }
}
