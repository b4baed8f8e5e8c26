/// Rules that ban certain calls and keywords from the sources.
enum CallRules {
    /// A banned token, with its exceptions and the remedy to suggest.
    struct Ban: Sendable {
        let token: String
        /// The path prefixes under which the token is allowed.
        var allowed: [String] = []
        /// The ban applies only under these path prefixes.
        var within = [""]
        /// The ban applies only to layers below this one.
        var belowLayer = Int.max
        /// Whether the token is banned in Tests and Perf too.
        var inTests = false
        let remedy: String
    }

    /// The files that may read a clock. They pass the time on as an argument.
    static let clockReaders = [
        "Sources/EventLoops/", "Sources/apus/", "Sources/Ctl/", "Sources/ApusKit/",
    ]
    /// The files that may use system randomness. They pass a seed on as an argument.
    static let randomReaders = ["Sources/EventLoops/", "Sources/apus/", "Sources/Base/Crypto/"]
    /// The files that may use a lock. None of them is on the data plane.
    static let lockHolders = [
        "Sources/Base/Diagnostics/Log", "Sources/Base/Threads/", "Sources/Policy/Shell/",
        "Sources/NodeSetup/Shell/", "Sources/Ctl/",
        "Sources/EventLoops/LoopHandle", "Sources/EventLoops/CompletionQueue",
        "Sources/EventLoops/TLS/TLSContextStore", "Sources/EventLoops/TLS/TLSTicketSecrets",
        // The CRLs, which a reload replaces. Loops read them once for each verification.
        "Sources/EventLoops/TLS/ClientTrust", "Sources/EventLoops/TLS/Revocation/RevocationIndex",
        // The cluster keys, which a reload replaces. Loops read them only when a timer fires.
        "Sources/Cluster/Shell/ClusterKeyring", "Sources/Cluster/Shell/Links/LinkTLS",
        // State that other threads pass to a loop, or read from it at startup and shutdown.
        "Sources/NodeRuntime/Shell/Worker/AuthDispatcher", "Sources/NodeRuntime/Shell/NodeHandle",
        "Sources/Broker/Core/Services/Node/NodeLimitStore",
        "Sources/Policy/Shell/SharedAddressTable",
        "Sources/NodeServices/Shell/AdminGateway", "Sources/NodeRuntime/Shell/SysTopicPublisher",
        "Sources/NodeServices/Shell/CallTable",
        "Sources/NodeAPI/Shell/PeerDirectory", "Sources/NodeRuntime/Shell/EventTopicPublisher",
        // Work that loops pass to the storage threads once per turn, and stores that several
        // threads read.
        "Sources/KV/Shell/Log/LogWriter", "Sources/KV/Shell/DataDirectory",
        "Sources/KV/Shell/Node/NodeStore", "Sources/KV/Shell/Node/NodeMemory",
        "Sources/KV/Shell/Verification/StateRepair", "Sources/KV/Shell/Node/StoreWatch",
        "Sources/KV/Shell/Node/DiskQuota",
        "Sources/Admin/", "Sources/AdminEndpoints/", "Sources/apus/", "Sources/Integrations/",
        // The threads of the HTTP API share the layouts of its bodies.
        "Sources/APIModel/BodyLayout",
        "Sources/Connectors/",
        // What a loop passes to the threads of sinks once per turn.
        "Sources/NodeServices/Shell/ConnectorGateway", "Sources/SinkRuntime/Shell/",
        "Sources/Queues/Shell/", "Sources/NodeServices/Shell/SystemWakeup",
        "Sources/NodeServices/Shell/SearchTurns", "Sources/NodeServices/Shell/TimerThread",
        // The responses of seed nodes, passed from the startup thread to a worker.
        "Sources/NodeRuntime/Shell/SeedSearch",
        // State that the host program's tasks share with an embedded node.
        "Sources/ApusKit/",
    ]
    /// The files that may stop the process on purpose.
    static let stoppers = ["Sources/Base/Diagnostics/"]
    /// The files that may print to the terminal.
    static let printers = ["Sources/apus/", "Sources/Ctl/"]
    /// Tests that run against real processes and real time.
    static let realTimeTests = ["Tests/Conformance/"]

    static let bans: [Ban] =
        printing + forcing + concurrency + locks + clocks + randomness + waiting + services
        + versions + [receiveTimeout]

    private static let versions = [
        "rollingUpgrades", "isolation", "budgets", "definitions", "retention", "fingerprints",
        "backlogs", "purges", "confinement",
    ].flatMap { name in
        [">=", "<", ">", "<="].map {
            Ban(
                token: "\($0) .\(name)", allowed: ["Sources/Base/Versions/"],
                remedy: "name the rule in Sources/Base/Versions, and ask for that")
        }
    }

    private static let printing = ["print(", "debugPrint(", "dump(", "NSLog("].map {
        Ban(token: $0, allowed: printers, remedy: "log through Base, or return a value")
    }

    private static let forcing =
        ["try!", "as!"].map {
            Ban(token: $0, remedy: "handle the failure; use invariant if only a bug can cause it")
        }
        + ["fatalError(", "preconditionFailure(", "assertionFailure(", "abort(", "exit("].map {
            Ban(
                token: $0, allowed: stoppers + ["Sources/apus/"],
                remedy: "use invariant or invariantFailed, which print the state")
        }
        + ["precondition(", "assert("].map {
            Ban(
                token: $0, allowed: stoppers,
                remedy: "use invariant: this call prints no message in release builds")
        }

