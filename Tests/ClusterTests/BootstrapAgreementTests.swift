import Base
import Cluster
import Testing

@Suite("Bootstrap: initial members agree on the numbers of ranges")
struct BootstrapAgreementTests {
    @discardableResult
    private static func hear(_ frame: [UInt8], from node: UInt64, _ own: inout BootstrapAgreement)
        -> BootstrapStage?
    {
        frame.withUnsafeBytes { own.hear($0, kind: 61, from: NodeID(node)) }
    }

    private static func frame(_ values: [UInt16], _ stage: BootstrapStage) -> [UInt8] {
        BootstrapAgreement(values, stage: stage).frame(stage, kind: 61)
    }

    @Test("willing members take the highest proposal for each value")
    func highest() {
        var own = BootstrapAgreement([4, 4], stage: .willing)
        Self.hear(Self.frame([1, 300], .willing), from: 2, &own)
        Self.hear(Self.frame([8, 2], .willing), from: 3, &own)
        own.consent()
        #expect(own.values == [8, 300] && own.conflict == nil)
    }

    @Test("a member that restarts with a higher proposal adopts what another has consented to")
    func adopts() {
        var own = BootstrapAgreement([64], stage: .willing)
        Self.hear(Self.frame([8], .consented), from: 2, &own)
        #expect(own.conflict == nil)
        own.consent()
        #expect(own.values == [8] && own.conflict == nil)
    }

    @Test("members that have consented to different values are in conflict")
    func conflict() {
        var own = BootstrapAgreement([4], stage: .consented)
        Self.hear(Self.frame([8], .consented), from: 2, &own)
        #expect(own.conflict == NodeID(2))
    }

    @Test("values follow the status, and only a member that has begun may omit them")
    func format() {
        #expect(Self.frame([258], .consented) == [0, 0, 0, 5, 61, 1, 2, 1, 2])
        var own = BootstrapAgreement([4], stage: .willing)
        #expect(Self.hear(Self.frame([], .consented), from: 2, &own) == nil)
        #expect(Self.hear(Self.frame([], .bootstrapped), from: 2, &own) == .bootstrapped)
        #expect(Self.hear([0, 0], from: 2, &own) == nil)
    }
}
