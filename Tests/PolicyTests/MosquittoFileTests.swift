import Base
import Policy
import Testing

/// Expected values are mosquitto's; `Tests/System/Access/mosquitto_differential.py` compares the
/// brokers.
@Suite("mosquitto's files")
struct MosquittoFileTests {
    private func table(_ text: String) throws -> AccessTable {
        try MosquittoAccessDecoder.decode(Array(text.utf8), path: "acl")
    }

    private func client(_ clientID: String, _ login: String) -> ClientIdentity {
        ClientIdentity(
            TenantRule().principal(login, AuthenticationRequest()), clientID: clientID,
            peerAddress: "")
    }

    /// File, client id, login name, topic, and whether the client may publish.
    static let publishes: [(String, String, String, String, Bool)] = [
        ("user site/dev\ntopic a", "c", "site/dev", "a", true),
        ("user dev\ntopic a", "c", "site/dev", "a", false),
        ("pattern write u/%u", "c", "site/dev", "u/site/dev", true),
        ("pattern write d/%c/#", "hall/1", "", "d/hall/1/t", true),
        ("pattern deny %u/secret\npattern readwrite public/#", "c", "", "public/a", true),
        ("pattern write a/%temp/%c", "c", "", "a/%temp/c", true),
        ("pattern write a/%temp/%c", "c", "", "a/defaultemp/c", false),
        ("pattern write load/100%/%c", "c", "", "load/100%/c", true),
        ("pattern write public/#", "c+", "", "public/a", false),
        ("topic write public/#\npattern deny public/#", "c+", "", "public/a", true),
        ("topic write a/#\npattern deny a/b", "c", "", "a/b", true),
        ("pattern write %c/#", "$SYS", "", "$SYS/a", false),
        ("topic $share/g/a", "c", "", "a", false), ("topic write a b", "c", "", "a b", true),
    ]

    @Test("ACL lines have mosquitto's meaning", arguments: publishes)
    func publish(text: String, id: String, login: String, topic: String, isAllowed: Bool) throws {
        #expect(
            OperatorFileTests.publishes(try table(text), topic, as: client(id, login)) == isAllowed)
    }

    @Test(
        """
        a wide subscription is granted and filtered, unless it is shared and no rule allows any of \
        it
        """)
    func subscriptions() throws {
        let permissions = try table("topic read weather/#").compile([0])
        func verdict(_ filter: String, isShared: Bool = false) -> AccessVerdict {
            client("c", "").withAccessIdentity(format: .mosquitto) { identity in
                Array(filter.utf8).withRawSpan {
                    permissions.authorizeSubscribe($0, qos: 1, isShared: isShared, identity)
                }
            }
        }
        #expect(verdict("weather/+") == .allowed(needsDeliveryCheck: false))
        #expect(verdict("#") == .allowed(needsDeliveryCheck: true))
        #expect(verdict("jobs/#") == .allowed(needsDeliveryCheck: true))
        #expect(verdict("#", isShared: true) == .allowed(needsDeliveryCheck: true))
        #expect(verdict("jobs/#", isShared: true) == .denied(reason: "no rule allows it"))
    }

    /// The password is "secret". Made with Python's hashlib and with the `argon2` program.
    static let sha512 =
        "$6$c2FsdHNhbHRzYWx0$3aiBbchfIZo+1WYrkPzJjQxZ79F/NmwLQ+wF073kTd+6"
        + "ANhaic8G/jWF/X4sqSFUKpLNdm1FZjBck6HQ8knM3A=="
    static let argon2id =
        "$argon2id$v=19$m=64,t=2,p=2$c2FsdHNhbHRzYWx0c2FsdA"
        + "$9s+g1tQvNSKxSayAdR52PiTXFN+SWRCBDL5N56kGgE4"

    @Test("$6$ and argon2id entries verify passwords", arguments: [sha512, argon2id])
    func hashes(text: String) throws {
        let entry = try #require(PasswordEntry(text: text))
        #expect(entry.text == text)
        #expect(entry.verify(Array("secret".utf8)))
        #expect(!entry.verify(Array("Secret".utf8)) && !entry.verify([]))
    }

    @Test(
        "argon2 entries with other variants or unreasonable costs are refused",
        arguments: [
            ("argon2id", "argon2i"), ("v=19", "v=16"), ("m=64", "m=4000000"), ("m=64", "m=1"),
            ("t=2", "t=0"), ("p=2", "p=4294967295"), (",p=2", ""),
        ])
    func badArgon2(old: String, new: String) {
        #expect(PasswordEntry(text: Self.argon2id.replacing(old, with: new)) == nil)
    }

    @Test("weak hashes give one warning for the file")
    func weakHashes() throws {
        let text = "new:\(Self.argon2id)\nold:\(Self.sha512)\nmid:\(PasswordTests.valid)\n"
        let messages = try PasswordTable(Array(text.utf8), path: "f").warnings.messages
        #expect(messages.count == 1)
        #expect(messages.first?.hasPrefix("f:2: 'old' has a weak password hash (2 of 3") == true)
    }

    @Test("an unknown user is checked against one of the file's own entries")
    func decoys() throws {
        let text = "new:\(Self.argon2id)\nold:\(Self.sha512)\n"
        let table = try PasswordTable(Array(text.utf8), path: "f")
        #expect(
            [0, 1, .max].map { table.decoy($0)?.text } == [Self.argon2id, Self.sha512, Self.sha512])
        #expect(PasswordTable().decoy(1) == nil)
    }
}
