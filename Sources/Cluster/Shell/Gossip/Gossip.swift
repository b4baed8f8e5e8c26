import Base
import EventLoops

/// A node's part in the cluster's gossip: who is a member, and what members say of themselves.
///
/// ```
///  datagrams, streams, time, names --> Gossip --> MembershipMachine --> datagrams, streams, events
///                                      seals and opens what travels
/// ```
/// Lives on one loop, whose handler it is not: the owner of the loop passes on what concerns it.
/// Calls for sockets and timers of others are answered with false. Decides nothing: that is the
/// machine's. Limits: `GossipOptions`, `MembershipLimits`.
package final class Gossip {
    /// The token of its timer on the loop.
    static let timerToken: UInt64 = 0x676F_7373_6970

    /// Owns this through its handler, and so outlives it.
    private unowned(unsafe) let loop: EventLoop
    private let options: GossipOptions
    private let tell: (MembershipEvent) -> Void
    private let socket: Int
    private let listener: Int
    private let lookup: SeedLookup
    private var machine: MembershipMachine
    private var seal: GossipCipher?
    private var streams: [ConnectionID: GossipStream] = [:]
    private var nextLookup: Instant
    private var nextMetadata = Instant.zero
    /// Where the gossip of other nodes is, as they said by other means.
    private var heardOf: [MemberAddress] = []
    private var isClosed = false
    private var output = ByteWriter(capacity: MembershipLimits.datagramBytesMax)

    /// Where it listens, with the port that the kernel chose.
    package let address: PeerAddress
    /// Where others reach it.
    package let advertised: MemberAddress

    /// Starts on the loop's own thread. `tell` is called there, for every event.
    package init(
        on loop: EventLoop, _ options: GossipOptions, tell: @escaping (MembershipEvent) -> Void
    ) throws(GossipError) {
        guard !options.keys.isEmpty || options.isInsecure || options.listen.isLoopback else {
            throw .unsecured(options.listen)
        }
        guard options.keys.count <= GossipCipher.keysMax else {
            throw .tooManyKeys(options.keys.count)
        }
        var seeds: [GossipSeed] = []
        for text in options.seeds {
            guard let seed = GossipSeed(text) else { throw .badSeed(text) }
            seeds.append(seed)
        }
        self.loop = loop
        self.options = options
        self.tell = tell
        (socket, listener, address) = try Self.listen(on: loop, options.listen)
        lookup = SeedLookup(seeds, loop: loop.handle)
        var membership = options.membership
        let own =
            address.isWildcard
            ? HostLookup.ownAddress(isIPv6: !address.address.isV4) : address.address
        membership.address =
            options.advertised ?? MemberAddress(options.advertisedHost ?? own, port: address.port)
        advertised = membership.address
        machine = MembershipMachine(
            options: membership, now: loop.now, seed: SecureRandom.uint64())
        machine.setSeeds(lookup.addresses)
        if !options.keys.isEmpty {
            let session = CipherSession(high: SecureRandom.uint64(), low: SecureRandom.uint64())
            seal = GossipCipher(keys: options.keys, session: session)
        }
        nextLookup = loop.now
        scheduleTick()
    }

    /// One port for both: where the kernel chooses, it may choose one for streams that is taken for
    /// datagrams, and is asked again.
    private static func listen(
        on loop: EventLoop, _ wanted: PeerAddress
    ) throws(GossipError) -> (socket: Int, listener: Int, address: PeerAddress) {
        var tries = wanted.port == 0 ? 16 : 1
        while true {
            tries -= 1
            do throws(LoopError) {
                var listener = ListenerOptions(address: .ip(wanted))
                listener.backlog = 128
                var bound = try BoundListener(listener, copies: 1)
                do throws(LoopError) {
                    let endpoint = PeerAddress(wanted.address, port: bound.port)
                    let (socket, address) = try loop.openDatagrams(endpoint)
                    try bound.open()
                    return (socket, loop.open(bound), address)
                } catch {
                    bound.close()
                    throw error
                }
            } catch {
                if tries == 0 { throw .cannotListen(error) }
            }
        }
    }

    // MARK: What the owner sees and says

    /// Every member that is known, this node included, ascending by id.
    package var members: [Member] { machine.members }

    package func member(_ node: NodeID) -> Member? { machine.member(node) }

    /// False once it has left, or another process has this node's id.
    package var isTalking: Bool { machine.isTalking }

    package var counters: MembershipCounters { machine.counters }

    /// Tells the cluster something about this node; nil withdraws it. False if a limit is exceeded.
    @discardableResult
    package func setMetadata(_ metadata: [(name: String, value: [UInt8]?)]) -> Bool {
        metadata.reduce(true) { isFine, metadataEntry in
            machine.setMetadataEntry(metadataEntry.name, metadataEntry.value, loop.wallTime)
                && isFine
        }
    }

    /// Another node has said, by a link, where its gossip is: so no seed need be configured.
    package func hear(of address: MemberAddress) {
        heardOf.removeAll { $0 == address }
        heardOf.insert(address, at: 0)
        if heardOf.count > MembershipLimits.seedsMax { heardOf.removeLast() }
        machine.setSeeds(lookup.addresses + heardOf)
    }

    /// The cluster that this node founded or joined by other means.
    package func setCluster(_ cluster: ClusterID) { machine.setCluster(cluster) }

    /// Says goodbye to the cluster; `hasLeft` is told when the others know.
    package func leave() {
        machine.leave(at: loop.now)
        carryOut()
    }

    /// Stops without a word; the others will notice.
    package func close() {
        isClosed = true
        lookup.end()
        for connection in streams.keys { loop.close(connection, afterFlush: false) }
    }

    // MARK: What the loop's handler passes on

    /// A timer of the loop is due.
    package func fired(_ token: UInt64) -> Bool {
        guard token == Self.timerToken else { return false }
        if isClosed { return true }
        if loop.now >= nextLookup {
            lookup.begin()
            nextLookup = loop.now + options.lookupInterval
        }
        if loop.now >= nextMetadata {
            setMetadata(options.metadata())
            nextMetadata = loop.now + options.metadataInterval
        }
        for (connection, stream) in streams where loop.now >= stream.endAt {
            end(connection, afterFlush: false)
        }
        machine.tick(loop.now)
        carryOut()
        scheduleTick()
        return true
    }

    /// To be called in every turn's end: names may have been found.
    package func turnEnding() {
        if lookup.take() { machine.setSeeds(lookup.addresses + heardOf) }
    }

    package func datagram(
        _ bytes: UnsafeMutableRawBufferPointer, from peer: PeerAddress, socket: Int
    ) -> Bool {
        guard socket == self.socket else { return false }
        if isClosed { return true }
        let address = MemberAddress(peer.address, port: peer.port)
        let span = RawSpan(_unsafeBytes: UnsafeRawBufferPointer(bytes))
        let (now, wallTime) = (loop.now, loop.wallTime)
        if seal == nil, bytes.first != CipherFormat.version {
            machine.receive(span, from: address, now, wallTime)
        } else if let message = open(span, .datagram, from: address) {
            message.withRawSpan { machine.receive($0, from: address, now, wallTime) }
        }
        carryOut()
        return true
    }

    package func accepted(_ connection: ConnectionID, listener: Int, peer: PeerAddress) -> Bool {
        guard listener == self.listener else { return false }
        if isClosed {
            loop.close(connection, afterFlush: false)
            return true
        }
        makeRoom()
        begin(
            connection, isOpener: false, MemberAddress(peer.address, port: peer.port),
            limit: GossipStream.handshakeBytesMax)
        return true
    }

    package func connected(_ connection: ConnectionID) -> Bool {
        guard streams[connection] != nil else { return false }
        loop.setInputLimit(
            connection, GossipStream.messageBytesMax + GossipStream.lengthByteCount)
        write(machine.openExchange(), to: connection)
        return true
    }

    package func connectFailed(_ connection: ConnectionID) -> Bool {
        streams.removeValue(forKey: connection) != nil
    }

    package func closed(_ connection: ConnectionID) -> Bool {
        streams.removeValue(forKey: connection) != nil
    }

    /// Bytes of a stream: how many were consumed, or nil if it is none of these.
    package func received(
        _ connection: ConnectionID, _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int? {
        guard let stream = streams[connection] else { return nil }
        let span = RawSpan(_unsafeBytes: UnsafeRawBufferPointer(bytes))
        switch stream.next(span) {
        case .incomplete: return 0
        case .tooLong:
            end(connection, afterFlush: false)
            return bytes.count
        case .message(let range):
            receive(span.extracting(range.range), on: connection, stream)
            carryOut()
            return range.end
        }
    }

    // MARK: Streams

    private func begin(
        _ connection: ConnectionID, isOpener: Bool, _ address: MemberAddress, limit: Int
    ) {
        streams[connection] = GossipStream(
            isOpener: isOpener, address: address, endAt: loop.now + options.streamTime,
            limit: limit)
        if !isOpener { loop.setInputLimit(connection, limit + GossipStream.lengthByteCount) }
    }

    /// Every stream that others open takes a place. When all are taken the oldest goes: an honest
    /// exchange is over in milliseconds, and whoever holds streams open keeps nobody else out.
    private func makeRoom() {
        let inbound = streams.filter { !$0.value.isOpener && !$0.value.isEnding }
        guard inbound.count >= options.streamsMax,
            let oldest = inbound.min(by: { $0.value.endAt < $1.value.endAt })
        else { return }
        end(oldest.key, afterFlush: false)
    }

    private func end(_ connection: ConnectionID, afterFlush: Bool) {
        streams[connection]?.isEnding = true
        loop.close(connection, afterFlush: afterFlush)
    }

    private func openStream(to address: MemberAddress) {
        let opened = streams.values.lazy.filter(\.isOpener).count
        guard opened < options.streamsMax else { return }
        var connecting = ConnectOptions()
        connecting.timeout = options.streamTime
        let endpoint = ListenerAddress.ip(PeerAddress(address.ip, port: address.port))
        guard case .started(let connection) = loop.connect(to: endpoint, connecting) else { return }
        begin(connection, isOpener: true, address, limit: GossipStream.messageBytesMax)
    }

    private func receive(_ bytes: RawSpan, on connection: ConnectionID, _ stream: GossipStream) {
        let (now, wallTime) = (loop.now, loop.wallTime)
        let step: MembershipMachine.ExchangeStep
        if seal == nil {
            step = machine.receiveExchange(
                bytes, from: stream.address, isOpener: stream.isOpener, now, wallTime)
        } else if let message = open(bytes, .stream, from: stream.address) {
            step = message.withRawSpan {
                machine.receiveExchange(
                    $0, from: stream.address, isOpener: stream.isOpener, now, wallTime)
            }
        } else {
            return end(connection, afterFlush: false)
        }
        switch step {
        case .response(let response, let isLast):
            write(response, to: connection)
            // It has shown that it belongs here.
            streams[connection]?.limit = GossipStream.messageBytesMax
            loop.setInputLimit(
                connection, GossipStream.messageBytesMax + GossipStream.lengthByteCount)
            if isLast { end(connection, afterFlush: true) }
        case .end: end(connection, afterFlush: true)
        }
    }

    private func write(_ message: [UInt8], to connection: ConnectionID) {
        output.removeAll()
        output.append(bigEndian: 0 as UInt32)
        message.withRawSpan { put($0, .stream) }
        output.patch(
            bigEndian: UInt32(output.count - GossipStream.lengthByteCount), at: 0)
        loop.append(connection, output.bytes)
    }

    // MARK: Sealing

    /// Appends a message to the output, sealed if there is a key.
    private func put(_ message: RawSpan, _ carrier: GossipCarrier) {
        guard seal != nil else { return output.append(message) }
        seal?.seal(message, for: carrier, into: &output)
    }

    private func open(
        _ bytes: RawSpan, _ carrier: GossipCarrier, from address: MemberAddress
    ) -> [UInt8]? {
        guard let outcome = seal?.open(bytes, from: carrier) else {
            machine.reject(.noKeyHere, from: address, at: loop.now)
            return nil
        }
        switch outcome {
        case .message(let message): return message
        // Networks repeat datagrams by themselves.
        case .replayed: return nil
        case .notSealed: machine.reject(.plain, from: address, at: loop.now)
        case .unknownKey: machine.reject(.unknownKey, from: address, at: loop.now)
        case .forged: machine.reject(.forged, from: address, at: loop.now)
        }
        return nil
    }

    // MARK: Actions

    private func scheduleTick() {
        _ = loop.schedule(at: loop.now + options.membership.tick, token: Self.timerToken)
    }

    private func carryOut() {
        for action in machine.takeActions() {
            switch action {
            case .send(let message, let address):
                output.removeAll()
                message.withRawSpan { put($0, .datagram) }
                loop.sendDatagram(
                    output.bytes, to: PeerAddress(address.ip, port: address.port), on: socket)
            case .exchange(let address): openStream(to: address)
            case .tell(let event): tell(event)
            }
        }
    }
}
