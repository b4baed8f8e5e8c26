import Base
import KV
import NodeSetup

/// The numbers of ranges with which a new cluster or standalone node starts.
extension NodeOptions {
    /// The number of inbox ranges. Setting it gives every store that number.
    package var rangesPerStore: Int {
        get { rangeCounts.inbox }
        set { rangeCounts = RangeCounts(each: newValue) }
    }
}

extension RangeCounts {
    /// The counts of `cluster.ranges.*`, where `auto` depends on the number of loops.
    package init(_ configuration: Configuration, loops: Int) {
        self.init(loops: loops, isClustered: configuration.listeners.contains { $0.kind == .links })
        let configured = configuration.cluster
        if configured.distRanges > 0 { dist = configured.distRanges }
        if configured.inboxRanges > 0 { inbox = configured.inboxRanges }
        if configured.retainRanges > 0 { retain = configured.retainRanges }
    }

    /// The counts as the values of a `BootstrapAgreement`.
    var values: [UInt16] { [dist, inbox, retain].map { UInt16(clamping: $0) } }

    var text: String { "\(dist) dist, \(inbox) inbox and \(retain) retain ranges" }

    private static func path(in directory: DataDirectory) -> String { directory.path + "/ranges" }

    /// Stores the agreed values. This must precede the node's consent to the bootstrap.
    static func save(_ values: [UInt16], in directory: DataDirectory) throws(FileError) {
        let text = values.map { String($0) }.joined(separator: " ") + "\n"
        try FileBytes.replace(path(in: directory), with: Array(text.utf8))
    }

    /// The counts to which this node has consented. Earlier releases stored none and had four
    /// ranges per store.
    init(agreedIn directory: DataDirectory) throws(StoreError) {
        let path = Self.path(in: directory)
        self.init(each: 4)
        guard FileBytes.exists(path) else { return }
        let bytes: [UInt8]
        do throws(FileError) {
            bytes = try FileBytes.read(path, limit: 4_096)
        } catch {
            throw StoreError(error)
        }
        let words = String(decoding: bytes, as: UTF8.self).split { $0 == " " || $0 == "\n" }
        let counts = words.map { Int(UInt16($0) ?? 0) }
        guard counts.count == 3, !counts.contains(0) else {
            throw StoreError(.corruption, path, "is damaged")
        }
        self.init(dist: counts[0], inbox: counts[1], retain: counts[2])
    }
}
