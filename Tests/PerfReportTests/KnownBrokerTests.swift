import PerfReport
import Testing

@Suite struct KnownBrokerTests {
    private func spec(_ text: String, usesTLS: Bool = false) throws -> BrokerSpec {
        try KnownBroker.spec(
            text, usesTLS: usesTLS, generator: "/nowhere/apus-perf", defaultLoops: 4)
    }

    @Test(arguments: KnownBroker.allCases)
    func `each kind is named after itself and starts the given program`(kind: KnownBroker) throws {
        let spec = try spec("\(kind.rawValue)=/bin/true")
        #expect(spec.name == kind.rawValue)
        #expect(spec.start.contains("/bin/true"))
    }

    @Test func `apus takes a name, a number of nodes and settings`() throws {
        let spec = try spec("three:apus=/bin/true,nodes=3,cluster.voters=1,loops=2")
        #expect(spec.name == "three" && spec.nodes == 3 && spec.loops == 2)
        #expect(spec.start.contains("cluster.voters=1") && spec.start.contains("loops=2"))
        #expect(!spec.start.contains("nodes=3") && !spec.start.contains("loops=1"))
        #expect(
            spec.start.contains(
                "cluster.nodes=127.0.0.1:{port2},127.0.0.2:{port2},127.0.0.3:{port2}"))
    }

    @Test(arguments: [
        ("", "sessions, and the messages that they have not acknowledged, synced"),
        (",directDelivery=false", "sessions and their messages, synced"),
        (",directDelivery=off,fsync.inbox=false", "sessions and their messages, not synced"),
        (",storage=memory", "nothing"),
    ])
    func `what apus stores follows its settings`(options: String, stores: String) throws {
        #expect(try spec("apus=/bin/true" + options).stores == stores)
    }

    @Test(arguments: [
        ("apus", "listeners.tls.clientCertificate=required listeners.tls.authorities=/ca.pem"),
        ("mosquitto", "require_certificate true\ncafile /ca.pem\n"),
        ("flashmq", "client_verification_ca_file /ca.pem\n}"),
    ])
    func `a broker requires client certificates only if it is given their CA`(
        kind: String, setting: String
    ) throws {
        for authorities in [nil, "/ca.pem"] as [String?] {
            let spec = try KnownBroker.spec(
                "\(kind)=/bin/true", usesTLS: true, clientAuthorities: authorities,
                generator: "/nowhere/apus-perf", defaultLoops: 4)
            let words = spec.start.filter { $0 != "--set" } + Array(spec.files.values)
            #expect(words.joined(separator: " ").contains(setting) == (authorities != nil))
        }
    }

    @Test(arguments: [("", 4), (",loops=3", 3), (",loops=auto", 4)])
    func `flashmq gets as many threads as apus gets loops`(option: String, count: Int) throws {
        let flashMQ = try spec("flashmq=/bin/true" + option)
        #expect(flashMQ.files["flashmq.conf"]?.contains("thread_count \(count)\n") == true)
        #expect(try flashMQ.loops == count && spec("apus=/bin/true" + option).loops == count)
    }

    @Test(arguments: [(nil, "false"), (1_000, "true")] as [(Double?, String)])
    func `mosquitto gets the setting that suits the scenario`(rate: Double?, nodelay: String) throws
    {
        let comparison = Comparison(brokers: [try spec("mosquitto=/bin/true")], options: .init())
        let chosen = comparison.choosingSettings { trial in
            trial.brokers.map { broker in
                let isPrompt = broker.files["mosquitto.conf"]?.contains("nodelay true") == true
                var run = SampleRuns.run("mosquitto", latency: isPrompt ? 100 : 40_000)
                run.head.offeredPerSecond = rate
                run.end?.cpuPerMessage =
                    RatioTableTests.run("", 1, isPrompt ? 20 : 14).end?.cpuPerMessage
                return run
            }
        }
        #expect(chosen.brokers[0].files["mosquitto.conf"]?.contains("nodelay \(nodelay)") == true)
    }

    @Test func `the forwarder is the generator itself`() throws {
        #expect(try spec("forwarder").start.prefix(2) == ["/nowhere/apus-perf", "forwarder"])
    }

    @Test(arguments: [
        ("", false, "the kind must be one of"), ("emqx", false, "the kind must be one of"),
        ("flashmq=/nowhere/flashmq", false, "program not found"),
        ("mosquitto=/bin/true,loops=2", false, "only apus takes options"),
        ("flashmq=/bin/true,nodes=2", false, "flashmq takes loops"),
        ("flashmq=/bin/true,loops=0", false, "auto or a number above 0"),
        ("apus=/bin/true,loops", false, "OPTION=VALUE"),
        ("apus=/bin/true,nodes=many", false, "must be between 1 and 32"),
        ("forwarder", true, "--tls works with"),
    ])
    func `a mistake is reported`(text: String, usesTLS: Bool, words: String) {
        let error = #expect(throws: ComparisonError.self) { try spec(text, usesTLS: usesTLS) }
        #expect(error?.subject == "--broker \(text)")
        #expect(error?.reason.contains(words) == true)
    }
}
