import Base
import Policy

/// Finds nodes whose rule files differ. A range's leader checks wills and delayed messages against
/// its own file, so a stricter file on any node can drop them.
///
/// ```
///   second entry of the safeguards' journal:  number: the file's fingerprint, or 0 without a file
/// ```
/// Earlier releases neither write nor read that entry.
enum RuleFileComparison {
    static func entry(_ rules: AccessTable?) -> JournalEntry {
        JournalEntry(time: 0, numbers: [UInt64(rules?.fingerprint ?? 0)])
    }

    /// An alert for each node whose file is not that of a majority. A node that has neither a file
    /// nor clients denies nothing, and is left out.
    static func alerts(_ responses: ClusterResponses) -> [(Alert, NodeID?)] {
        var files: [(node: NodeID, fingerprint: UInt64)] = []
        for (node, entries) in responses.journals where entries.count > 1 {
            let servesClients = entries[0][number: Safeguard.accessRules.rawValue] != 0
            let fingerprint = entries[1][number: 0]
            if servesClients || fingerprint != 0 { files.append((node, fingerprint)) }
        }
        let alert = Alert(
            "RuleFilesDiffer", "The rule file (authorisation.file) differs from another node's.",
            "Give all nodes the same file, and reload. Any node's file can drop wills and delayed "
                + "messages.")
        let counts = Dictionary(files.map { ($0.fingerprint, 1) }, uniquingKeysWith: +)
        return files.filter { 2 * counts[$0.fingerprint, default: 0] <= files.count }
            .map { (alert, $0.node) }
    }
}
