import MQTT
import Policy

/// What a worker does after a change of access that names one client.
enum BanScenarios {
    static let all = [
        Scenario(
            name: "worker-ban", what: "one client checked again, among 2,000 connections",
            count: 200, make: { ban(among: 2_000) })
    ]

    private static func ban(among connections: Int) -> (Int) -> UInt64 {
        let meter = TurnMeter(counting: [])
        meter.phase = "ban"
        let pair = WorkerPair(meter)
        let front = pair.front
        pair.step(on: front) {
            for client in 0..<connections {
                let packet = ConnectPacket(
                    version: .v5, cleanStart: true, keepAlive: 0,
                    clientID: Array("device-\(client)".utf8))
                front.accept(client)
                front.receive(client) { packet.encode(into: &$0) }
            }
        }
        pair.run { front.port.writeCount == connections && pair.isIdle }
        front.port.changedNames = [RestrictedName("device-\(connections / 2)")]
        return { count in
            for _ in 0..<count {
                let before = front.port.permissionCount
                front.port.authoriserEpoch += 1
                pair.run { front.port.permissionCount > before && pair.isIdle }
            }
            return UInt64(front.port.permissionCount)
        }
    }
}
