// swift-tools-version: 6.2
import Foundation
import PackageDescription

// These environment variables apply only if the build is started in this directory, so they never
// change what a dependent package gets:
// - APUS_CORE=1 omits the control plane and the command lines. Only `make core` and `make sanitize`
//   set it.
// - APUS_SANITIZED=1 links `apus` without jemalloc, because a sanitizer has its own allocator.
// - APUS_STRICT=1 turns warnings into errors, for continuous integration.
// - APUS_TESTS="KVTests …" builds only the named test targets and their dependencies. It also omits
//   the fuzz slices, which depend on everything, unless it names `fuzz`.
//   Used by `make test`, `make check` and Tests/Mutants.
func resolved(_ path: String) -> String {
    URL(fileURLWithPath: path).resolvingSymlinksInPath().path
}
let isRootPackage =
    Context.packageDirectory != "/"
    && Context.environment["PWD"].map(resolved) == resolved(Context.packageDirectory)
let switches = isRootPackage ? Context.environment : [:]
let coreOnly = switches["APUS_CORE"] == "1"
let isSanitized = switches["APUS_SANITIZED"] == "1"
let strict = switches["APUS_STRICT"] == "1"
let chosenTests = switches["APUS_TESTS"].map { $0.split(separator: " ").map(String.init) }
let hasFuzzSlices = chosenTests?.contains("fuzz") ?? true
let fuzzing = hasFuzzSlices ? ["fuzz"] : []
func fuzzSlice(_ file: String) -> [String] { hasFuzzSlices ? [] : [file] }

let swiftSettings: [SwiftSetting] =
    [.swiftLanguageMode(.v6)] + (strict ? [.treatAllWarnings(as: .error)] : [])
// Exclusive access to class properties is checked only in debug builds. In release builds, the
// checks would account for a sixth of the cost of a stored message.
let sourceSettings =
    swiftSettings
    + [.unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))]
let sizeSettings: [SwiftSetting] =
    swiftSettings + [.unsafeFlags(["-Osize"], .when(configuration: .release))]
// For tests, and for code that runs on no event loop and has no long loop of its own. Without
// the last flag, the driver starts a second compiler for the module's interface.
let unoptimized = SwiftSetting.unsafeFlags(
    ["-Onone", "-no-emit-module-separately-wmo"], .when(configuration: .release))
// Sums within the lists of targets would take the type checker longer than it allows.
let unoptimizedSettings = swiftSettings + [unoptimized]
let unoptimizedSourceSettings = sourceSettings + [unoptimized]
let cSettings: [CSetting] =
    [.enableWarning("all"), .enableWarning("extra")]
    + (strict ? [.treatAllWarnings(as: .error)] : [])

func cShim(_ name: String, links: [String] = []) -> Target {
    .target(
        name: name, path: "CShims/\(name)", publicHeadersPath: "include",
        cSettings: cSettings, linkerSettings: links.map { .linkedLibrary($0) })
}

func module(_ name: String, _ imports: [String]) -> Target {
    .target(
        name: name, dependencies: imports.map { .byName(name: $0) },
        path: "Sources/\(name)", swiftSettings: sourceSettings)
}

// Most test suites take far longer to optimize than to run their own code. They are built without
// optimization, while the code under test stays optimized. These suites compute a lot themselves.
let optimisedTests = [
    "BaseTests", "MQTTTests", "WebSocketTests", "RaftTests", "DistTests", "MicroTests", "Tidy",
    "TestKitTests", "CheckerTests", "ClusterLinksTests",
]

func tests(
    _ name: String, _ imports: [String], exclude: [String] = [], resources: [Resource] = []
) -> Target {
    .testTarget(
        name: name, dependencies: imports.map { .byName(name: $0) },
        path: "Tests/\(name)", exclude: exclude, resources: resources,
        swiftSettings: optimisedTests.contains(name) ? swiftSettings : unoptimizedSettings)
}

func tool(_ name: String, path: String, _ imports: [String]) -> Target {
    .executableTarget(
        name: name, dependencies: imports.map { .byName(name: $0) },
        path: path, swiftSettings: sourceSettings)
}

var products: [Product] = []

