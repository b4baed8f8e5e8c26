import Base
import MQTT
import NodeSetup
import Policy
import TestKit
import Testing

/// A reload disconnects the clients whose login is no longer valid, and no others.
@Suite("Revoking users", .serialized)
final class RevocationTests {
    private let directory: TemporaryDirectory
    private var configuration = Configuration()
    private let control: AccessControl

    init() throws {
        let directory = try TemporaryDirectory("revocation")
        self.directory = directory
        configuration.authentication.order = [.password, .anonymous]
        configuration.authentication.passwordFile = try directory.write(
            Self.line("ann") + Self.line("bob") + Self.line("acme/bob")
                + Self.line("other/bystander", password: ""), to: "users")
        configuration.authentication.banFile = try directory.write("", to: "bans")
        control = try AccessControl(configuration, wallTime: { .zero }) {
            [UInt8](repeating: 1, count: $0)
        }
    }

    deinit { control.stop() }

    private static func line(_ user: String, password: String = "secret") -> String {
        let entry = PasswordEntry.sha512(salt: [1], hash: Digest.sha512(Array(password.utf8) + [1]))
        return "\(user):\(entry.text)\n"
    }

    private func start() throws -> ServingNode {
        try ServingNode { [control] in
            $0.authenticator = control
            $0.authoriser = control
        }
    }

    private func login(_ user: String) -> (inout ConnectPacket) -> Void {
        {
            $0.username = Array(user.utf8)
            $0.password = Array("secret".utf8)
        }
    }

    @Test("removing a user, the last one too, or changing a password disconnects the client")
    func removedUsers() throws {
        let node = try start()
        let (ann, _) = node.open(.v311, "ann", change: login("ann"))
        let (bob, _) = node.open(.v5, "bob", change: login("bob"))
        let (acme, _) = node.open(.v5, "bob", change: login("acme/bob"))
        try directory.write(Self.line("ann", password: "new") + Self.line("bob"), to: "users")
        try control.reload(configuration)
        node.turn()
        acme.expectServerResponses(.disconnect(0x87), .closed)
        ann.expectServerResponses(.closed, version: .v311)
        bob.send([0xC0, 0])
        bob.expectServerResponses(.pingresp)
        try directory.write("", to: "users")
        try control.reload(configuration)
        node.turn()
        bob.expectServerResponses(.disconnect(0x87), .closed)
        #expect(node.open(.v5, "bob", change: login("bob")).connack == .connack(0x86))
    }

    @Test("turning anonymous access off disconnects anonymous clients only")
    func anonymousClients() throws {
        let node = try start()
        let (guest, _) = node.open(.v5, "guest")
        let (bob, _) = node.open(.v5, "bob", change: login("bob"))
        configuration.authentication.order = [.password]
        try control.reload(configuration)
        node.turn()
        guest.expectServerResponses(.disconnect(0x87), .closed)
        bob.send([0xC0, 0])
        bob.expectServerResponses(.pingresp)
    }

    @Test("a user name that nobody verified does not survive turning passwords on")
    func unverifiedNames() throws {
        var open = configuration
        open.authentication.order = [.anonymous]
        try control.reload(open)
        let node = try start()
        let (bob, connack) = node.open(.v5, "bob", change: login("bob"))
        #expect(connack == .connack(0))
        try control.reload(configuration)
        node.turn()
        bob.expectServerResponses(.disconnect(0x87), .closed)
    }

    @Test("a broken rule file holds back new users, but not removals and bans")
    func brokenRules() throws {
        let node = try start()
        let (ann, _) = node.open(.v5, "ann", change: login("ann"))
        let (bob, _) = node.open(.v5, "bob", change: login("bob"))
        let (acme, _) = node.open(.v5, "bob", change: login("acme/bob"))
        configuration.authorisation.file = try directory.write("nonsense", to: "rules")
        try directory.write(
            Self.line("bob") + Self.line("acme/bob") + Self.line("eve"), to: "users")
        try directory.write("user acme/bob", to: "bans")
        #expect(throws: PolicyFileError.self) { try self.control.reload(self.configuration) }
        node.turn()
        ann.expectServerResponses(.disconnect(0x87), .closed)
        acme.expectServerResponses(.disconnect(0x87), .closed)
        bob.send([0xC0, 0])
        bob.expectServerResponses(.pingresp)
        #expect(node.open(.v5, "eve", change: login("eve")).connack == .connack(0x86))
    }
}
