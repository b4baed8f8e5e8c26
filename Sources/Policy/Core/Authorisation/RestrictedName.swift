import Base

/// A client ID or a user that a ban or a changed login names, so that other connections need no
/// check. It is a hash of the part after the last slash, which all spellings of a user share.
package struct RestrictedName: Hashable, Sendable {
    private let hash: UInt64

    package init(_ name: UnsafeRawBufferPointer) {
        let start = name.lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? 0
        hash = BucketHash.hash(UnsafeRawBufferPointer(rebasing: name[start...]))
    }

    package init(_ name: String) {
        var name = name
        self = name.withUTF8 { RestrictedName(UnsafeRawBufferPointer($0)) }
    }
}
