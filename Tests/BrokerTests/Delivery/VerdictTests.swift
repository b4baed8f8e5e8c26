import Base
import Broker
import MQTT
import NodeAPI
import Policy
import Simulation
import Testing

@Suite("Every way to a client has the same verdict")
struct VerdictTests {
    @Test(
        "a message arrives unless the reason stops it", arguments: VerdictCell.ways,
        VerdictCell.Reason.allCases)
    func delivery(way: VerdictCell.Way, reason: VerdictCell.Reason) throws {
        let cell = try VerdictCell(way, reason)
        try cell.publishProbe()
        if reason.delays(way) { #expect(cell.probeCount == 0, "it must wait") }
        cell.release()
        let drop = reason.drop(on: way)
        // These two also stop the other reader of the copies.
        let readers = way.path == .copied && (reason == .expiry || reason == .fanOutLimit) ? 2 : 1
        #expect(cell.probeCount == (reason.stops(way) ? 0 : cell.publishedCount))
        #expect(cell.reader.complaints == [])
        // The flood that slows the reader is dropped too.
        for counted in DropReason.allCases where reason != .slowReader && reason != .revokedLogin {
            #expect(
                cell.stage.drops(counted) == (counted == drop ? readers * cell.publishedCount : 0),
                "\(counted)")
        }
        // A message that has expired already is not sent directly.
        if way.path == .direct, reason.stops(way), reason != .revokedLogin, reason != .expiry {
            #expect(cell.total(.handedBackRefused) == 1)
        }
    }

    @Test(
        "why predicts the verdict",
        arguments: VerdictCell.ways.filter { $0.path == .immediate },
        [VerdictCell.Reason.none, .rule, .prefixRule, .size, .exactSize])
    func forecast(way: VerdictCell.Way, reason: VerdictCell.Reason) throws {
        // A replay adds properties, which `why` does not know.
        guard !way.isStream || reason != .exactSize else { return }
        let cell = try VerdictCell(way, reason)
        try cell.applyRules()
        let obstacles = try cell.findings().filter { $0.effect == .prevents }.map(\.code)
        let code = reason == .size ? "tooLarge" : "receiveDenied"
        #expect(obstacles == (reason.stops(way) ? [code] : []))
    }
}

/// What each reason must do on each way.
extension VerdictCell.Reason {
    fileprivate func stops(_ way: VerdictCell.Way) -> Bool {
        switch self {
        case .none, .exactSize, .window: false
        // A member counts as offline during its review, and its group does not queue QoS 0.
        case .review: way.isPersistent && !way.prefix.isEmpty && way.qos == .atMostOnce
        case .rule, .mountPoint, .revokedLogin, .expiry, .size: true
        case .prefixRule: !way.prefix.isEmpty
        // Persistent sessions have a limit of their own, and a stream is paced by its reader.
        case .fanOutLimit: !way.isPersistent && !way.isStream
        // A retained message waits in the store until the reader has caught up.
        case .slowReader: way.qos == .atMostOnce && way.path != .retained
        }
    }

    fileprivate func delays(_ way: VerdictCell.Way) -> Bool {
        self == .window && way.qos != .atMostOnce || self == .review && way.isPersistent
    }

    /// The reason under which the message is counted. One that stays in a stream or in the retained
    /// store is not.
    fileprivate func drop(on way: VerdictCell.Way) -> DropReason? {
        guard stops(way) else { return nil }
        switch self {
        case .rule, .prefixRule, .mountPoint: return way.isStream ? nil : .noSubPermission
        case .expiry: return way.path == .retained ? nil : .expired
        case .review: return .offlineQoS0
        case .size: return .oversize
        case .fanOutLimit: return .resourceExhausted
        case .none, .exactSize, .window, .revokedLogin, .slowReader: return nil
        }
    }
}
