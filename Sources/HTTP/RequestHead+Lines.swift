/// Builds a head from its lines. Each line is without its CR LF, and has no control character
/// except tabs.
extension RequestHead {
    mutating func readRequestLine(_ bytes: RawSpan, _ line: Range<Int>) throws(RequestFault) {
        guard let parts = HeaderText.splitRequestLine(bytes, line),
            HeaderText.isToken(bytes, parts.method)
        else { throw .requestLine }
        let version = HeaderText.text(bytes, parts.version)
        isHTTP10 = version == "HTTP/1.0"
        guard isHTTP10 || version == "HTTP/1.1" else { throw .version }
        guard parts.target.allSatisfy({ bytes.byte($0) < 0x80 }) else { throw .targetNotASCII }
        method = HeaderText.text(bytes, parts.method)
        target = Self.pathAndQuery(bytes, parts.target)
    }

    private static func pathAndQuery(_ bytes: RawSpan, _ target: Range<Int>) -> String {
        let (slash, questionMark) = (UInt8(ascii: "/"), UInt8(ascii: "?"))
        var rest = target
        if HeaderText.begins(bytes, target, lowercase: "http://") {
            rest = target.dropFirst("http://".utf8.count)
        } else if HeaderText.begins(bytes, target, lowercase: "https://") {
            rest = target.dropFirst("https://".utf8.count)
        } else {
            return HeaderText.text(bytes, target)
        }
        rest = rest.drop { bytes.byte($0) != slash && bytes.byte($0) != questionMark }
        let hasPath = !rest.isEmpty && bytes.byte(rest.lowerBound) == slash
        return (hasPath ? "" : "/") + HeaderText.text(bytes, rest)
    }

    mutating func readField(_ bytes: RawSpan, _ line: Range<Int>) throws(RequestFault) {
        guard let parts = HeaderText.splitField(bytes, line) else { throw .fieldName }
        let value = parts.value
        let field = HTTPField(
            HeaderText.lowercasedText(bytes, parts.name), HeaderText.text(bytes, value))
        fieldByteCount += value.count
        switch field.name {
        case "host":
            guard host == nil else { throw .repeatedHost }
            host = field.value
            return
        case "content-length": try setFraming(.length(Self.length(bytes, value)))
        case "transfer-encoding":
            guard !isHTTP10, HeaderText.matches(bytes, value, lowercase: "chunked") else {
                throw .transferCoding
            }
            try setFraming(.chunked)
        case "connection":
            if HeaderText.lists(bytes, value, lowercase: "close") { asksToClose = true }
            if HeaderText.lists(bytes, value, lowercase: "keep-alive") { asksToKeepAlive = true }
        case "expect":
            // A client of HTTP/1.0 would take the interim response for the final one.
            expectsContinue =
                !isHTTP10 && HeaderText.matches(bytes, value, lowercase: "100-continue")
        default: break
        }
        fieldByteCount += parts.name.count
        fields.append(field)
    }

    private mutating func setFraming(_ new: Framing) throws(RequestFault) {
        guard framing == nil else { throw .repeatedFraming }
        framing = new
    }

    private static func length(_ bytes: RawSpan, _ value: Range<Int>) throws(RequestFault) -> Int {
        guard value.allSatisfy({ (0x30...0x39).contains(bytes.byte($0)) }),
            let length = Int(HeaderText.text(bytes, value))
        else { throw .contentLength }
        return length
    }
}
