import Base
import Testing

struct SeedAddressTests {
    @Test(
        "a seed is parsed as an address or as a host name with a port",
        arguments: [
            ("10.0.0.1:7947", SeedAddress.address(.ip(IPAddress(v4: 0x0A00_0001), port: 7947))),
            ("localhost:7947", .address(.ip(.v4Loopback, port: 7947))),
            ("unix:/run/links", .address(.unix(path: "/run/links"))),
            ("apus-0.apus.default.svc:7947", .name("apus-0.apus.default.svc", port: 7947)),
            ("node_1:1", .name("node_1", port: 1)),
        ])
    func reads(_ text: String, _ seed: SeedAddress) {
        #expect(SeedAddress(text) == seed)
        if case .name = seed { #expect(seed.description == text) }
    }

    @Test(
        "text that is neither an address nor a host name with a port is refused",
        arguments: [
            "", ":", "node", "node:", "node:0", "node:65536", "node:x", "no de:1", "a..b:1", ".a:1",
            "10.0.0.999:1", "1.2:3", "nöde:1", String(repeating: "a", count: 64) + ":1",
        ])
    func refuses(_ text: String) { #expect(SeedAddress(text) == nil) }
}
