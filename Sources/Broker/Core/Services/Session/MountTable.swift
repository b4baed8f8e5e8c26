import Inbox
import MQTT

/// The mount points of one worker's connections, by the cell of their session.
///
/// Owned by `LocalSessionTable`. A session has `isMounted` exactly while it has an entry here.
struct MountTable {
    /// An array's header, and its pointer in `cells`.
    private static var overheadBytes: Int { 48 }

    private var cells: [MountPoint?] = []
    /// The `MoveResult.formerGroups` of the few mounted sessions that have any. Never iterated.
    private var formerGroups: [Int: [[UInt8]]] = [:]
    private(set) var byteCount = 0

    subscript(session: SessionHandle) -> MountPoint? {
        get { session.pointee.isMounted ? cells[Int(session.index)] : nil }
        set {
            guard session.pointee.isMounted || newValue != nil else { return }
            byteCount += Self.size(of: newValue) - Self.size(of: self[session])
            if newValue == nil { setFormerGroups([], of: session) }
            while cells.count <= Int(session.index) { cells.append(nil) }
            cells[Int(session.index)] = newValue
            session.pointee.isMounted = newValue != nil
        }
    }

    /// Has no effect unless the session is mounted.
    mutating func setFormerGroups(_ groups: [[UInt8]], of session: SessionHandle) {
        guard session.pointee.isMounted else { return }
        byteCount += Self.size(of: groups) - Self.size(of: formerGroups[Int(session.index)] ?? [])
        formerGroups[Int(session.index)] = groups.isEmpty ? nil : groups
    }

    /// The inbox ID of the ordered group with this `OrderedGroupMark`, if the session has left it.
    func formerGroup(marked mark: UInt32, of session: SessionHandle) -> [UInt8]? {
        formerGroups[Int(session.index)]?.first { OrderedGroupMark.of($0) == mark }
    }

    private static func size(of groups: [[UInt8]]) -> Int {
        groups.reduce(0) { $0 + overheadBytes + $1.count }
    }

    private static func size(of mountPoint: MountPoint?) -> Int {
        mountPoint.map { overheadBytes + $0.prefix.count } ?? 0
    }
}
