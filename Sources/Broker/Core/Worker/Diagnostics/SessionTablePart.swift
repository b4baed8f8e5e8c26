import Base
import NodeAPI
import Policy

/// The live connections in up to `NodeRequestLimits.scanMax` cells of the session table, of one
/// tenant or of all. Valid only until a session is added or removed.
struct SessionTablePart {
    /// In the order of their cells.
    private(set) var sessions: [SessionHandle] = []
    /// Nil after the last part.
    private(set) var nextCell: UInt32?

    init(
        from first: UInt32, of tenant: TenantName?, _ table: borrowing LocalSessionTable,
        _ tenants: borrowing TenantRegistry
    ) {
        var slot: TenantSlot?
        if let tenant {
            slot = tenants.slot(of: tenant)
            if slot == nil { return }
        }
        let end = min(Int(first) + NodeRequestLimits.scanMax, table.cellCount)
        if end < table.cellCount { nextCell = UInt32(end) }
        for cell in min(Int(first), end)..<end {
            guard let session = table.session(at: cell), session.pointee.phase == .live,
                slot == nil || slot == session.pointee.tenant
            else { continue }
            sessions.append(session)
        }
    }
}
