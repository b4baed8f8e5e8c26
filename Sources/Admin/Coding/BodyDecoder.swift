import JSONCoding

/// Decodes a request body from its `JSONValue`. It rejects members that have no coding key, at
/// every depth.
struct BodyDecoder: JSONValueDecoder {
    /// What is wrong with a member. The path grows while the error is thrown, so that a valid body
    /// needs none.
    struct Fault: Error {
        enum Kind {
            case missing, unknown
            case invalid(Any.Type)
        }

        let kind: Kind
        /// Such as `.users[2].name`.
        var path = ""
    }

    let value: JSONValue
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    /// Throws a `Fault` whose path begins with `step`.
    func decode<Value: Decodable>(_ type: Value.Type, at step: @autoclosure () -> String) throws
        -> Value
    {
        do {
            return try Value(from: self)
        } catch var fault as Fault where !fault.path.isEmpty {
            fault.path = step() + fault.path
            throw fault
        } catch {
            throw Fault(kind: .invalid(type), path: step())
        }
    }

    private func require<Value>(_ found: Value?) throws -> Value {
        guard let found else { throw Fault(kind: .invalid(Value.self)) }
        return found
    }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        let members = try require(value.members)
        for member in members where Key(stringValue: member.name) == nil {
            throw Fault(kind: .unknown, path: "." + member.name)
        }
        return KeyedDecodingContainer(BodyObject(members: members))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        BodyList(items: try require(value.list))
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { self }
}

extension BodyDecoder: SingleValueDecodingContainer {
    func decodeNil() -> Bool { value == .null }
    func decode(_ type: Bool.Type) throws -> Bool { try require(value.flag) }
    func decode(_ type: String.Type) throws -> String { try require(value.text) }
    func decode(_ type: Int.Type) throws -> Int { try require(value.integer) }
    func decode(_ type: Float.Type) throws -> Float { Float(try decode(Double.self)) }

    func decode(_ type: Double.Type) throws -> Double {
        if case .decimal(let number) = value { return number }
        return Double(try require(value.integer))
    }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        guard let integer = type as? any FixedWidthInteger.Type else {
            return try Value(from: self)
        }
        return try require(integer.init(exactly: try require(value.integer)) as? Value)
    }
}

private struct BodyObject<Key: CodingKey>: KeyedDecodingContainerProtocol {
    /// Sorted by name.
    let members: [JSONMember]

    var codingPath: [any CodingKey] { [] }
    var allKeys: [Key] { members.compactMap { Key(stringValue: $0.name) } }

    private subscript(key: Key) -> JSONValue? { members.value(named: key.stringValue) }

    private func decoder(_ key: Key) -> BodyDecoder { BodyDecoder(value: self[key] ?? .null) }

    func contains(_ key: Key) -> Bool { self[key] != nil }
    func decodeNil(forKey key: Key) -> Bool { decoder(key).decodeNil() }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        let decoder = decoder(key)
        if decoder.decodeNil(), !(type is any ExpressibleByNilLiteral.Type) {
            throw BodyDecoder.Fault(kind: .missing, path: "." + key.stringValue)
        }
        return try decoder.decode(type, at: "." + key.stringValue)
    }

    // The defaults of these three search for a member three times, and make a decoder for it.

    func decodeIfPresent(_ type: String.Type, forKey key: Key) throws -> String? {
        try decodeIfPresent(key) { $0.text }
    }

    func decodeIfPresent(_ type: Int.Type, forKey key: Key) throws -> Int? {
        try decodeIfPresent(key) { $0.integer }
    }

    func decodeIfPresent(_ type: Bool.Type, forKey key: Key) throws -> Bool? {
        try decodeIfPresent(key) { $0.flag }
    }

    @inline(__always)
    private func decodeIfPresent<Value>(_ key: Key, as read: (JSONValue) -> Value?) throws -> Value?
    {
        guard let value = self[key] else { return nil }
        if let found = read(value) { return found }
        guard value != .null else { return nil }
        throw BodyDecoder.Fault(kind: .invalid(Value.self), path: "." + key.stringValue)
    }

    func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type, forKey key: Key) throws
        -> KeyedDecodingContainer<Nested>
    {
        try decoder(key).container(keyedBy: type)
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        try decoder(key).unkeyedContainer()
    }

    func superDecoder() -> any Decoder { BodyDecoder(value: .object(members)) }
    func superDecoder(forKey key: Key) -> any Decoder { decoder(key) }
}

extension [JSONMember] {
    /// A binary search, because an object that becomes a dictionary can be large.
    fileprivate func value(named name: String) -> JSONValue? {
        var range = indices
        while !range.isEmpty {
            let middle = range.lowerBound + range.count / 2
            range =
                self[middle].name < name
                ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        let position = range.lowerBound
        return position < count && self[position].name == name ? self[position].value : nil
    }
}

private struct BodyList: UnkeyedDecodingContainer {
    let items: [JSONValue]
    var currentIndex = 0

    var codingPath: [any CodingKey] { [] }
    var count: Int? { items.count }
    var isAtEnd: Bool { currentIndex >= items.count }

    private mutating func next() -> BodyDecoder {
        defer { currentIndex += 1 }
        return BodyDecoder(value: isAtEnd ? .null : items[currentIndex])
    }

    mutating func decodeNil() -> Bool {
        !isAtEnd && items[currentIndex] == .null && next().decodeNil()
    }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        let index = currentIndex
        return try next().decode(type, at: "[\(index)]")
    }

    mutating func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type) throws
        -> KeyedDecodingContainer<Nested>
    {
        try next().container(keyedBy: type)
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        try next().unkeyedContainer()
    }

    mutating func superDecoder() -> any Decoder { next() }
}
