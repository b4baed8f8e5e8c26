/// The table of modules, with each module's layer and allowed imports.
///
/// This is the only table to change when a module is added. `Docs/ARCHITECTURE.md` explains it. One
/// test checks that modules import only lower layers, and another that `Package.swift` matches the
/// table.
enum Layers {
    /// One module of `Sources`.
    struct Row: Sendable {
        let module: String
        let floor: Int
        let imports: Set<String>
    }

    static let rows: [Row] = [
        Row(module: "Base", floor: 1, imports: ["CLinux", "COpenSSL", "CArgon2", "CMallocCount"]),
        Row(module: "MQTT", floor: 2, imports: ["Base"]),
        Row(module: "WebSocket", floor: 2, imports: ["Base"]),
        Row(module: "Raft", floor: 2, imports: ["Base"]),
        Row(module: "EventLoops", floor: 3, imports: ["Base", "CLinux", "COpenSSL"]),
        Row(module: "Cluster", floor: 4, imports: ["Base", "EventLoops"]),
        Row(
            module: "KV", floor: 5,
            imports: ["Base", "Raft", "EventLoops", "Cluster", "CRocksDB"]),
        Row(module: "Dist", floor: 6, imports: ["Base", "MQTT", "KV", "Cluster"]),
        Row(module: "Retain", floor: 6, imports: ["Base", "MQTT", "KV"]),
        Row(module: "Inbox", floor: 6, imports: ["Base", "MQTT", "KV"]),
        Row(module: "Policy", floor: 6, imports: ["Base", "MQTT", "KV"]),
        Row(
            module: "Broker", floor: 7,
            imports: [
                "Base", "MQTT", "WebSocket", "EventLoops", "Cluster", "KV", "Dist", "Retain",
                "Inbox", "Policy",
            ]),
        Row(
            module: "Admin", floor: 8,
            imports: ["Base", "MQTT", "Cluster", "KV", "Policy", "Broker"]),
        Row(module: "ConfigurationFiles", floor: 8, imports: ["Base", "Policy"]),
        Row(
            module: "apus", floor: 9,
            imports: [
                "Base", "MQTT", "WebSocket", "Raft", "EventLoops", "Cluster", "KV", "Dist",
                "Retain", "Inbox", "Policy", "Broker", "Admin", "ConfigurationFiles",
            ]),
    ]

    static let shims: Set<String> = ["CLinux", "COpenSSL", "CArgon2", "CRocksDB", "CMallocCount"]

    /// Toolchain modules and libraries, grouped by the lowest layer that may use them. Lower layers
    /// reach the C library only through CLinux, so that all calls are in one place.
    static let librariesFromFloor8: Set<String> = [
        "Foundation", "FoundationEssentials", "FoundationNetworking", "Synchronization", "Logging",
        "Hummingbird", "HummingbirdCore", "HummingbirdRouter", "HummingbirdWebSocket", "HTTPTypes",
        "AsyncHTTPClient", "JWTKit", "ServiceLifecycle", "NIOCore", "NIOPosix", "NIOHTTP1",
        "NIOFoundationCompat", "NIOSSL", "Yams",
    ]
    static let librariesOfExecutable: Set<String> = ["ArgumentParser"]

    /// The imports that a test or performance program may use in addition to this repository's
    /// modules.
    static let librariesOfTests: Set<String> = [
        "Testing", "Foundation", "FoundationEssentials", "FoundationNetworking", "TestKit",
        "Synchronization", "Glibc", "Histogram", "ArgumentParser",
        // The tests of each module run a short sample of its fuzz targets.
        "fuzz",
        // The micro-benchmarks, whose ceilings and counters are tested.
        "apus_bench",
        // The simulators, which the broker's tests also use.
        "Simulation", "RaftSimulation", "RangeSimulation", "GossipSimulation",
        // The history checker.
        "Checker",
        // Run records and their reports, and the load generator.
        "PerfReport", "PerfLoad",
        "HummingbirdTesting", "AsyncHTTPClient", "Logging", "HTTPTypes", "NIOCore", "Yams",
    ]

    /// Modules in this range of layers have a `Core` folder and a `Shell` folder.
    static let firstFloorWithCore = 4
    static let lastFloorWithCore = 7

    static func row(_ module: String) -> Row? { rows.first { $0.module == module } }

    /// The modules that a file under `Core` may never import, regardless of its module's row.
    static let forbiddenInCore: Set<String> = [
        "EventLoops", "CLinux", "COpenSSL", "CArgon2", "CRocksDB", "Glibc", "Foundation",
        "Synchronization",
    ]
}
