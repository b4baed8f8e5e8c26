import Base

/// A worker's response to a `RankingQuery`.
///
/// ```
///   worker u16 | optional next cell u32
///   | list of (tenant s16 | client ID s16 | user s16 | connected at u64 | traffic)
/// ```
package struct RankingPage: Equatable, Sendable {
    /// One connection. Its names are cut to `DiagnosticLimits.nameBytes`.
    package struct Client: Equatable, Sendable {
        package var tenant = "", clientID = "", user = ""
        /// Milliseconds since 1970.
        package var connectedAt: UInt64 = 0
        package var traffic = Traffic()

        package init() {}
    }

    package let worker: WorkerIndex
    /// Nil after the last part.
    package var nextCell: UInt32?
    package var clients: [Client] = []

    package init(worker: WorkerIndex) { self.worker = worker }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: worker.rawValue)
        writer.append(optional: nextCell) { $0.append(bigEndian: $1) }
        writer.append(list: clients) { writer, client in
            for name in [client.tenant, client.clientID, client.user] { writer.append(text: name) }
            writer.append(bigEndian: client.connectedAt)
            client.traffic.encode(into: &writer)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        worker = WorkerIndex(try reader.readUInt16(bytes))
        nextCell = try reader.flag(bytes) ? try reader.readUInt32(bytes) : nil
        clients = try reader.list(bytes) { reader throws(ByteShortage) in
            var client = Client()
            client.tenant = try reader.text(bytes)
            client.clientID = try reader.text(bytes)
            client.user = try reader.text(bytes)
            client.connectedAt = try reader.readUInt64(bytes)
            client.traffic = try Traffic(bytes, &reader)
            return client
        }
    }
}
