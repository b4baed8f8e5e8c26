import Policy

/// Finds the connections that a ban or a changed login may concern, without reading their sessions.
///
/// ```
///   word of a cell:  tag of client ID u16 | of user u16 | of login name u16 | of address u16
/// ```
/// An exact index would take six times the memory of every connection's word. A search may return
/// a cell with other names, or a free one, but it never passes over a session with a wanted name.
///
/// Owned by `LocalSessionTable`. It ends at the last cell whose client has been identified.
struct NameTags {
    /// The lowest and the highest bit of each tag in a word.
    private static var lowBits: UInt64 { 0x0001_0001_0001_0001 }
    private static var highBits: UInt64 { lowBits << 15 }

    private var words: [UInt64] = []

    var byteCount: Int { words.capacity * MemoryLayout<UInt64>.stride }

    /// Must follow every change of `restrictedNames`.
    mutating func update(_ session: SessionHandle) {
        while words.count <= session.index { words.append(0) }
        words[Int(session.index)] = Self.word(of: session)
    }

    func isCurrent(_ session: SessionHandle) -> Bool {
        session.index < words.count && words[Int(session.index)] == Self.word(of: session)
    }

    /// The first of the cells whose session may have one of the names.
    func firstCell(in cells: Range<Int>, withAnyOf names: [RestrictedName]) -> Int? {
        var first: Int?
        for name in names {
            let rest = (cells.lowerBound..<(first ?? cells.upperBound)).clamped(to: words.indices)
            let pattern = UInt64(name.tag) &* Self.lowBits
            // This loop has no branch, so that the compiler uses vector instructions.
            guard
                words[rest].withUnsafeBufferPointer({
                    $0.reduce(0) { $0 | Self.zeroTags(in: $1 ^ pattern) }
                }) != 0
            else { continue }
            first = rest.first { Self.zeroTags(in: words[$0] ^ pattern) != 0 }
        }
        return first
    }

    /// Not 0 if and only if one of the word's tags is 0.
    private static func zeroTags(in word: UInt64) -> UInt64 { (word &- lowBits) & ~word & highBits }

    private static func word(of session: SessionHandle) -> UInt64 {
        let names = session.restrictedNames
        return names.indices.reduce(0) { $0 << 16 | UInt64(names[$1].tag) }
    }
}

extension SessionHandle {
    /// Its client ID, its user, the name with which it has logged in, and its address. The user
    /// stands in for one that it lacks.
    var restrictedNames: InlineArray<4, RestrictedName> {
        let user = RestrictedName(pointee.names.principal)
        return [
            RestrictedName(pointee.names.clientID), user,
            pointee.access?.identity.login.map { RestrictedName($0.name) } ?? user,
            pointee.peerAddress.map { RestrictedName(address: $0) } ?? user,
        ]
    }
}
