import Base

/// Carries out `CompactionRequest`s, one at a time, beside checkpoints and reads.
///
/// A compaction needs room for its output before it frees its input. While the disk is short of
/// that room, RocksDB compacts in small steps, so that deleting frees space even at the reserve.
/// RocksDB outlasts a full disk, but stops when a compaction exceeds a quota. Under a quota, it may
/// therefore begin its own compactions only while they fit.
///
/// At most `requestsMax` wait. A request that is dropped is made up for at the next start.
final class CompactionThread: @unchecked Sendable {
    // Safe to share: only the thread uses the variables.
    private static let requestsMax = 4_096
    /// The checkpoints that may be written between two reviews.
    private static let unreviewedBytes = UInt64(2 * RangeLimits.layerBytesMax)

    private let state: RocksStateStore
    private let directory: DataDirectory
    private let thread = BlockingPool(threadCount: 1, queueLimit: requestsMax)
    private let options: RocksOptions
    /// The requests for which the disk had no room, and the deleted bytes within their bounds.
    private var postponed: [(request: CompactionRequest, deadBytes: UInt64)] = []
    private var hasSmallSteps = false
    private var isAutomatic: Bool
    /// Not zero while `review` has work on a disk with ample room. Other threads read it.
    private let needsReview = AtomicCells(count: 1)

    init(_ state: RocksStateStore, _ directory: DataDirectory, _ options: RocksOptions) {
        self.options = options
        self.state = state
        self.directory = directory
        isAutomatic = options.compactsAutomatically
        if !isAutomatic { needsReview.publish(0, 1) }
    }

    func submit(_ request: CompactionRequest) { _ = thread.submit { self.perform(request) } }

    /// Call about once a second. Does not block.
    func review(freeBytes: UInt64) {
        guard needsReview.load(0) > 0 || freeBytes < FullDiskLimits.ampleBytes else { return }
        needsReview.publish(0, 0)
        _ = thread.submit {
            self.chooseSteps()
            self.chooseAutomatic()
            for (request, _) in exchange(&self.postponed, with: []) { self.perform(request) }
        }
    }

    /// Aborts a running compaction. The store accepts no checkpoint afterwards.
    func stop() {
        state.cancelCompactions()
        thread.stop()
    }

    private var free: UInt64 { (try? directory.space())?.available ?? .max }

    /// A compaction must leave room for the next segment of the log, which takes at most a quarter
    /// of the free space. It deletes the ballast only if it `freesSpace`, and fits then.
    private func hasRoom(for bytes: UInt64, freesSpace: Bool = false) -> Bool {
        let segment =
            bytes / UInt64(LogLimits.segmentSpaceDivisor - 1) + FullDiskLimits.freeBytesMin
        let needed = bytes + min(segment, UInt64(LogLimits.segmentBytesMax))
        let ballast = directory.ballast
        let free = free
        if free >= needed { return true }
        return freesSpace && free + ballast.bytes >= needed && ballast.makeRoom(for: needed)
    }

    private func chooseSteps() {
        defer { if hasSmallSteps { needsReview.publish(0, 1) } }
        let isShort = free < (hasSmallSteps ? 2 : 1) * FullDiskLimits.ampleBytes
        guard isShort != hasSmallSteps else { return }
        // Small steps begin with a compaction of all that is unmerged.
        guard !isShort || hasRoom(for: state.unmergedBytes),
            (try? state.setMerging(isShort ? options.withSmallCompactions : options)) != nil
        else { return }
        hasSmallSteps = isShort
    }

    private func chooseAutomatic() {
        let quota = directory.quota
        let fits =
            !quota.isSuspected
            && (!quota.exists || hasRoom(for: largestStep + Self.unreviewedBytes))
        if fits != isAutomatic, (try? state.setAutomaticCompactions(fits)) != nil {
            isAutomatic = fits
        }
        if !isAutomatic { needsReview.publish(0, 1) }
    }

    /// The most that one compaction rewrites.
    private var largestStep: UInt64 {
        let step = (hasSmallSteps ? options.withSmallCompactions : options).compactionBytes
        return max(state.unmergedBytes, UInt64(step))
    }

    private func perform(_ request: CompactionRequest) {
        let size = UInt64(state.approximateSize(of: request.bounds))
        guard size >= request.diskBytesMin else { return }
        chooseSteps()
        postponed.removeAll { $0.request.bounds == request.bounds }
        // The files that it rewrites also hold other ranges, whose deleted rows it drops too.
        let deadBytes = size - min(request.liveBytes, size)
        let dropped = postponed.reduce(deadBytes) { $0 + $1.deadBytes }
        let output = max(state.metrics.fileBytes, dropped) - dropped
        if hasRoom(for: min(output, largestStep), freesSpace: true) {
            chooseSteps()
            state.compact(request.bounds)
        } else if postponed.count < Self.requestsMax {
            postponed.append((request, deadBytes))
            needsReview.publish(0, 1)
        }
    }
}
