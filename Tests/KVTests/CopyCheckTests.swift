import Base
import KV
import RangeSimulation
import Testing

@Suite("Old copies of a data directory")
struct CopyCheckTests {
    private static let (own, peer) = (NodeID(2), NodeID(1))
    private static let later = LogMark(segment: 9, size: 100)

    /// Starts a process on a log that ends in its first segment.
    private static func start(process: UInt64) throws -> CopyCheck {
        let disk = SimulatedDisk(seed: 1)
        _ = try EntryLog.open(disk, as: IsolatedConsensus.identity)
        let recovery = try EntryLog.inspect(disk, as: IsolatedConsensus.identity)
        return CopyCheck(LogWitness(), process: process, recovery)
    }

    @Test("only a peer that stores data shows a node to be an old copy", arguments: [false, true])
    func condemned(isFront: Bool) throws {
        var witness = try Self.start(process: 1)
        witness.record(
            try Self.start(process: 2).report(for: Self.peer, synced: Self.later), from: Self.own)
        var copy = try Self.start(process: 3)
        copy.record(
            witness.report(for: Self.own, synced: isFront ? .zero : Self.later), from: Self.peer)
        #expect(copy.conflict == (isFront ? nil : .outdated(by: Self.peer)))
    }

    @Test("a peer is known as an old copy even after its log has grown again")
    func outdatedPeer() throws {
        var front = try Self.start(process: 1)
        for (process, outdated) in [(2, []), (2, []), (3, [Self.peer])] as [(UInt64, Set)] {
            let report = try Self.start(process: process).report(for: Self.own, synced: Self.later)
            front.record(report, from: Self.peer)
            #expect(front.outdatedPeers == outdated)
        }
    }
}
