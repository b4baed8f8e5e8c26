import MQTT

/// The mount points of one worker's connections, by the cell of their session.
///
/// Owned by `LocalSessionTable`. A session has `isMounted` exactly while it has an entry here.
struct MountTable {
    /// An array's header, and its pointer in `cells`.
    private static var overheadBytes: Int { 48 }

    private var cells: [MountPoint?] = []
    private(set) var byteCount = 0

    subscript(session: SessionHandle) -> MountPoint? {
        get { session.pointee.isMounted ? cells[Int(session.index)] : nil }
        set {
            guard session.pointee.isMounted || newValue != nil else { return }
            byteCount += Self.size(of: newValue) - Self.size(of: self[session])
            while cells.count <= Int(session.index) { cells.append(nil) }
            cells[Int(session.index)] = newValue
            session.pointee.isMounted = newValue != nil
        }
    }

    private static func size(of mountPoint: MountPoint?) -> Int {
        mountPoint.map { overheadBytes + $0.prefix.count } ?? 0
    }
}
