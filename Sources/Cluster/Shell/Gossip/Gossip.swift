import Base
import EventLoops

/// The I/O shell of a node's gossip, which spreads cluster membership and node metadata.
///
/// ```
///   datagrams, streams, time, DNS -> Gossip -> MembershipMachine -> datagrams, streams,
///                             (encrypts and decrypts)               events
/// ```
/// Confined to one loop, but is not that loop's handler: the handler forwards events to it. Each
/// such method returns false if the socket or timer belongs to someone else. All decisions are made
/// by `MembershipMachine`. Bounded by `GossipOptions` and `MembershipLimits`.
package final class Gossip {
    /// The token of the gossip timer on the loop.
    static let timerToken: UInt64 = 0x676F_7373_6970

    /// The loop owns this object through its handler, and so outlives it.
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
    private var nextRequest = Instant.zero
    /// Gossip addresses that other nodes announced outside gossip.
    private var announcedAddresses: [MemberAddress] = []
    private var isClosed = false
    private var output = ByteWriter(capacity: MembershipLimits.datagramBytesMax)

    /// The bound address, including the port that the kernel chose.
    package let address: PeerAddress
    /// The address at which other nodes reach this one.
    package let advertised: MemberAddress

    /// Must be called on the loop's thread. `tell` is called on that thread for every event.
    package init(
        on loop: EventLoop, _ options: GossipOptions, tell: @escaping (MembershipEvent) -> Void
    ) throws(GossipError) {
        let keys = options.keys()
        guard !keys.isEmpty || options.isInsecure || options.listen.isLoopback else {
            throw .unsecured(options.listen)
        }
        guard keys.count <= GossipCipher.keysMax else { throw .tooManyKeys(keys.count) }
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
        if !keys.isEmpty {
            let session = CipherSession(high: SecureRandom.uint64(), low: SecureRandom.uint64())
            seal = GossipCipher(keys: keys, session: session)
        }
        nextLookup = loop.now
        scheduleTick()
    }

    /// Binds TCP and UDP to the same port. If the kernel chooses a TCP port that is already taken
    /// for UDP, tries again.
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

    // MARK: Interface for the owner

    /// All known members, including this node, sorted by ID.
    package var members: [Member] { machine.members }

    package func member(_ node: NodeID) -> Member? { machine.member(node) }

    /// False once this node has left, or was superseded by another process with its ID.
    package var isGossiping: Bool { machine.isGossiping }

    package var counters: MembershipCounters { machine.counters }

    /// Publishes metadata entries of this node. A nil value deletes an entry. Returns false if a
    /// limit is exceeded.
    @discardableResult
    package func setMetadata(_ metadata: [(name: String, value: [UInt8]?)]) -> Bool {
        metadata.reduce(true) { isFine, metadataEntry in
            machine.setMetadataEntry(metadataEntry.name, metadataEntry.value, loop.wallTime)
                && isFine
        }
    }

    /// Adds a gossip address that another node announced over a link, so that no gossip seeds need
    /// to be configured.
    package func hear(of address: MemberAddress) {
        announcedAddresses.removeAll { $0 == address }
        announcedAddresses.insert(address, at: 0)
        if announcedAddresses.count > MembershipLimits.seedsMax { announcedAddresses.removeLast() }
        machine.setSeeds(lookup.addresses + announcedAddresses)
    }

    /// Reads this node's metadata again at the next tick.
    package func refreshMetadata() { nextMetadata = .zero }

    /// Sets the ID of the cluster that this node bootstrapped or joined outside gossip.
    package func setCluster(_ cluster: ClusterID) { machine.setCluster(cluster) }

    /// Announces that this node is leaving. `hasLeft` is reported when the announcement is
    /// complete.
    package func leave() {
        machine.leave(at: loop.now)
        carryOut()
    }

    /// Stops without an announcement. The other nodes will detect a failure.
    package func close() {
        isClosed = true
        lookup.end()
        for connection in streams.keys { loop.close(connection, afterFlush: false) }
    }

    // MARK: Events forwarded by the loop's handler

    /// How often a node that awaits metadata asks a seed. An exchange costs too much for every
    /// tick.
    private static var metadataRequestInterval: Duration { .seconds(1) }

    /// Handles a timer of the loop.
    package func fired(_ token: UInt64) -> Bool {
        guard token == Self.timerToken else { return false }
        if isClosed { return true }
        if loop.now >= nextLookup {
            lookup.begin()
            nextLookup = loop.now + options.lookupInterval
        }
        followKeys()
        if loop.now >= nextMetadata {
            setMetadata(options.metadata())
            nextMetadata = loop.now + options.metadataInterval
        }
        for (connection, stream) in streams where loop.now >= stream.endAt {
            end(connection, afterFlush: false)
        }
        if loop.now >= nextRequest {
            nextRequest = loop.now + Self.metadataRequestInterval
            if options.awaitsMetadata() { machine.exchangeWithSeed() }
        }
        machine.tick(loop.now)
        carryOut()
        scheduleTick()
        return true
    }

    /// Call at the end of every turn, to pick up completed DNS lookups.
    package func turnEnding() {
        if lookup.take() { machine.setSeeds(lookup.addresses + announcedAddresses) }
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
            connection, isInitiator: false, MemberAddress(peer.address, port: peer.port),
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

    /// Handles bytes received on a stream. Returns the number consumed, or nil if the connection is
    /// not a gossip stream.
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
        _ connection: ConnectionID, isInitiator: Bool, _ address: MemberAddress, limit: Int
    ) {
        streams[connection] = GossipStream(
            isInitiator: isInitiator, address: address, endAt: loop.now + options.streamTime,
            limit: limit)
        if !isInitiator { loop.setInputLimit(connection, limit + GossipStream.lengthByteCount) }
    }

    /// Closes the oldest inbound stream if the limit is reached. A legitimate exchange takes
    /// milliseconds, so a peer that holds streams open cannot lock others out.
    private func makeRoom() {
        let inbound = streams.filter { !$0.value.isInitiator && !$0.value.isEnding }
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
        let opened = streams.values.lazy.filter(\.isInitiator).count
        guard opened < options.streamsMax else { return }
        var connecting = ConnectOptions()
        connecting.timeout = options.streamTime
        let endpoint = ListenerAddress.ip(PeerAddress(address.ip, port: address.port))
        guard case .started(let connection) = loop.connect(to: endpoint, connecting) else { return }
        begin(connection, isInitiator: true, address, limit: GossipStream.messageBytesMax)
    }

    private func receive(_ bytes: RawSpan, on connection: ConnectionID, _ stream: GossipStream) {
        let (now, wallTime) = (loop.now, loop.wallTime)
        let step: MembershipMachine.ExchangeStep
        if seal == nil {
            step = machine.receiveExchange(
                bytes, from: stream.address, isInitiator: stream.isInitiator, now, wallTime)
        } else if let message = open(bytes, .stream, from: stream.address) {
            step = message.withRawSpan {
                machine.receiveExchange(
                    $0, from: stream.address, isInitiator: stream.isInitiator, now, wallTime)
            }
        } else {
            return end(connection, afterFlush: false)
        }
        switch step {
        case .response(let response, let isLast):
            write(response, to: connection)
            // The peer has sent a valid message, so raise its size limit.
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

    // MARK: Encryption

    /// Publishes the metadata after a change of keys, because the next node's reload waits for it.
    private func followKeys() {
        let keys = options.keys()
        guard seal?.hasKeys(keys) == false else { return }
        seal?.replaceKeys(with: keys)
        refreshMetadata()
    }

    /// Appends a message to the output, encrypted if a key is configured.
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
        // Do not warn: networks can duplicate datagrams.
        case .replayed: return nil
        case .notSealed: machine.reject(.plain, from: address, at: loop.now)
        case .unknownKey: machine.reject(.unknownKey, from: address, at: loop.now)
        case .forged: machine.reject(.forged, from: address, at: loop.now)
        }
        return nil
    }

    // MARK: Actions

    private func scheduleTick() {
        _ = loop.schedule(
            at: loop.now.nextMultiple(of: options.membership.tick), token: Self.timerToken)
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
