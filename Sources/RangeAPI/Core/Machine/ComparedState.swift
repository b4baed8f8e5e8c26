import Base

/// The part of a machine's state that is equal on all replicas at the same log index.
///
/// Rows that replicas delete at different times are not such state. Verification still reads them,
/// so the state store's block checksums cover them.
package struct ComparedState: Sendable {
    /// Returns how many leading bytes of a row's value are compared, or nil to skip the row. It
    /// runs on a storage thread.
    package typealias RowFilter = @Sendable (_ key: RawSpan, _ value: RawSpan) -> Int?

    /// State that is not compared as rows.
    package var summary: [UInt8]
    package var rows: RowFilter

    package init(summary: [UInt8] = [], rows: @escaping RowFilter = { $1.byteCount }) {
        self.summary = summary
        self.rows = rows
    }
}
