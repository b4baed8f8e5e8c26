import Base
import COpenSSL
import EventLoops
import TestKit
import Testing

/// One end of an in-memory TLS session. A minimal version of what a loop does around the engine.
final class TLSSide {
    let engine: TLSEngine
    let slot: Int32
    /// Unconsumed input, in the layout that the engine expects.
    private(set) var buffer: [UInt8] = []
    /// The plaintext consumed so far.
    private(set) var plain: [UInt8] = []
    private(set) var events: [TLSEvent] = []
    /// Bytes to send to the other end.
    private(set) var outgoing: [UInt8] = []
    private(set) var bufferedBytesMax = 0
    /// Given the number of available plaintext bytes, returns how many the reader consumes.
    var consumption: (Int) -> Int = { $0 }

    init(
        _ engine: TLSEngine, _ context: TLSContext, serverName: String? = nil,
        resuming ticket: TLSTicket? = nil
    ) throws {
        self.engine = engine
        slot = try #require(engine.open(context, serverName: serverName, resuming: ticket))
    }

    func connect() {
        note(engine.connect(slot))
    }

    func receive(_ bytes: [UInt8]) {
        buffer += bytes
        let event = buffer.withUnsafeMutableBytes { engine.receive(slot, $0) }
        note(event)
        let taken = consumption(engine.plainCount(slot))
        plain += buffer[..<taken]
        let dropped = buffer.withUnsafeMutableBytes {
            engine.settle(slot, $0, consumed: taken)
        }
        buffer.removeFirst(dropped)
        bufferedBytesMax = max(bufferedBytesMax, buffer.count)
    }

    func send(_ bytes: [UInt8]) {
        #expect(bytes.withUnsafeBytes { engine.seal(slot, $0) })
        #expect(engine.finish(slot))
        takeOutput()
    }

    func shutDown() {
        engine.shutDown(slot)
        takeOutput()
    }

    func takeOutgoing() -> [UInt8] {
        defer { outgoing = [] }
        return outgoing
    }

    private func note(_ event: TLSEvent) {
        if event != .none { events.append(event) }
        takeOutput()
    }

    private func takeOutput() {
        outgoing += engine.output
        engine.clearOutput()
    }

    deinit { engine.close(slot) }
}

/// A TLS client and server that are connected in memory.
struct TLSPair {
    let client: TLSSide
    let server: TLSSide

    init(
        _ serverContext: TLSContext, _ clientContext: TLSContext,
        engine: TLSEngine = TLSEngine(TLSLimits()), serverName: String = "localhost",
        resuming ticket: TLSTicket? = nil
    ) throws {
        server = try TLSSide(engine, serverContext)
        client = try TLSSide(
            TLSEngine(TLSLimits()), clientContext, serverName: serverName, resuming: ticket)
    }

    /// Passes bytes in both directions until neither side has any to send.
    func exchange() {
        if client.events.isEmpty, client.outgoing.isEmpty, server.events.isEmpty {
            client.connect()
        }
        while !client.outgoing.isEmpty || !server.outgoing.isEmpty {
            let toServer = client.takeOutgoing()
            if !toServer.isEmpty { server.receive(toServer) }
            let toClient = server.takeOutgoing()
            if !toClient.isEmpty { client.receive(toClient) }
        }
    }

    var isEstablished: Bool {
        client.events.first == .established && server.events.first == .established
    }
}

/// A TLS 1.2 client that requests renegotiation during its session, which Apus's own client never
/// does. The server refuses with a warning alert, and the session continues.
final class RenegotiatingClient {
    let socket: LoopbackClient
    private let context: OpaquePointer
    private let ssl: OpaquePointer
    private let input: OpaquePointer
    private let output: OpaquePointer
    /// Bytes that the kernel has not accepted yet.
    private var unsent: [UInt8] = []

    init(port: UInt16, receiveBuffer: Int? = nil) {
        socket = LoopbackClient(port: port, receiveBuffer: receiveBuffer)
        context = SSL_CTX_new(TLS_client_method())
        _ = apus_tls_set_version_max(context, TLS1_2_VERSION)
        ssl = SSL_new(context)
        input = BIO_new(BIO_s_mem())
        output = BIO_new(BIO_s_mem())
        SSL_set_bio(ssl, input, output)
        SSL_set_connect_state(ssl)
    }

    deinit {
        SSL_free(ssl)
        SSL_CTX_free(context)
    }

    var isEstablished: Bool { SSL_is_init_finished(ssl) == 1 }

    /// Continues the initial handshake.
    func continueHandshake() {
        socket.read()
        let bytes = socket.take()
        if !bytes.isEmpty { BIO_write(input, bytes, Int32(bytes.count)) }
        SSL_do_handshake(ssl)
        send()
    }

    /// Requests renegotiation. Bytes that arrive afterwards stay in `socket`.
    func renegotiate() {
        SSL_renegotiate(ssl)
        SSL_do_handshake(ssl)
        send()
    }

    private func send() {
        var bytes = [UInt8](repeating: 0, count: Int(BIO_ctrl_pending(output)))
        if !bytes.isEmpty { BIO_read(output, &bytes, Int32(bytes.count)) }
        unsent += bytes
        if !unsent.isEmpty { unsent.removeFirst(socket.send(unsent)) }
    }

    /// The types of the TLS records received in `socket`. Unencrypted output shows up as a type
    /// other than alert (21) or application data (23).
    var recordTypes: [UInt8] {
        let bytes = socket.received
        var types: [UInt8] = []
        var start = 0
        while start + 5 <= bytes.count {
            types.append(bytes[start])
            start += 5 + Int(bytes[start + 3]) << 8 + Int(bytes[start + 4])
        }
        return types
    }
}
