import Testing

@Suite("Conformance hosts")
struct HostTests {
    @Test("every wanted host has started")
    func started() throws {
        try #require(!Host.all.isEmpty, "none of the hosts \(Host.wanted) can run here")
        for host in Host.all { #expect(throws: Never.self) { try host.ports } }
    }

    @Test(
        "the conformance tests run on io_uring if it is wanted",
        .enabled(if: Host.hasUring || !Host.wanted.contains("uring"), "needs io_uring"))
    func uring() {
        #expect(Host.all.map(\.description) == Host.wanted)
    }

    @Test("an unknown host name fails the tests that use it", arguments: ["epol", ""])
    func unknownName(name: String) {
        let failure = #expect(throws: Host.Failure.self) { try Host(named: name).ports }
        #expect(failure?.description.contains("may name only epoll, uring") == true)
    }
}