// The targets follow the layers in Docs/Internals/ARCHITECTURE.md: a module may import only the
// modules listed for it.
var targets: [Target] = [
    cShim("CLinux", links: ["uring"]),
    cShim("COpenSSL", links: ["ssl", "crypto"]),
    cShim("CArgon2", links: ["argon2"]),
    cShim("CCrypt", links: ["crypt"]),
    cShim("CRocksDB", links: ["rocksdb"]),
    cShim("CMallocCount"),
    cShim("CResources"),

    module("Base", ["CLinux", "COpenSSL", "CArgon2"]),
    module("MQTT", ["Base"]),
    module("HTTP", ["Base"]),
    module("WebSocket", ["Base", "HTTP"]),
    module("Raft", ["Base"]),
    module("EventLoops", ["Base", "CLinux", "COpenSSL"]),
    module("Cluster", ["Base", "EventLoops"]),
    module("RangeAPI", ["Base"]),
    module("KV", ["Base", "Raft", "EventLoops", "Cluster", "RangeAPI", "CRocksDB"]),
    module("Dist", ["Base", "MQTT", "RangeAPI"]),
    module("Inbox", ["Base", "MQTT", "RangeAPI"]),
    module("Retain", ["Base", "MQTT", "RangeAPI"]),
    module("Policy", ["Base", "MQTT", "CCrypt"]),
    module("NodeAPI", ["Base", "MQTT", "KV", "Inbox", "Policy"]),
    module("NodeSetup", ["Base", "Policy"]),
    module("Backups", ["Base", "MQTT", "KV", "Inbox", "Retain", "Policy"]),
    module("NodeServices", ["Base", "EventLoops", "Policy", "NodeAPI", "NodeSetup", "CLinux"]),
    module(
        "Broker",
        [
            "Base", "MQTT", "Cluster", "KV", "Dist", "Inbox", "Retain", "Policy",
            "NodeAPI",
        ]),
    module(
        "NodeRuntime",
        [
            "Base", "MQTT", "WebSocket", "EventLoops", "Cluster", "KV", "Dist",
            "Inbox", "Retain", "Policy", "NodeAPI", "NodeSetup", "Backups", "Broker",
            "NodeServices",
        ]),
    module("Sinks", ["Base", "MQTT", "Policy"]),
    module(
        "Queues",
        [
            "Base", "MQTT", "EventLoops", "KV", "Inbox", "Policy", "NodeAPI", "Sinks",
            "NodeServices",
        ]),
    module(
        "SinkRuntime",
        [
            "Queues",
            "Base", "MQTT", "EventLoops", "KV", "Inbox", "Policy", "NodeAPI", "NodeSetup", "Sinks",
            "NodeServices",
        ]),

    .target(
        name: "TestKit", dependencies: ["Base"], path: "Tests/TestKit",
        swiftSettings: swiftSettings),
    tests("BaseTests", ["Base", "TestKit"]),
    tests(
        "MQTTTests", ["Base", "MQTT", "TestKit"] + fuzzing,
        exclude: fuzzSlice("FuzzSliceTests.swift")),
    tests(
        "HTTPTests", ["Base", "HTTP", "TestKit"] + fuzzing,
        exclude: ["Node"] + fuzzSlice("FuzzSliceTests.swift")
            + fuzzSlice("RequestDecoderTests.swift")
            + fuzzSlice("LLHTTPComparisonTests.swift")),
    tests(
        "WebSocketTests", ["Base", "WebSocket", "TestKit"] + fuzzing,
        exclude: fuzzSlice("FuzzSliceTests.swift")),
    .target(
        name: "RaftSimulation", dependencies: ["Base", "Raft"],
        path: "Tests/Simulation/Groups/Net", swiftSettings: swiftSettings),
    tests("RaftTests", ["Base", "Raft", "RaftSimulation", "TestKit"], exclude: ["Scripts"]),
    tests(
        "EventLoopsTests", ["Base", "EventLoops", "CLinux", "COpenSSL", "TestKit"] + fuzzing,
        exclude: fuzzSlice("CompactTLSTests.swift") + fuzzSlice("CompactTLSRecordTests.swift")),
    tests(
        "ClusterLinksTests", ["Base", "EventLoops", "Cluster", "TestKit"] + fuzzing,
        exclude: fuzzSlice("FuzzSliceTests.swift")),
    .target(
        name: "GossipSimulation", dependencies: ["Base", "Cluster"],
        path: "Tests/Simulation/Gossip/Net", swiftSettings: sourceSettings),
    tests(
        "ClusterTests",
        ["Base", "EventLoops", "Cluster", "GossipSimulation", "TestKit"] + fuzzing,
        exclude: fuzzSlice("FuzzSliceTests.swift")),
    .target(
        name: "RangeSimulation", dependencies: ["Base", "KV"],
        path: "Tests/Simulation/Ranges/Net",
        swiftSettings: sourceSettings),
    tests(
        "KVTests", ["Base", "Raft", "Cluster", "KV", "RangeSimulation", "TestKit"],
        resources: [.copy("Transcripts")]),
    tests(
        "StorageTests", ["Base", "EventLoops", "KV", "RangeSimulation", "TestKit"]),
    tests("DistTests", ["Base", "MQTT", "KV", "Dist", "TestKit"]),
    tests("InboxTests", ["Base", "MQTT", "KV", "Inbox", "TestKit"]),
    tests("RetainTests", ["Base", "MQTT", "KV", "Retain", "TestKit"]),
    tests(
        "PolicyTests",
        ["Base", "MQTT", "KV", "Policy", "NodeSetup", "Broker", "TestKit"] + fuzzing,
        exclude: fuzzSlice("FuzzSliceTests.swift")),
    .target(
        name: "Simulation",
        dependencies: [
            "Base", "MQTT", "KV", "Dist", "Inbox", "Retain", "Policy", "NodeAPI", "Sinks",
            "Broker", "NodeRuntime", "Queues", "SinkRuntime", "RangeSimulation", "NodeServices",
            "NodeSetup", "Backups", "Cluster",
        ],
        path: "Tests/Simulation/Rig", swiftSettings: sourceSettings),
    tests(
        "BrokerTests",
        [
            "Base", "MQTT", "WebSocket", "EventLoops", "KV", "Dist", "Inbox",
            "Retain", "Policy", "NodeAPI", "NodeSetup", "Sinks", "Broker", "NodeServices",
            "NodeRuntime", "Queues", "SinkRuntime", "Simulation", "TestKit",
        ] + fuzzing, exclude: ["Data"] + fuzzSlice("SessionFuzzSliceTests.swift")),
    tests(
        "SinksTests", ["Base", "Policy", "Sinks", "TestKit"] + fuzzing,
        exclude: fuzzSlice("FuzzSliceTests.swift")),
    tests(
        "WireTests",
        ["Base", "KV", "Dist", "Inbox", "Retain", "Policy", "NodeAPI", "Broker", "SinkRuntime"],
        exclude: ["Records"]),
    tests("TestKitTests", ["TestKit"]),
    .target(name: "Checker", path: "Tests/Checker/Library", swiftSettings: swiftSettings),
    tests("CheckerTests", ["Base", "Checker", "TestKit"]),
    tool("check-history", path: "Tests/Checker/Run", ["Checker"]),
    tests("MicroTests", ["TestKit", "CMallocCount", "apus-bench"]),
    tests(
        "Conformance",
        [
            "Base", "MQTT", "WebSocket", "EventLoops", "Policy", "NodeSetup", "NodeRuntime",
            "CLinux", "TestKit",
        ],
        exclude: [
            "Clients", "attacks", "choices", "clients.sh", "serve.sh", "soak.sh", "statements",
        ]),
    tests("Tidy", []),
    tool(
        "fuzz", path: "Tests/Fuzz",
        [
            "Base", "MQTT", "HTTP", "WebSocket", "EventLoops", "Cluster", "Policy", "Broker",
            "Simulation", "Inbox", "Backups", "Sinks", "COpenSSL", "TestKit",
        ]),
    tool("simulate", path: "Tests/Simulation/Run", ["Base", "Simulation"]),
    tool("simulate-groups", path: "Tests/Simulation/Groups/Run", ["RaftSimulation"]),
    tool("simulate-gossip", path: "Tests/Simulation/Gossip/Run", ["GossipSimulation"]),
    tool("simulate-ranges", path: "Tests/Simulation/Ranges/Run", ["RangeSimulation"]),
    tool(
        "apus-bench", path: "Perf/Micro",
        [
            "Base", "MQTT", "Raft", "EventLoops", "Cluster", "KV", "Dist", "Policy",
            "NodeAPI", "NodeSetup", "Broker", "NodeRuntime", "CMallocCount",
        ]),
    .target(
        name: "PerfReport", dependencies: ["Base", "CLinux"], path: "Perf/Report",
        swiftSettings: unoptimizedSettings),
    tests("PerfReportTests", ["PerfReport", "TestKit"]),
]

