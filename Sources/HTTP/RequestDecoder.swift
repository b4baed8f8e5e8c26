/// Decodes the requests of one HTTP/1.1 connection (RFC 9112). It does no I/O, and holds only the
/// head that it is reading, within its `Limits`.
///
/// ```
///   request line -> fields -+-> body of a known length ---------------------+-> end
///                           +-> chunk size -> data -> CR LF -> chunk size … |
///                                   +-> size 0 -> trailer ------------------+
/// ```
/// The decoder refuses whatever a proxy in front of it could frame differently. It accepts only
/// CR LF as a line end, and either one decimal length or exactly `chunked`. It discards chunk
/// extensions and trailers, and ignores offers to upgrade. The caller bounds the size of a body.
package struct RequestDecoder {
    /// The bounds of one request.
    package struct Limits: Sendable {
        /// The size of the head, and that of the trailer.
        let headBytesMax: Int
        /// The number of fields in the head and the trailer together.
        let fieldsMax: Int

        package init(headBytesMax: Int, fieldsMax: Int) {
            self.headBytesMax = headBytesMax
            self.fieldsMax = fieldsMax
        }
    }

    /// What `next` has found. A request is one `head`, any number of `body` parts, and `end`.
    package enum Event: Equatable, Sendable {
        case head(RequestHead)
        /// The offsets of the next part of the body. It is never empty.
        case body(Range<Int>)
        case end
    }

    private enum State {
        case requestLine
        case fields
        case body(bytesLeft: Int)
        case chunkSize
        case chunk(bytesLeft: Int)
        case chunkEnd
        case trailer
    }

    /// The size of a chunk with its extensions. Signed uploads have about 100 bytes there.
    private static let chunkLineBytesMax = 4 << 10

    private let limits: Limits
    private var state = State.requestLine
    private var lines: LineScanner
    private var head = RequestHead()
    private var fieldCount = 0

    package init(_ limits: Limits) {
        self.limits = limits
        lines = LineScanner(bytesMax: limits.headBytesMax)
    }

    /// False between requests. An empty line before a request does not begin it.
    package var isInsideRequest: Bool {
        if case .requestLine = state { lines.isInsideLine } else { true }
    }

    /// Decodes from `offset`, and advances it over the consumed bytes. Returns nil if it needs more
    /// input. The next call must begin with the bytes that were left. After a fault, the
    /// connection must end.
    package mutating func next(in bytes: RawSpan, at offset: inout Int) throws(RequestFault)
        -> Event?
    {
        while true {
            let before = offset
            if let event = try step(bytes, &offset) { return event }
            if offset == before { return nil }
        }
    }

    /// Consumes at most one line or one part of the body.
    private mutating func step(_ bytes: RawSpan, _ offset: inout Int) throws(RequestFault) -> Event?
    {
        switch state {
        case .requestLine:
            // `echo` puts a bare line feed behind a request, where it cannot change any framing.
            if offset < bytes.byteCount, bytes.byte(offset) == 0x0A {
                offset += 1
                return nil
            }
            guard let line = try takeLine(bytes, &offset), !line.isEmpty else { return nil }
            try head.readRequestLine(bytes, line)
            state = .fields
        case .fields:
            guard let line = try takeLine(bytes, &offset) else { return nil }
            if line.isEmpty { return endHead() }
            try countField()
            try head.readField(bytes, line)
        case .body(let bytesLeft):
            if bytesLeft == 0 { return endRequest() }
            guard let part = Self.takePart(bytes, &offset, atMost: bytesLeft) else { return nil }
            state = .body(bytesLeft: bytesLeft - part.count)
            return .body(part)
        case .chunkSize:
            guard let line = try takeLine(bytes, &offset) else { return nil }
            beginChunk(of: try Self.chunkSize(bytes, line))
        case .chunk(let bytesLeft):
            guard let part = Self.takePart(bytes, &offset, atMost: bytesLeft) else { return nil }
            state = part.count == bytesLeft ? .chunkEnd : .chunk(bytesLeft: bytesLeft - part.count)
            return .body(part)
        case .chunkEnd: try endChunk(bytes, &offset)
        case .trailer:
            guard let line = try takeLine(bytes, &offset) else { return nil }
            if line.isEmpty { return endRequest() }
            try countField()
            try Self.checkTrailerField(bytes, line)
        }
        return nil
    }

    private mutating func takeLine(_ bytes: RawSpan, _ offset: inout Int) throws(RequestFault)
        -> Range<Int>?
    {
        guard let line = try lines.line(in: bytes, from: offset) else { return nil }
        offset = line.upperBound + 2
        return line
    }

    private static func takePart(_ bytes: RawSpan, _ offset: inout Int, atMost count: Int)
        -> Range<Int>?
    {
        let part = (offset..<bytes.byteCount).prefix(count)
        offset = part.upperBound
        return part.isEmpty ? nil : part
    }

    private mutating func countField() throws(RequestFault) {
        fieldCount += 1
        guard fieldCount <= limits.fieldsMax else { throw .tooLarge }
    }

    private mutating func endHead() -> Event {
        if head.framing == .chunked {
            expectChunk()
        } else {
            state = .body(bytesLeft: head.announcedByteCount)
        }
        return .head(exchange(&head, with: RequestHead()))
    }

    private mutating func endRequest() -> Event {
        self = RequestDecoder(limits)
        return .end
    }

    // MARK: Chunks

    private mutating func expectChunk() {
        state = .chunkSize
        lines = LineScanner(bytesMax: Self.chunkLineBytesMax)
    }

    private static func chunkSize(_ bytes: RawSpan, _ line: Range<Int>) throws(RequestFault) -> Int
    {
        let digits = line.prefix { bytes.byte($0) != UInt8(ascii: ";") }
        // `Int` would also accept a sign.
        guard digits.allSatisfy({ bytes.byte($0) >= UInt8(ascii: "0") }),
            let size = Int(HeaderText.text(bytes, digits), radix: 16)
        else { throw .chunkSize }
        return size
    }

    private mutating func beginChunk(of size: Int) {
        state = size > 0 ? .chunk(bytesLeft: size) : .trailer
        lines = LineScanner(bytesMax: limits.headBytesMax)
    }

    private mutating func endChunk(_ bytes: RawSpan, _ offset: inout Int) throws(RequestFault) {
        guard offset + 2 <= bytes.byteCount else { return }
        guard bytes.byte(offset) == 0x0D, bytes.byte(offset + 1) == 0x0A else { throw .chunkEnd }
        offset += 2
        expectChunk()
    }

    private static func checkTrailerField(_ bytes: RawSpan, _ line: Range<Int>) throws(RequestFault)
    {
        guard let name = HeaderText.splitField(bytes, line)?.name else { throw .fieldName }
        guard !HeaderText.matches(bytes, name, lowercase: "content-length"),
            !HeaderText.matches(bytes, name, lowercase: "transfer-encoding")
        else { throw .trailerField }
    }
}