    private static let concurrency =
        ["DispatchQueue", "DispatchSource", "DispatchSemaphore", "DispatchGroup"].map {
            Ban(token: $0, remedy: "run on a loop, or on a TimerThread")
        }
        + ["Task {", "Task.detached", "async", "await", "actor", "withTaskGroup"].map {
            Ban(
                token: $0, belowLayer: Layers.firstControlPlaneLayer,
                remedy: "use actions and completions: tasks are not allowed below Admin")
        }

    private static let locks = [
        "NSLock", "NSRecursiveLock", "NSCondition", "Mutex", "Guarded", "OSAllocatedUnfairLock",
        "pthread_mutex_lock", "pthread_rwlock_rdlock", "pthread_rwlock_wrlock",
    ].map {
        Ban(
            token: $0, allowed: lockHolders,
            remedy: "let one loop own the state and send it messages (see CallRules.lockHolders)")
    }

    private static let clocks = [
        "Date()", "Date.now", "ContinuousClock", "SuspendingClock", "clock_gettime",
        "gettimeofday", "DispatchTime", "CFAbsoluteTimeGetCurrent", "ProcessInfo",
    ].map {
        Ban(
            token: $0, allowed: clockReaders + ["Sources/Admin/"],
            remedy: "take the time as an argument (exceptions: CallRules.clockReaders)")
    }

    private static let randomness = [
        "SystemRandomNumberGenerator", "getrandom", "arc4random", "RAND_bytes", "UUID()",
    ].map {
        Ban(
            token: $0, allowed: randomReaders + ["Sources/Admin/"],
            remedy: "take the generator as an argument (exceptions: CallRules.randomReaders)")
    }

    private static let waiting = ["Thread.sleep", "usleep(", "nanosleep(", "sleep(", "Task.sleep"]
        .map {
            Ban(
                token: $0, allowed: realTimeTests, inTests: true,
                remedy: "use a timer of the loop; in tests wait for the event itself, with a bound")
        }

    /// A receive with this timeout fails with `EINTR` when its thread's io_uring closes.
    private static let receiveTimeout = Ban(
        token: "SO_RCVTIMEO", within: ["Tests/"], inTests: true, remedy: "use BlockingSocket")

    /// `ReplyRouter` makes topics that nobody may guess, which a seed must never decide.
    private static let services = [
        "EventLoop.clock", "Clocks", "ThreadPause", "DetachedThread", "SecureRandom",
        "SystemWakeup",
    ].map {
        Ban(
            token: $0,
            allowed: $0 == "SecureRandom" ? ["Sources/SinkRuntime/Shell/Replies/ReplyRouter"] : [],
            within: ["Sources/Queues/", "Sources/SinkRuntime/"],
            remedy: "use the channel's ServiceRuntime, so that the simulator can run this code")
    }

    static let all: [Rule] = [banned, unseededRandom, unchecked]

    static let banned = Rule.perFile(
        "banned calls are not used", where: { $0.isSwift && ($0.isInSources || $0.isInTests) }
    ) { file in
        bans.filter { applies($0, to: file) }.flatMap { ban in
            lines(of: ban, in: file).map {
                file.violation($0, "uses \(shown(ban.token))", ban.remedy)
            }
        }
    }

    private static func applies(_ ban: Ban, to file: SourceFile) -> Bool {
        if ban.allowed.contains(where: file.path.hasPrefix) { return false }
        guard ban.within.contains(where: file.path.hasPrefix) else { return false }
        guard file.isInSources else { return ban.inTests }
        let layer = file.module.flatMap(Layers.row)?.layer ?? 0
        return layer < ban.belowLayer
    }

    /// Finds the uses of a banned token. For a call, only the free function counts, because a
    /// method may have the same name (`metrics.dump()`).
    private static func lines(of ban: Ban, in file: SourceFile) -> [Int] {
        let isCall = ban.token.hasSuffix("(")
        return file.linesWithToken(ban.token).filter { line in
            guard isCall else { return true }
            let text = file.code[line - 1]
            guard let offset = Tokens.first(text, Array(ban.token.utf8)) else { return false }
            let before = String(decoding: Array(text.utf8)[..<offset], as: UTF8.self)
            return !before.hasSuffix(".") && !before.hasSuffix("func ")
        }
    }

    private static func shown(_ token: String) -> String {
        token.hasSuffix("(") ? String(token.dropLast()) : token
    }

    /// `.random(in:)`, `.shuffled()` and similar calls use system randomness unless they are given
    /// a generator.
    static let unseededRandom = Rule.perFile(
        "random generators are passed as arguments", where: { $0.isSwift && $0.isInSources }
    ) { file in
        let draws = [".random(", ".randomElement(", ".shuffled(", ".shuffle("]
        return file.code.indices.filter { index in
            let line = file.code[index]
            guard draws.contains(where: line.contains) else { return false }
            let next = index + 1 < file.code.count ? file.code[index + 1] : ""
            return !line.contains("using:") && !next.contains("using:")
                && !randomReaders.contains(where: file.path.hasPrefix)
        }.map {
            file.violation($0 + 1, "uses system randomness", "pass a generator with using: &…")
        }
    }

    /// Every unchecked claim of thread safety must have a comment that justifies it.
    static let unchecked = Rule.perFile(
        "unchecked thread safety has a comment", where: { $0.isSwift && $0.isInSources }
    ) { file in
        let claims = ["@unchecked Sendable", "nonisolated(unsafe)", "@unsafe"]
        return file.code.indices.filter { index in
            guard claims.contains(where: file.code[index].contains) else { return false }
            let position = max(0, index - 3)...index
            return !position.contains { file.lines[$0].contains("//") }
        }.map {
            file.violation(
                $0 + 1, "disables concurrency checking without a comment",
                "add a comment above that says which threads access it, and why that is safe")
        }
    }
}
