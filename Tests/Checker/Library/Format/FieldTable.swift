/// The fields of one line: positional words, then `key=value` pairs in any order. Each field is
/// consumed once.
struct FieldTable {
    private struct Field {
        var key: Range<Int>
        var value: Range<Int>
        var isTaken = false
    }

    private var line: [UInt8] = []
    private var words: [Range<Int>] = []
    private var nextWord = 0
    private var fields: [Field] = []

    mutating func read(_ text: ArraySlice<UInt8>) throws(HistoryError) {
        line.replaceSubrange(line.startIndex..., with: text)
        words.removeAll(keepingCapacity: true)
        fields.removeAll(keepingCapacity: true)
        nextWord = 0
        var start = 0
        for index in 0...line.count {
            guard index == line.count || line[index] == UInt8(ascii: " ") else { continue }
            guard index > start else { throw HistoryError("two spaces, or one at an end") }
            try add(start..<index)
            start = index + 1
        }
    }

    private mutating func add(_ token: Range<Int>) throws(HistoryError) {
        guard words.count >= 3, let equals = line[token].firstIndex(of: UInt8(ascii: "=")) else {
            guard fields.isEmpty else { throw HistoryError("a positional word follows the keys") }
            return words.append(token)
        }
        let key = token.lowerBound..<equals
        if fields.contains(where: { line[$0.key].elementsEqual(line[key]) }) {
            throw HistoryError("\(string(key)) is given twice")
        }
        fields.append(Field(key: key, value: equals + 1..<token.upperBound))
    }

    /// Throws if any field was not consumed.
    func close() throws(HistoryError) {
        if nextWord < words.count {
            throw HistoryError("\(string(words[nextWord])) has no meaning here")
        }
        if let field = fields.first(where: { !$0.isTaken }) {
            throw HistoryError("unknown key \(string(field.key))")
        }
    }

    // MARK: Words

    mutating func word<Value>(
        _ name: String, _ decode: (ArraySlice<UInt8>) -> Value?
    ) throws(HistoryError) -> Value {
        guard nextWord < words.count else { throw HistoryError("no \(name)") }
        guard let value = decode(line[words[nextWord]]) else {
            throw HistoryError("\(name) is not valid: \(string(words[nextWord]))")
        }
        nextWord += 1
        return value
    }

    mutating func id() throws(HistoryError) -> String { try word("id", Self.text) }

    // MARK: Keys

    func has(_ key: String) -> Bool { index(key) != nil }

    mutating func needed(_ key: String) throws(HistoryError) -> String {
        guard let text = try value(key, Self.text), !text.isEmpty else {
            throw HistoryError("no \(key)")
        }
        return text
    }

    mutating func text(_ key: String) throws(HistoryError) -> String {
        try value(key, Self.text) ?? ""
    }

    mutating func number(_ key: String, usual: UInt64 = 0) throws(HistoryError) -> UInt64 {
        try value(key, Self.number) ?? usual
    }

    /// Parses a list of numbers that commas separate.
    mutating func numbers(_ key: String) throws(HistoryError) -> [UInt64] {
        try value(key) { bytes -> [UInt64]? in
            let parts = bytes.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)
            let numbers = parts.compactMap(Self.number)
            return numbers.count == parts.count ? numbers : nil
        } ?? []
    }

    mutating func qos(_ key: String) throws(HistoryError) -> UInt8 {
        let qos = try number(key)
        guard qos <= 2 else { throw HistoryError("\(key) is not valid: \(qos)") }
        return UInt8(qos)
    }

    mutating func flag(_ key: String, usual: Bool = false) throws(HistoryError) -> Bool {
        let value = try number(key, usual: usual ? 1 : 0)
        guard value <= 1 else { throw HistoryError("\(key) is not valid: \(value)") }
        return value == 1
    }

    private func index(_ key: String) -> Int? {
        fields.firstIndex { line[$0.key].elementsEqual(key.utf8) }
    }

    private mutating func value<Value>(
        _ key: String, _ decode: (ArraySlice<UInt8>) -> Value?
    ) throws(HistoryError) -> Value? {
        guard let index = index(key) else { return nil }
        fields[index].isTaken = true
        guard let value = decode(line[fields[index].value]) else {
            throw HistoryError("\(key) is not valid: \(string(fields[index].value))")
        }
        return value
    }

    private func string(_ range: Range<Int>) -> String {
        String(decoding: line[range], as: UTF8.self)
    }

    // MARK: Values

    /// Parses a decimal number, or `never` as the maximum value.
    static func number(_ bytes: ArraySlice<UInt8>) -> UInt64? {
        if bytes.elementsEqual("never".utf8) { return .max }
        guard !bytes.isEmpty, bytes.count < 19 else { return nil }
        var value: UInt64 = 0
        for byte in bytes {
            guard byte >= 48, byte <= 57 else { return nil }
            value = value * 10 + UInt64(byte - 48)
        }
        return value
    }

    static func text(_ bytes: ArraySlice<UInt8>) -> String? {
        guard bytes.contains(UInt8(ascii: "%")) else {
            return String(validating: bytes, as: UTF8.self)
        }
        var plain: [UInt8] = []
        var index = bytes.startIndex
        while index < bytes.endIndex {
            if bytes[index] == UInt8(ascii: "%") {
                guard index + 2 < bytes.endIndex, let high = digit(bytes[index + 1]),
                    let low = digit(bytes[index + 2])
                else { return nil }
                plain.append(high << 4 | low)
                index += 3
            } else {
                plain.append(bytes[index])
                index += 1
            }
        }
        return String(validating: plain, as: UTF8.self)
    }

    private static func digit(_ byte: UInt8) -> UInt8? {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): byte - UInt8(ascii: "0")
        case UInt8(ascii: "A")...UInt8(ascii: "F"): byte - UInt8(ascii: "A") + 10
        default: nil
        }
    }
}
