/// The table of modules, with each module's layer and allowed imports.
///
/// This is the only table to change when a module is added. `Docs/Internals/ARCHITECTURE.md`
/// explains it. One test checks that modules import only lower layers, and another that
/// `Package.swift` matches the table.
enum Layers {
    /// One module of `Sources`.
    struct Row: Sendable {
        let module: String
        let layer: Int
        let imports: Set<String>
    }

    static let rows: [Row] = [
        Row(module: "Base", layer: 1, imports: ["CArgon2", "CLinux", "COpenSSL"]),
        Row(module: "MQTT", layer: 2, imports: ["Base"]),
        Row(module: "HTTP", layer: 2, imports: ["Base"]),
        Row(module: "Raft", layer: 2, imports: ["Base"]),
        Row(module: "WebSocket", layer: 3, imports: ["Base", "HTTP"]),
        Row(module: "EventLoops", layer: 3, imports: ["Base", "CLinux", "COpenSSL"]),
        Row(module: "Cluster", layer: 4, imports: ["Base", "EventLoops"]),
        Row(module: "Policy", layer: 4, imports: ["Base", "MQTT", "CCrypt"]),
        Row(module: "RangeAPI", layer: 4, imports: ["Base"]),
        Row(
            module: "KV", layer: 5,
            imports: ["Base", "Raft", "EventLoops", "Cluster", "RangeAPI", "CRocksDB"]),
        Row(module: "NodeSetup", layer: 5, imports: ["Base", "Policy"]),
        Row(module: "Dist", layer: 5, imports: ["Base", "MQTT", "RangeAPI"]),
        Row(module: "Inbox", layer: 5, imports: ["Base", "MQTT", "RangeAPI"]),
        Row(module: "Retain", layer: 5, imports: ["Base", "MQTT", "RangeAPI"]),
        Row(module: "NodeAPI", layer: 7, imports: ["Base", "MQTT", "KV", "Inbox", "Policy"]),
        Row(
            module: "Backups", layer: 7,
            imports: ["Base", "MQTT", "KV", "Inbox", "Retain", "Policy"]),
        Row(module: "Sinks", layer: 7, imports: ["Base", "MQTT", "Policy"]),
        Row(
            module: "Broker", layer: 8,
            imports: [
                "Base", "MQTT", "Cluster", "KV", "Dist", "Inbox", "Retain", "Policy", "NodeAPI",
            ]),
        Row(
            module: "NodeServices", layer: 8,
            imports: ["Base", "EventLoops", "Policy", "NodeAPI", "NodeSetup", "CLinux"]),
        Row(
            module: "NodeRuntime", layer: 9,
            imports: [
                "Base", "MQTT", "WebSocket", "EventLoops", "Cluster", "KV", "Dist", "Inbox",
                "Retain", "Policy", "NodeAPI", "NodeSetup", "Backups", "Broker", "NodeServices",
            ]),
        Row(
            module: "Queues", layer: 10,
            imports: [
                "Base", "MQTT", "EventLoops", "KV", "Inbox", "Policy", "NodeAPI", "Sinks",
                "NodeServices",
            ]),
        Row(
            module: "SinkRuntime", layer: 11,
            imports: [
                "Queues",
                "Base", "MQTT", "EventLoops", "KV", "Inbox", "Policy", "NodeAPI", "NodeSetup",
                "Sinks", "NodeServices",
            ]),
        Row(
            module: "Integrations", layer: 10,
            imports: [
                "Base", "MQTT", "EventLoops", "Policy", "NodeSetup", "NodeServices", "CCurl",
                "COpenSSL",
            ]),
        Row(
            module: "ConfigurationFiles", layer: 10,
            imports: ["Base", "Policy", "NodeSetup", "CYAML"]),
        Row(module: "JSONCoding", layer: 10, imports: ["Base"]),
        Row(
            module: "APIModel", layer: 12,
            imports: [
                "Base", "KV", "Inbox", "Policy", "NodeAPI", "Queues", "SinkRuntime", "JSONCoding",
            ]),
        Row(
            module: "Admin", layer: 13,
            imports: [
                "Base", "MQTT", "EventLoops", "KV", "Policy", "NodeAPI", "NodeSetup", "Backups",
                "Sinks", "NodeServices", "Queues", "SinkRuntime", "JSONCoding", "APIModel",
                "HTTP", "CResources",
            ]),
        Row(
            module: "AdminEndpoints", layer: 14,
            imports: [
                "Base", "MQTT", "EventLoops", "KV", "Policy", "NodeAPI", "NodeSetup", "Backups",
                "Sinks", "NodeServices", "Queues", "SinkRuntime", "JSONCoding", "APIModel",
                "HTTP", "Admin", "CResources", "Inbox",
            ]),
        Row(
            module: "Connectors", layer: 12,
            imports: [
                "Base", "MQTT", "EventLoops", "Policy", "NodeSetup", "Sinks", "Integrations",
                "CKafka", "CLinux", "CPostgres",
            ]),
        Row(
            module: "ApusKit", layer: 12,
            imports: [
                "Base", "MQTT", "EventLoops", "KV", "Policy", "NodeAPI", "NodeSetup", "Sinks",
                "Broker", "NodeServices", "NodeRuntime", "Queues", "SinkRuntime",
                "ConfigurationFiles",
            ]),
        Row(
            module: "Migration", layer: 12,
            imports: [
                "Base", "MQTT", "Inbox", "Policy", "NodeSetup", "Backups", "Sinks", "Queues",
                "SinkRuntime",
                "ConfigurationFiles", "JSONCoding",
            ]),
        Row(module: "CommandLines", layer: 15, imports: ["Base"]),
        Row(
            module: "Ctl", layer: 16,
            imports: [
                "Base", "EventLoops", "Policy", "NodeAPI", "NodeSetup", "Backups", "Sinks",
                "Queues", "SinkRuntime", "Integrations", "ConfigurationFiles", "JSONCoding",
                "APIModel", "CommandLines", "Connectors", "Migration", "Inbox",
            ]),
        Row(
            module: "apus", layer: 17,
            imports: [
                "Base", "EventLoops", "KV", "Policy", "NodeAPI", "NodeSetup", "Backups", "Sinks",
                "NodeServices", "NodeRuntime", "Queues", "SinkRuntime", "Integrations",
                "ConfigurationFiles",
                "Admin", "AdminEndpoints", "Connectors", "Migration", "CommandLines", "Ctl",
            ]),
    ]

