/// Names the subscribers that must never lose a message: `client:billing,user:ingest-*,group:jobs`.
///
/// A name that ends in `*` matches every name that begins with the rest. A name without a kind
/// matches a client ID, a user and a group. The text is stored inline, for the reason that
/// `GroupNames` gives.
package struct EssentialSubscribers: Equatable, Sendable {
    /// What a name is compared with.
    package enum Kind: String, CaseIterable, Sendable {
        case client, user, group
    }

    /// The maximum total length of the names, including their kinds and the commas.
    static let bytesMax = 510

    private var count: UInt16 = 0
    private var bytes = InlineArray<510, UInt8>(repeating: 0)

    package init() {}

    /// Returns nil if the list is too long, has a control character, or has a name that is
    /// probably a mistake. Names are separated by commas.
    package init?(_ text: String) {
        let names = text.utf8.split(separator: UInt8(ascii: ",")).map(Self.trimmed)
        let list = Array(names.filter { !$0.isEmpty }.joined(separator: ",".utf8))
        guard list.count <= Self.bytesMax, !list.contains(where: { $0 < 0x20 }),
            names.allSatisfy({ $0.isEmpty || Self.isValid($0) })
        else { return nil }
        for index in list.indices { bytes[index] = list[index] }
        count = UInt16(list.count)
    }

    package var isEmpty: Bool { count == 0 }
    package var text: String {
        get { String(decoding: list, as: UTF8.self) }
        set { self = Self(newValue) ?? Self() }
    }
    private var list: [UInt8] { (0..<Int(count)).map { bytes[$0] } }

    package static func == (left: Self, right: Self) -> Bool { left.list == right.list }

    /// Whether any name could match one of this kind.
    package func hasNames(of kind: Kind) -> Bool { containsPattern(of: kind) { _ in true } }

    package func contains(_ name: some Collection<UInt8>, as kind: Kind) -> Bool {
        containsPattern(of: kind) { pattern in
            pattern.last == UInt8(ascii: "*")
                ? name.starts(with: pattern.dropLast()) : name.elementsEqual(pattern)
        }
    }

    private func containsPattern(
        of kind: Kind, where matches: (Slice<UnsafeRawBufferPointer>) -> Bool
    ) -> Bool {
        if count == 0 { return false }
        return withUnsafeBytes(of: bytes) { all in
            var rest = all[..<Int(count)]
            while !rest.isEmpty {
                let entry = rest.prefix { $0 != UInt8(ascii: ",") }
                let (named, pattern) = Self.parse(entry)
                if named == nil || named == kind, matches(pattern) { return true }
                rest = rest.dropFirst(entry.count + 1)
            }
            return false
        }
    }

    private static func parse<Entry: Collection<UInt8>>(
        _ entry: Entry
    ) -> (kind: Kind?, pattern: Entry.SubSequence) {
        guard let colon = entry.firstIndex(of: UInt8(ascii: ":")),
            let kind = Kind.allCases.first(where: {
                entry[..<colon].elementsEqual($0.rawValue.utf8)
            })
        else { return (nil, entry[...]) }
        return (kind, entry[colon...].dropFirst())
    }

    /// A misspelt kind or a missing comma would leave the subscriber unprotected.
    private static func isValid(_ entry: [UInt8]) -> Bool {
        let (kind, pattern) = parse(entry)
        let hasFurtherKind = pattern.split(separator: UInt8(ascii: " ")).dropFirst()
            .contains { parse($0).kind != nil }
        if kind == nil, pattern.contains(UInt8(ascii: ":")) { return false }
        if kind == .group, pattern.contains(UInt8(ascii: "/")) { return false }
        return !pattern.isEmpty && !hasFurtherKind
            && !pattern.dropLast().contains(UInt8(ascii: "*"))
    }

    private static func trimmed(_ name: Substring.UTF8View) -> [UInt8] {
        let space = UInt8(ascii: " ")
        return Array(name.drop { $0 == space }.reversed().drop { $0 == space }.reversed())
    }
}
