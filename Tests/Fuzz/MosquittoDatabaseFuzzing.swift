import Backups
import Base
import Inbox
import MQTT
import Policy

/// Fuzzes mosquitto.db. A file gets an error that names it, or gives valid records and rows.
enum MosquittoDatabaseFuzzing {
    static var target: FuzzTarget {
        FuzzTarget(
            name: "mosquitto-db", what: "mosquitto's database, as apus migrate reads it",
            corpus: corpus, run: run)
    }

    private static let now = WallTime(milliseconds: 1_700_000_000_000)
    private static let corpus = [file(format: 5), file(format: 6)]

    private static func file(format: UInt8) -> [UInt8] {
        func chunk(_ kind: UInt8, _ parts: [UInt8]...) -> [UInt8] {
            [0, 0, 0, kind, 0, 0, 0, UInt8(parts.joined().count)] + parts.joined()
        }
        let id: [UInt8] = [1, 0, 0, 0, 0, 0, 0, 0]
        let time: [UInt8] = [0, 0, 0, 0x70, 0, 0, 0, 0]
        let client = Array("c".utf8)
        let names: [UInt8] = format == 6 ? [7, 91, 0, 1, 0, 0, 0, 0] + client + client : client
        let parts: [[UInt8]] = [
            MosquittoDatabase.magic, [0, 0, 0, 0, 0, 0, 0, format],
            chunk(1, id, [1, 8, 0, 0, 0, 0, 0, 0]),
            chunk(
                2, id, time, [0, 0, 0, 2, 0, 1, 0, 1, 0, 1, 0, 3, 7, 91, 2, 1],
                Array("pua/bon".utf8), [9, 1, 1, 38, 0, 1, 0x6B, 0, 1, 0x76]),
            chunk(6, time, [0, 0, 1, 0, 0, 3, 0, 1], names),
            chunk(3, id, [0, 9, 0, 1, 2, 7, 0, 0], client),
            chunk(3, id, [255, 255, 0, 1, 2, 9, 1, 1], client),
            chunk(3, id, [0, 2, 0, 1, 2, 5, 1, 1], client),
            chunk(3, id, [0, 3, 0, 1, 1, 11, 16, 1], client, [2, 11, 5]),
            chunk(5, [0, 0, 0, 5, 0, 1, 0, 3, 2, 12, 0, 0], client, Array("a/#".utf8)),
            chunk(4, id),
        ]
        return Array(parts.joined())
    }

    /// Most mutations break a length, so each run also overwrites a few bytes of a valid file.
    private static func run(_ input: [UInt8], _ random: inout SeededRandom) -> String? {
        var other = corpus[Int(random.next() % 2)]
        for _ in 0..<random.next() % 4 {
            other[Int(random.next() % UInt64(other.count))] = UInt8(random.next() & 0xFF)
        }
        return check(input) ?? check(other).map { "\($0), in \(String(hexEncoding: other))" }
    }

    private static func check(_ input: [UInt8]) -> String? {
        let database: MosquittoDatabase
        do {
            database = try MosquittoDatabase(input, path: "db", now: now)
        } catch {
            let isRight = error.path == "db" && !error.remedy.isEmpty && !corpus.contains(input)
            return isRight ? nil : "unexpected error: \(error)"
        }
        for message in database.messages
        where message.record.withRawSpan({ (try? MessageRecordView.decode($0)) == nil }) {
            return "a message became an invalid record"
        }
        return database.clients.lazy.compactMap { check($0, database) }.first
    }

    private static func check(_ client: MosquittoDatabase.Client, _ database: MosquittoDatabase)
        -> String?
    {
        guard !client.id.isEmpty, !client.id.contains(0) else { return "an internal client ID" }
        var session = ImportedSession(
            SessionName(tenant: TenantName.standard.bytes, clientID: client.id),
            limits: QueueLimits(messagesMax: 1, bytesMax: 1, policy: .backpressure))
        (session.expirySeconds, session.expiresAt) = (client.expirySeconds, client.expiresAt)
        session.entries = client.outbound.map {
            let record = $0.wasReceived ? nil : database.messages[$0.message].record
            var entry = ImportedSession.Entry(record: record, qos: $0.qos, retain: $0.retain)
            (entry.packetID, entry.subscriptionID) = (
                $0.wasSent ? $0.packetID : nil, $0.subscriptionID
            )
            return entry
        }
        let rows = session.rows(number: 0, at: now)
        var reader = InboxRowReader()
        guard rows.allSatisfy({ reader.read(key: $0.key, value: $0.value) != nil }) else {
            return "a malformed row"
        }
        let sequences = rows.suffix(session.entries.count).map { $0.key.suffix(8) }
        return zip(sequences, sequences.dropFirst()).allSatisfy { $0.lexicographicallyPrecedes($1) }
            ? nil : "a queue is out of order"
    }
}