    static let shims: Set<String> = [
        "CLinux", "COpenSSL", "CArgon2", "CRocksDB", "CMallocCount", "CResources", "CCurl", "CYAML",
        "CCrypt", "CKafka", "CPostgres",
    ]

    /// Toolchain modules and libraries, grouped by the lowest layer that may use them. Lower layers
    /// reach the C library only through CLinux, so that all calls are in one place.
    static let librariesOfControlPlane: Set<String> = [
        "FoundationEssentials", "Glibc", "Synchronization",
    ]

    /// The libraries that link ICU, which would double the size of `apus`.
    static let librariesWithICU: Set<String> = [
        "Foundation", "FoundationInternationalization", "FoundationNetworking",
    ]
    /// The modules that are not part of `apus`, and may therefore use `librariesWithICU`.
    static let modulesWithICU: Set<String> = ["ApusKit"]

    /// The imports that a test or performance program may use in addition to this repository's
    /// modules.
    static let librariesOfTests: Set<String> = [
        "Testing", "Foundation", "FoundationEssentials", "FoundationNetworking", "TestKit",
        "Synchronization", "Glibc",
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
    ]

    /// Modules in this range of layers have a `Core` folder and a `Shell` folder.
    static let firstLayerWithCore = 4
    static let lastLayerWithCore = 9
    /// Modules from this layer on may use Foundation and Swift concurrency.
    static let firstControlPlaneLayer = 10

    static func row(_ module: String) -> Row? { rows.first { $0.module == module } }

    /// The modules that a file under `Core` may never import, regardless of its module's row.
    static let forbiddenInCore: Set<String> = [
        "EventLoops", "CLinux", "COpenSSL", "CArgon2", "CRocksDB", "Glibc", "Foundation",
        "FoundationEssentials", "Synchronization",
    ]
}
