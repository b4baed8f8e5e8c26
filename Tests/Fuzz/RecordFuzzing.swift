import Base
import EventLoops
import TestKit

/// Sends the same records to a compact TLS session and to one of OpenSSL.
///
/// Both must deliver the same data. After a record that is not valid, the compact session may end
/// although OpenSSL goes on, but never the reverse.
package enum RecordFuzzing {
    package static let target = FuzzTarget(
        name: "tls-records", what: "compact TLS sessions, compared with OpenSSL",
        corpus: [
            [24, 0, 0, 1, 0], [24, 0, 0, 1, 1], [1, 0], [1, 90], [2, 40], [1, 0, 0, 0], [0, 0, 0],
        ],
        run: run)

    /// A server without and one with compact sessions.
    package static let servers = try? makeServers()

    private static func makeServers() throws -> [TLSContext] {
        let folder = try TemporaryDirectory("records")
        defer { withExtendedLifetime(folder) {} }
        let files = TLSCertificateFiles(chain: folder.file("chain"), key: folder.file("key"))
        let words =
            "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=a"
        _ = try ChildProcess(
            path: "/usr/bin/env",
            arguments: words.split(separator: " ").map(String.init) + [
                "-out", files.chain, "-keyout", files.key,
            ]
        ).waitForExit()
        return try [false, true].map {
            var options = TLSServerOptions(certificates: [files])
            (options.isCompact, options.groups) = ($0, "X25519:P-256")
            return try TLSContext.server(options, ticketKeys: TLSTicketKeys())
        }
    }

    private static func run(_ input: [UInt8], _ random: inout SeededRandom) -> String? {
        let suite = ScriptedTLSClient.suites[random.below(ScriptedTLSClient.suites.count)]
        let code = random.chance(percent: 30) ? random.below(5) : 0
        let clients = servers?.compactMap {
            ScriptedTLSClient($0, suite: suite, fragmentCode: UInt8(code))
        }
        guard let clients, clients.count == 2 else { return "no handshake with \(suite)" }
        let (reference, compact) = (clients[0], clients[1])
        for client in random.chance(percent: 85) ? clients : [] {
            client.send(client.record([1]))
            client.reply([2])
            if client === compact, client.engine.counters.compact != 1 {
                return "no takeover with \(suite)"
            }
        }
        var isValid = true
        for number in 0..<24 where compact.end == nil {
            let step = Step(
                seed: random.next(), input: Array(input.prefix(17_000)),
                isTLS13: suite.hasPrefix("TLS_"),
                contentBytesMax: code == 0 ? 16_384 : 256 << code,
                isTakenOver: compact.engine.counters.compact == 1)
            for client in clients where !step.perform(on: client) { isValid = false }
            let place =
                "step \(number) with \(suite): \(reference.end ?? .none), \(compact.end ?? .none)"
            if isValid, reference.end ?? compact.end != nil {
                return "a valid record fails in \(place)"
            }
            if case .failed = compact.end, reference.atServer.starts(with: compact.atServer) {
                return nil
            }
            guard reference.atServer == compact.atServer, reference.end == compact.end,
                reference.atClient == compact.atClient || !isValid
            else { return "the sessions differ after \(place)" }
        }
        return nil
    }

    private struct Step {
        var seed: UInt64
        var input: [UInt8]
        var isTLS13: Bool
        var contentBytesMax: Int
        var isTakenOver: Bool

        /// Returns whether the step is certainly valid.
        func perform(on client: ScriptedTLSClient) -> Bool {
            var random = SeededRandom(seed: seed)
            let count = [0, 1, random.below(100), contentBytesMax][random.below(4)]
            let data = [UInt8](repeating: UInt8(random.below(3)), count: count)
            let kind = random.below(40)
            var bytes: [UInt8] = []
            switch kind {
            case 0, 1: bytes = client.record(input, type: UInt8(20 + random.below(5)))
            case 2: bytes = random.chance(percent: 50) ? input : client.record(data + [1])
            case 3:
                bytes = client.record(data)
                if random.chance(percent: 20) {
                    client.send(bytes)
                } else {
                    bytes[random.below(bytes.count)] ^= 1 << random.below(8)
                }
            case 4..<10 where isTLS13:
                bytes = client.keyUpdate(request: UInt8(random.below(2)), split: random.below(6))
            case 10..<14 where isTLS13:
                // The true type and the padding pass as content, and the last zero as the type.
                bytes = client.record(
                    data.prefix(100) + [23] + repeatElement(0, count: random.below(200)), type: 0)
            case 14..<26: client.reply(data + data + input)
            default: bytes = client.record(data) + client.record([7])
            }
            var split = random.below(bytes.count + 1)
            // After a damaged type, ciphertext decides whether a session of OpenSSL waits for the
            // second part. It differs between the two sessions, and neither is compact.
            if kind == 3, !isTakenOver, bytes.first != 23 { split = 0 }
            client.send(bytes[..<split])
            client.send(bytes[split...])
            return kind > 3
        }
    }
}
