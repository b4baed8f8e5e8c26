import Base
import CCurl
import COpenSSL
import EventLoops
import Glibc

/// The connections to one HTTP server, through the system's libcurl. Safe to use from any thread
/// but a loop, whose CPU affinity its thread would inherit.
///
/// It speaks HTTP/1.1, with or without TLS. It follows no redirects, decompresses nothing and
/// ignores the proxy variables of the environment.
///
/// A transport has its own thread, connections and name lookups, so a server that hangs delays no
/// other. The thread starts with a request, and ends with the connections after `idleTime` without
/// one.
///
/// At most `connectionsMax` exchanges are in progress. The others wait, earliest deadline first,
/// and the caller bounds their number.
package final class HTTPTransport: Sendable {
    /// How an exchange has ended.
    package typealias Outcome = Result<HTTPExchange.Response, HTTPFailure>

    /// Which certificates a server may present.
    package enum Trust: Sendable {
        case system
        /// The path of a PEM file of CA certificates. It is read for the first connection.
        case file(String)
        /// CA certificates in PEM form.
        case certificates([UInt8])
        /// Nothing is verified, so the requests must hold no secret.
        case anyCertificate
    }

    /// Where connections go. The certificate must always name the host of the URL.
    package enum Route: Sendable {
        case hostOfURL
        case server(HTTPOrigin)
        case unixSocket(path: String)
        /// An HTTP proxy. Its URL may hold a user and a password.
        case proxy(url: String)
    }

    /// What all exchanges of a transport have in common.
    package struct Settings: Sendable {
        package var connectionsMax = 1
        /// If a reused connection ends before the first byte of the response, the request is sent
        /// again. Leave this off for requests that must not be repeated.
        package var reusesConnections = false
        package var route = Route.hostOfURL
        package var trust = Trust.system
        /// A client certificate with its chain and its key, in PEM form.
        package var identity: [UInt8]?

        package init() {}
    }

    private struct Job: Sendable {
        let exchange: HTTPExchange
        let deadline: Instant
        let completion: @Sendable (Outcome) -> Void
    }

    private struct State: Sendable {
        /// Sorted by deadline.
        var waiting: [Job] = []
        var hasThread = false
    }

    private typealias Transfers = [UnsafeMutableRawPointer: (transfer: CurlTransfer, job: Job)]

    private static let idleTime = Duration.seconds(4)

    private static let hasStartedLibrary: Bool = {
        // OpenSSL writes to sockets without MSG_NOSIGNAL.
        signal(SIGPIPE, SIG_IGN)
        return apus_curl_start() == CURLE_OK
    }()

    private let settings: Settings
    private let state = Guarded(State())
    /// Holds the parsed CA certificates and the resolved names, and so outlives the thread. Only
    /// the one running thread uses it, except for `curl_multi_wakeup`, which is thread-safe.
    nonisolated(unsafe) private let multi: UnsafeMutableRawPointer?

    package init(_ settings: Settings) {
        self.settings = settings
        multi = Self.hasStartedLibrary ? curl_multi_init() : nil
        guard let multi else { return }
        _ = apus_curl_multi_set_number(multi, CURLMOPT_MAXCONNECTS, settings.connectionsMax)
    }

    deinit { if let multi { curl_multi_cleanup(multi) } }

    /// Keeps OpenSSL from freeing its state at exit, when a transport's thread may still use it.
    /// A program must call this before it first uses OpenSSL.
    package static func prepareProcess() {
        OPENSSL_init_crypto(UInt64(OPENSSL_INIT_NO_ATEXIT), nil)
    }

    package func send(_ exchange: HTTPExchange) async -> Outcome {
        await withCheckedContinuation { continuation in
            submit(exchange) { continuation.resume(returning: $0) }
        }
    }

    /// Blocks the calling thread until the exchange has ended.
    package func sendAndWait(_ exchange: HTTPExchange) -> Outcome {
        let (result, done) = (Guarded<Outcome>(.failure(.timedOut)), Latch())
        submit(exchange) { outcome in
            result.withLock { $0 = outcome }
            done.open()
        }
        done.wait()
        return result.withLock { $0 }
    }

    /// Returns at once. `completion` must not block, and may be called on any thread.
    package func submit(
        _ exchange: HTTPExchange, _ completion: @escaping @Sendable (Outcome) -> Void
    ) {
        guard let multi else { return completion(.failure(.unreachable("libcurl cannot start"))) }
        let job = Job(
            exchange: exchange, deadline: Clocks.boot + exchange.timeout,
            completion: completion)
        let hadThread = state.withLock { state in
            let previous = state.waiting.lastIndex { $0.deadline <= job.deadline }
            state.waiting.insert(job, at: previous.map { $0 + 1 } ?? 0)
            defer { state.hasThread = true }
            return state.hasThread
        }
        if hadThread {
            curl_multi_wakeup(multi)
        } else if !DetachedThread.start(name: "http-client", { self.run() }) {
            let stranded = state.withLock { state in
                defer { state = State() }
                return state.waiting
            }
            for job in stranded { job.completion(.failure(.unreachable("cannot start a thread"))) }
        }
    }

    // MARK: The thread

    private func run() {
        repeat {
            let pool = apus_curl_new_pool()
            transferUntilIdle(pool: pool)
            curl_share_cleanup(pool)
        } while keepsThread()
    }

    private func keepsThread() -> Bool {
        state.withLock { state in
            state.hasThread = !state.waiting.isEmpty
            return state.hasThread
        }
    }

    private func transferUntilIdle(pool: UnsafeMutableRawPointer?) {
        var transfers = Transfers()
        var idleEnd = Clocks.boot + Self.idleTime
        while true {
            startWaiting(&transfers, pool: pool)
            if !transfers.isEmpty { idleEnd = Clocks.boot + Self.idleTime }
            var running: Int32 = 0
            curl_multi_perform(multi, &running)
            if finishEnded(&transfers) { continue }
            guard Clocks.boot < idleEnd || !transfers.isEmpty else { return }
            var next = min(state.withLock { $0.waiting.first?.deadline } ?? idleEnd, idleEnd)
            if finishSilent(&transfers, next: &next) { continue }
            // libcurl shortens the wait to its own next timeout.
            curl_multi_poll(multi, nil, 0, Int32(clamping: Self.milliseconds(until: next)), nil)
        }
    }

    /// Fails the waiting jobs whose time is up, and starts as many others as there is room for.
    private func startWaiting(_ transfers: inout Transfers, pool: UnsafeMutableRawPointer?) {
        let (now, room) = (Clocks.boot, settings.connectionsMax - transfers.count)
        let jobs = state.withLock { state in
            let expired = state.waiting.prefix { $0.deadline <= now }.count
            let jobs = Array(state.waiting.prefix(expired + room))
            state.waiting.removeFirst(jobs.count)
            return jobs
        }
        for job in jobs {
            do throws(HTTPFailure) {
                let transfer = try start(job, pool: pool)
                transfers[transfer.handle] = (transfer, job)
            } catch {
                job.completion(.failure(error))
                // The next job can take the room without waiting for an event.
                curl_multi_wakeup(multi)
            }
        }
    }

    private func start(
        _ job: Job, pool: UnsafeMutableRawPointer?
    ) throws(HTTPFailure) -> CurlTransfer {
        let milliseconds = Self.milliseconds(until: job.deadline)
        guard milliseconds > 0 else { throw .connectTimedOut }
        let transfer = try CurlTransfer(
            job.exchange, settings, pool: pool, milliseconds: milliseconds)
        let code = curl_multi_add_handle(multi, transfer.handle)
        guard code == CURLM_OK else {
            throw .unreachable(String(cString: curl_multi_strerror(code)))
        }
        return transfer
    }

    /// Completes the transfers that have ended, and returns whether there were any.
    private func finishEnded(_ transfers: inout Transfers) -> Bool {
        let before = transfers.count
        var remaining: Int32 = 0
        while let message = curl_multi_info_read(multi, &remaining)?.pointee {
            guard message.msg == CURLMSG_DONE, let handle = message.easy_handle else { continue }
            finish(handle, message.data.result, &transfers)
        }
        return transfers.count < before
    }

    /// Fails the transfers that have stood still for their timeout, and returns whether there were
    /// any. Lowers `next` to the deadlines of the others.
    private func finishSilent(_ transfers: inout Transfers, next: inout Instant) -> Bool {
        let (before, now) = (transfers.count, Clocks.boot)
        for (handle, running) in transfers {
            guard let deadline = running.transfer.renewedDeadline(now: now) else { continue }
            next = min(next, deadline)
            if deadline <= now { finish(handle, CURLE_OPERATION_TIMEDOUT, &transfers) }
        }
        return transfers.count < before
    }

    private func finish(
        _ handle: UnsafeMutableRawPointer, _ code: CURLcode, _ transfers: inout Transfers
    ) {
        guard let (transfer, job) = transfers.removeValue(forKey: handle) else { return }
        let outcome = transfer.outcome(code)
        curl_multi_remove_handle(multi, transfer.handle)
        withExtendedLifetime(transfer) {}
        job.completion(outcome)
    }

    /// Rounds up, and is zero once the deadline has passed.
    private static func milliseconds(until deadline: Instant) -> Int {
        Int((deadline.nanoseconds(since: Clocks.boot) + 999_999) / 1_000_000)
    }
}