if !coreOnly {
    products += [
        .executable(name: "apus", targets: ["apus"]),
        .executable(name: "apus-perf", targets: ["apus-perf"]),
        .library(name: "ApusKit", targets: ["ApusKit"]),
    ]
    targets += [
        cShim("CCurl", links: ["curl"]),
        cShim("CYAML", links: ["yaml"]),
        cShim("CKafka"),
        cShim("CPostgres"),
        module("JSONCoding", ["Base"]),
        .target(
            name: "APIModel",
            dependencies: [
                "Base", "KV", "Inbox", "Policy", "NodeAPI", "Queues", "SinkRuntime", "JSONCoding",
            ], path: "Sources/APIModel", swiftSettings: sizeSettings),
        .target(
            name: "Admin",
            dependencies: [
                "Base", "MQTT", "EventLoops", "KV", "Policy", "NodeAPI", "NodeSetup",
                "Backups", "Sinks", "NodeServices", "Queues", "SinkRuntime", "JSONCoding",
                "APIModel", "HTTP", "CResources",
            ], path: "Sources/Admin", exclude: ["Resources"], swiftSettings: swiftSettings),
        // These routes serve operators, whose requests are rare. They are optimized for size,
        // because -Onone would take the binary to its ceiling.
        .target(
            name: "AdminEndpoints",
            dependencies: [
                "Base", "MQTT", "EventLoops", "KV", "Policy", "NodeAPI", "NodeSetup",
                "Backups", "Sinks", "NodeServices", "Queues", "SinkRuntime", "JSONCoding",
                "APIModel", "HTTP", "Admin", "CResources", "Inbox",
            ], path: "Sources/AdminEndpoints", swiftSettings: sizeSettings),
        tests(
            "AdminTests",
            [
                "Base", "MQTT", "EventLoops", "Policy", "NodeAPI", "NodeSetup", "Sinks",
                "NodeServices", "NodeRuntime", "Queues", "SinkRuntime", "JSONCoding", "Admin",
                "AdminEndpoints", "APIModel", "ConfigurationFiles", "TestKit",
            ]),
    ]
    // One longer list would exceed the type checker's limit.
    targets += [
        .target(
            name: "Integrations",
            dependencies: [
                "Base", "MQTT", "EventLoops", "Policy", "NodeSetup", "NodeServices", "CCurl",
                "COpenSSL",
            ], path: "Sources/Integrations", swiftSettings: swiftSettings),
        module(
            "Connectors",
            [
                "Base", "MQTT", "EventLoops", "Policy", "NodeSetup", "Sinks", "Integrations",
                "CLinux", "CKafka", "CPostgres",
            ]),
        tests(
            "IntegrationsTests",
            ["Base", "EventLoops", "Policy", "NodeSetup", "NodeServices", "Integrations"]),
        .target(
            name: "ConfigurationFiles",
            dependencies: ["Base", "Policy", "NodeSetup", "CYAML"],
            path: "Sources/ConfigurationFiles", swiftSettings: unoptimizedSettings),
        // A migration runs once, so a shorter build is worth more than its speed.
        .target(
            name: "Migration",
            dependencies: [
                "Base", "MQTT", "Inbox", "Policy", "NodeSetup", "Backups", "Sinks", "Queues",
                "SinkRuntime",
                "ConfigurationFiles", "JSONCoding",
            ], path: "Sources/Migration",
            swiftSettings: unoptimizedSourceSettings),
        tests(
            "MigrationTests",
            [
                "Base", "Policy", "NodeSetup", "ConfigurationFiles", "JSONCoding", "Migration",
                "TestKit",
            ]),
        module(
            "ApusKit",
            [
                "Base", "MQTT", "EventLoops", "KV", "Policy", "NodeAPI", "NodeSetup", "Sinks",
                "Broker", "NodeServices", "NodeRuntime", "Queues", "SinkRuntime",
                "ConfigurationFiles",
            ]),
        tests("ApusKitTests", ["ApusKit", "TestKit"]),
        .target(
            name: "CommandLines", dependencies: ["Base"], path: "Sources/CommandLines",
            swiftSettings: unoptimizedSettings),
        tests("CommandLinesTests", ["CommandLines"]),
        // `apus ctl` mostly waits for the network, so optimizing it would only slow the build.
        .target(
            name: "Ctl",
            dependencies: [
                "Base", "EventLoops", "Policy", "NodeAPI", "NodeSetup", "Backups", "Sinks",
                "Queues", "SinkRuntime", "Integrations", "ConfigurationFiles", "JSONCoding",
                "APIModel", "CommandLines", "Connectors", "Migration", "Inbox",
            ], path: "Sources/Ctl", swiftSettings: sizeSettings),
        // No test target may depend on this one. The tests' counting allocator would free memory
        // that jemalloc allocated.
        .executableTarget(
            name: "apus",
            dependencies: [
                "Base", "EventLoops", "KV", "Policy", "NodeAPI", "NodeSetup", "Backups", "Sinks",
                "NodeServices", "NodeRuntime", "Queues", "SinkRuntime", "Integrations",
                "ConfigurationFiles",
                "Admin", "AdminEndpoints", "Connectors", "Migration", "CommandLines", "Ctl",
            ], path: "Sources/apus", swiftSettings: swiftSettings,
            linkerSettings: isSanitized ? [] : [.linkedLibrary("jemalloc")]),
        tests("apusTests", ["Base", "Policy", "NodeSetup", "ConfigurationFiles", "TestKit"]),
        .target(
            name: "PerfLoad",
            dependencies: [
                "Base", "MQTT", "WebSocket", "EventLoops", "CLinux", "JSONCoding", "PerfReport",
            ], path: "Perf/Load", swiftSettings: swiftSettings),
        tests(
            "PerfTests",
            [
                "Base", "MQTT", "WebSocket", "EventLoops", "NodeRuntime", "PerfLoad", "PerfReport",
                "TestKit", "CLinux",
            ]),
        .executableTarget(
            name: "apus-perf",
            dependencies: [
                "Base", "MQTT", "EventLoops", "PerfLoad", "PerfReport", "CommandLines",
                "Policy", "NodeSetup", "ConfigurationFiles",
            ], path: "Perf/apus-perf", swiftSettings: unoptimizedSettings),
    ]
}

/// The names of the targets that `name` depends on, directly or not.
var closures: [String: Set<String>] = [:]
@MainActor
func dependencies(of name: String) -> Set<String> {
    if let known = closures[name] { return known }
    var found: Set<String> = []
    for dependency in targets.first(where: { $0.name == name })?.dependencies ?? [] {
        if case .byNameItem(let name, _) = dependency {
            found.formUnion(dependencies(of: name).union([name]))
        }
    }
    closures[name] = found
    return found
}

// SwiftPM compiles a target again only if a direct dependency has changed. A target would keep the
// old layout of a type that it gets through a re-export, and then crash.
for target in targets {
    target.dependencies = dependencies(of: target.name).sorted().map { .byName(name: $0) }
}

if let chosenTests {
    var kept: Set<String> = []
    for name in chosenTests {
        let known = targets.filter(\.isTest).map(\.name)
        guard targets.contains(where: { $0.name == name }) else {
            print("error: there is no test target '\(name)'; use \(known.joined(separator: ", "))")
            exit(1)
        }
        kept.formUnion(dependencies(of: name).union([name]))
    }
    targets.removeAll { !kept.contains($0.name) }
    products = []
}

let package = Package(name: "apus", products: products, targets: targets)
