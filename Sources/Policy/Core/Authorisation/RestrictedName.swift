import Base

/// A client ID, a user or an address that a ban or a changed login names, so that other connections
/// need no check. Of a name, it hashes the part after the last slash, which all spellings of a user
/// share.
package struct RestrictedName: Hashable, Sendable {
    private let hash: UInt64

    /// A short form, which different names may share.
    package var tag: UInt16 { UInt16(truncatingIfNeeded: hash) }

    package init(address: IPAddress) {
        hash = withUnsafeBytes(of: (address.high, address.low)) { BucketHash.hash($0) }
    }

    package init(_ name: UnsafeRawBufferPointer) {
        let start = name.lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? 0
        hash = BucketHash.hash(UnsafeRawBufferPointer(rebasing: name[start...]))
    }

    package init(_ name: String) {
        var name = name
        self = name.withUTF8 { RestrictedName(UnsafeRawBufferPointer($0)) }
    }
}
