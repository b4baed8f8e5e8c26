/// Selects shared subscription groups by name: `jobs,mail`, or `*` for all.
///
/// The text is stored inline. With an array, each copy of `TenantSettings` would update a reference
/// count that all loops share.
package struct GroupNames: Equatable, Sendable {
    /// The maximum total length of the names, including the commas.
    static let bytesMax = Int(UInt8.max)

    private var bytes = InlineArray<255, UInt8>(repeating: 0)
    private var count: UInt8 = 0

    package init() {}

    static var all: GroupNames {
        var names = GroupNames()
        names.text = "*"
        return names
    }

    /// Returns nil if the list is too long or contains an invalid group name. Names are separated
    /// by commas or spaces.
    package init?(_ text: String) {
        let list = Array(text.utf8.split { ", ".utf8.contains($0) }.joined(separator: ",".utf8))
        guard list.count <= Self.bytesMax,
            !list.contains(where: { $0 < 0x20 || "/+#".utf8.contains($0) })
        else { return nil }
        for index in list.indices { bytes[index] = list[index] }
        count = UInt8(list.count)
    }

    package var text: String {
        get { String(decoding: list, as: UTF8.self) }
        set { self = Self(newValue) ?? Self() }
    }
    private var list: [UInt8] { (0..<Int(count)).map { bytes[$0] } }

    package static func == (left: Self, right: Self) -> Bool { left.list == right.list }

    package func contains(_ name: UnsafeRawBufferPointer) -> Bool {
        if count == 0 { return false }
        return withUnsafeBytes(of: bytes) { all in
            var rest = all[..<Int(count)]
            while !rest.isEmpty {
                let entry = rest.prefix { $0 != UInt8(ascii: ",") }
                if entry.count == 1, entry.first == UInt8(ascii: "*") { return true }
                if entry.elementsEqual(name) { return true }
                rest = rest.dropFirst(entry.count + 1)
            }
            return false
        }
    }
}
