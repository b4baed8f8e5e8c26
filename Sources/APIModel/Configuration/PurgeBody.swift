/// The state of the removal of a deleted tenant's or user's data.
package struct PurgeBody: ResponseBody {
    package let complete: Bool
    package let sessions: Int?
    package let revision: UInt64?
    package let warnings: [String]?

    package init(isComplete: Bool, sessions: Int?, revision: UInt64?, warnings: [String] = []) {
        complete = isComplete
        self.sessions = sessions
        self.revision = revision
        self.warnings = warnings.isEmpty ? nil : warnings
    }
}
