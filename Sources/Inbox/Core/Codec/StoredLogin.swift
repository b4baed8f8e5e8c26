import Base

/// The bytes of `AttachCommand.login`: a `SessionLogin`, which the inbox does not read, and from
/// `ClusterVersion.purges` on the mount point of the session.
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

    package static func encode(_ identity: [UInt8], mountPoint: [UInt8]?) -> [UInt8] {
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
