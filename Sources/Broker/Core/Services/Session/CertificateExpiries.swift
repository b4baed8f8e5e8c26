import Base
import Policy

/// When the certificates of one worker's connections expire, by the cell of their session. All
/// else about a certificate is read from its connection when it is needed.
///
/// Owned by `LocalSessionTable`. It ends at the last cell that has had a certificate.
struct CertificateExpiries {
    /// A certificate counts as expiring from this long before its end.
    static var noticeSeconds: UInt64 { 30 * 86_400 }

    /// In seconds since 1970; 0 without a certificate.
    private var cells: [UInt32] = []

    var byteCount: Int { cells.capacity * MemoryLayout<UInt32>.stride }

    subscript(index: Int32) -> WallTime? {
        guard index < cells.count, cells[Int(index)] != 0 else { return nil }
        return WallTime(milliseconds: UInt64(cells[Int(index)]) * 1_000)
    }

    mutating func add(_ certificate: PeerCertificate, at index: Int32) {
        while cells.count <= index { cells.append(0) }
        cells[Int(index)] = certificate.expiresAtSeconds
    }

    mutating func remove(_ index: Int32) {
        if index < cells.count { cells[Int(index)] = 0 }
    }

    /// The cells whose certificate ends before `end`.
    func cells(expiringBefore end: WallTime) -> [Int32] {
        let seconds = end.milliseconds / 1_000
        return cells.indices.filter { cells[$0] != 0 && cells[$0] < seconds }.map { Int32($0) }
    }
}
