import Policy
import Testing

@Suite("A key file without keys", .ownThreads)
struct EmptyKeyFileTests {
    @Test("removing the last key closes the API, on loopback too")
    func refusesEveryone() throws {
        let rig = try AdminRig(keys: APIKeyTable(Array("# no keys\n".utf8), path: "keys"))
        for headers in [[], ["X-API-Key: old"], ["X-API-Key: "]] as [[String]] {
            #expect(rig.request("GET", "/api/v1/sessions", headers: headers)?.status == 401)
        }
    }
}
