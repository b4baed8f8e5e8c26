import Base

/// The bytes of `AttachCommand.login`: a `SessionLogin`, of which the inbox reads only one flag,
/// and from `ClusterVersion.purges` on the mount point of the session.
///
/// ```
///   [FF | mount point bytes16] | SessionLogin, which never begins with FF
/// ```
package struct StoredLogin {
    /// The first byte if the session has a mount point.
    static var marker: UInt8 { 0xFF }

    /// Empty if the session has none.
    let mountPoint: UnsafeRawBufferPointer
    let identity: UnsafeRawBufferPointer

    /// A bit in the first byte of the identity, which `SessionLogin` ignores in every release.
    private static var otherMountPointFlag: UInt8 { 0x40 }

    /// Whether the connection had another prefix than `mountPoint`, and could not move the session.
    /// The filters that it has added have that other prefix.
    var hadOtherMountPoint: Bool { (identity.first ?? 0) & Self.otherMountPointFlag != 0 }

    package static func encode(
        _ identity: consuming [UInt8], mountPoint: [UInt8]?, hasOtherMountPoint: Bool = false
    ) -> [UInt8] {
        if hasOtherMountPoint { identity[0] |= otherMountPointFlag }
        guard let mountPoint else { return identity }
        return Wire.encode { $0.put(marker, Bytes16(mountPoint)) } + identity
    }

    /// The parts are valid for as long as `bytes` is.
    init(_ bytes: UnsafeRawBufferPointer) {
        var fields = FieldReader(bytes)
        let isMounted = bytes.first == Self.marker && fields.u8() == Self.marker
        mountPoint = isMounted ? fields.slice16() : UnsafeRawBufferPointer(start: nil, count: 0)
        identity = fields.slice(fields.remaining)
    }
}
