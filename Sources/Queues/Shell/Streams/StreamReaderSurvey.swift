import Base
import Inbox
import MQTT
import NodeAPI
import Policy
import Sinks

/// Lists the readers of a tenant's streams. The ranges have the positions of persistent sessions
/// and sinks. The workers have those of clean sessions, and newer ones of connected persistent
/// sessions.
///
/// It blocks the thread that uses the channel, and keeps at most `readersMax` readers.
package struct StreamReaderSurvey {
    private typealias Reader = StreamReaderPage.Reader

    private static let readersMax = 20_000

    private let tenant: TenantName
    private let stream: String?
    private let channel: NodeChannel
    private let configuration: StoredConfiguration
    private let deadline: Instant
    /// By client ID and filter.
    private var found: [[[UInt8]]: Reader] = [:]
    private var isComplete = true

    /// Without a name, it lists the readers of all the tenant's streams.
    package static func readers(
        in tenant: TenantName, of stream: String? = nil, _ channel: NodeChannel
    ) -> StreamReaderList {
        var survey = StreamReaderSurvey(tenant, stream, channel)
        guard survey.configuration.count(of: .stream, in: .only(tenant)) > 0 else {
            return StreamReaderList()
        }
        survey.askWorkers()
        survey.askRanges()
        return StreamReaderList(items: survey.measure(), isComplete: survey.isComplete)
    }

    private init(_ tenant: TenantName, _ stream: String?, _ channel: NodeChannel) {
        self.tenant = tenant
        self.stream = stream
        self.channel = channel
        deadline = channel.now + ManagementLimits.requestTime
        configuration = channel.configuration.snapshot
    }

    private var mayContinue: Bool { found.count < Self.readersMax && channel.now < deadline }

    // MARK: Positions

    private mutating func askWorkers() {
        guard let nodes = try? channel.nodes() else { return isComplete = false }
        let name = AdminSessionName(tenant: tenant, clientID: QueueRole.stream.clientID([]))
        var open: [(address: WorkerAddress, after: UInt64)] = []
        for node in nodes where node.state != .down {
            open.append((WorkerAddress(node: node.node, worker: WorkerIndex(0)), 0))
        }
        while !open.isEmpty, mayContinue {
            let asked = exchange(&open, with: [])
            let numbers = asked.map { one -> UInt32? in
                let request = ConnectorRequest(
                    name, .streamReaders(one.address.worker, after: one.after))
                return channel.send(.connector(request), to: one.address)
            }
            for (one, response) in zip(asked, channel.wait(for: numbers)) {
                guard let page = take(response) else { continue }
                if let next = UInt64(String(decoding: page.cursor, as: UTF8.self)) {
                    open.append((one.address, next))
                }
                guard one.after == 0, one.address.worker == WorkerIndex(0) else { continue }
                for index in (0..<page.workers).dropFirst() {
                    open.append(
                        (WorkerAddress(node: one.address.node, worker: WorkerIndex(index)), 0))
                }
            }
        }
        if !open.isEmpty { isComplete = false }
    }

    private mutating func askRanges() {
        var cursor: [UInt8] = []
        repeat {
            let list = ListQuery(
                tenant: tenant.bytes, cursor: cursor, limit: UInt32(InboxLimits.listPageMax))
            let query = InboxQuery.streamReaders(list).encoded
            let response = channel.ask(.data(.inboxQuery(key: cursor, query: query)))
            guard let page = take(response) else { return }
            cursor = page.cursor
        } while !cursor.isEmpty && mayContinue
        if !cursor.isEmpty { isComplete = false }
    }

    private mutating func take(_ response: AdminResponse?) -> StreamReaderPage? {
        guard let page = response?.bytes.flatMap(StreamReaderPage.decode) else {
            isComplete = false
            return nil
        }
        for var reader in page.readers {
            let layout = reader.replay.cursor.layout
            guard stream == nil || layout.name == stream else { continue }
            let key = [reader.clientID, reader.replay.subscription.filter]
            if let live = found[key] { reader.replay.cursor.catchUp(with: live.replay.cursor) }
            found[key] = reader
        }
        return page
    }

    // MARK: Backlogs

    private func measure() -> [StreamReaderStatus] {
        var backlogs = StreamBacklogs(channel)
        var items: [StreamReaderStatus] = []
        var sinks: [String: [(SinkPosition, Reader)]] = [:]
        for (_, reader) in found.sorted(by: {
            $0.key.joined().lexicographicallyPrecedes($1.key.joined())
        }) {
            let queue = AdminSessionName(tenant: tenant, clientID: reader.clientID)
            if QueueRole(reader.clientID).isClient {
                items.append(status(ofClient: reader, &backlogs))
            } else if let position = SinkPosition(of: queue, in: configuration),
                position.sink.source != nil
            {
                sinks[position.sink.name, default: []].append((position, reader))
            }
        }
        for (_, partitions) in sinks.sorted(by: { $0.key < $1.key }) {
            items.append(status(ofSink: partitions, &backlogs))
        }
        return items.sorted {
            ($1.lag ?? .max, $0.name, $0.filter) < ($0.lag ?? .max, $1.name, $1.filter)
        }
    }

    private func record(of layout: StreamLayout) -> StoredStream? {
        let record = configuration.stream(layout.name, in: tenant)?.record
        return record?.isDeleted == false && record?.layout == layout ? record : nil
    }

    private func status(ofClient reader: Reader, _ backlogs: inout StreamBacklogs)
        -> StreamReaderStatus
    {
        let cursor = reader.replay.cursor
        let filter = reader.replay.subscription.filter
        var status = StreamReaderStatus(
            kind: reader.isStored ? .persistentSession : .cleanSession, stream: cursor.layout.name,
            name: String(decoding: reader.clientID, as: UTF8.self),
            filter: String(decoding: filter, as: UTF8.self), isConnected: reader.isConnected)
        guard let record = record(of: cursor.layout), let inner = ParsedTopic(replay: filter)?.inner
        else {
            status.isStreamDeleted = true
            status.hasGap = true
            return status
        }
        let only = cursor.layout.onlyKey(of: inner)?.partition
        status.offsets = cursor.offsets.enumerated().map { only == nil || only == $0 ? $1 : .max }
        status.set(
            backlogs.count(in: record, from: cursor, filters: [inner]),
            queued: UInt64(reader.queued))
        return status
    }

    private func status(
        ofSink partitions: [(SinkPosition, Reader)], _ backlogs: inout StreamBacklogs
    )
        -> StreamReaderStatus
    {
        let sink = partitions[0].0.sink
        let layout = partitions[0].1.replay.cursor.layout
        var status = StreamReaderStatus(
            kind: .sink, stream: layout.name, name: sink.name,
            filter: sink.source?.isFiltered == true ? sink.topics.joined(separator: " ") : "#",
            isConnected: partitions.allSatisfy { $0.1.isConnected })
        guard let record = record(of: layout) else {
            status.isStreamDeleted = true
            return status
        }
        status.offsets = Array(repeating: .max, count: layout.partitions)
        var total: StreamBacklog? = partitions.count == sink.partitions ? StreamBacklog() : nil
        for (position, reader) in partitions {
            let cursor = reader.replay.cursor
            guard cursor.layout == layout,
                let part = backlogs.count(
                    in: record, from: cursor, filters: position.filters, isOwn: position.reads)
            else {
                total = nil
                continue
            }
            total?.add(part)
            for number in cursor.offsets.indices where position.reads(number) {
                status.offsets[number] = cursor.offsets[number]
            }
        }
        status.set(total, queued: partitions.reduce(0) { $0 + UInt64($1.1.queued) })
        return status
    }
}
