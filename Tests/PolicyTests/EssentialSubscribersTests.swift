import Policy
import Testing

@Suite("The list of essential subscribers")
struct EssentialSubscribersTests {
    @Test("a name matches only its kind, whole or by a final star")
    func matches() throws {
        let names = try #require(EssentialSubscribers(" client:a b ,user:in-*,,x/1"))
        #expect(names.text == "client:a b,user:in-*,x/1")
        #expect(names.contains("a b".utf8, as: .client) && !names.contains("a b".utf8, as: .user))
        #expect(!names.contains("a".utf8, as: .client) && !names.contains("a bc".utf8, as: .client))
        #expect(names.contains("in-7".utf8, as: .user) && !names.contains("in".utf8, as: .user))
        #expect(
            EssentialSubscribers.Kind.allCases.allSatisfy { names.contains("x/1".utf8, as: $0) }
        )
    }

    @Test(
        "a list with a missing name, a control character or too many bytes is rejected",
        arguments: ["client:", "a,user:", "a\nb", String(repeating: "x", count: 511)])
    func rejects(text: String) { #expect(EssentialSubscribers(text) == nil) }

    @Test(
        "a name that would match nobody by mistake is rejected",
        arguments: ["clinet:a", "client:a user:b", "group:$share/g/t", "client:*-a"])
    func mistakes(text: String) { #expect(EssentialSubscribers(text) == nil) }
}
