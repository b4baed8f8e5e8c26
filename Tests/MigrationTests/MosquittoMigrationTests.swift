import Base
import Migration
import Policy
import TestKit
import Testing

/// The expected results follow Docs/Reference/MOSQUITTO.md.
@Suite struct MosquittoMigrationTests {
    private static let conversions = Table.rows(
        """
        allow_anonymous true => authentication.anonymous: everywhere
        protocol websockets => listeners.ws.kind: ws; listeners.ws.address: "10.0.0.1:1883"
        listener 1884 ::1 => listeners.tcp2.address: "[::1]:1884"
        listener 1884 localhost => listeners.tcp2-ipv6.address: "[::1]:1884"
        listener 1884 localhost; socket_domain ipv6 => listeners.tcp2.address: "[::1]:1884"
        listener 8091 => listeners.http: 127.0.0.1:8092
        max_connections 7 => listeners.tcp.connections: 7
        persistent_client_expiration 2h => tenantDefaults.MaxSessionExpirySeconds: 7200
        persistent_client_expiration 2w => tenantDefaults.MaxSessionExpirySeconds: 1209600
        max_queued_messages 50 => tenantDefaults.SessionInboxSize: 50
        max_queued_messages 0 => tenantDefaults.SessionInboxSize: 1000000000
        max_queued_bytes 9000000 => tenantDefaults.SessionQueueBytes: 9000000
        queue_qos0_messages true => tenantDefaults.QueueQoS0Offline: true
        max_inflight_messages 1 => tenantDefaults.MaxSendWindow: 1
        max_keepalive 0 => tenantDefaults.MaxSendWindow: 20
        max_packet_size 900; message_size_limit 800 => tenantDefaults.MaxUserPayloadBytes: 800
        max_keepalive 90 => tenantDefaults.MaxKeepAliveSeconds: 90
        mount_point a/ => tenantDefaults.MountPoints: "a/ listener=tcp"
        max_qos 1 => tenantDefaults.MaximumQoS: 1
        retain_available false => tenantDefaults.RetainEnabled: false
        sys_interval 30 => sysTopicsInterval: 30s
        max_qos 2 => tenantDefaults.NoLWTWhenServerShuttingDown: false; \
        tenantDefaults.MaxUserProperties: 65535; listeners.tcp.connectTimeout: 90s
        certfile /pem; keyfile /pem => listeners.tls.alpn: ["mqtt", "x-amzn-mqtt-ca"]
        certfile /pem; keyfile /pem; tls_version tlsv1.3 => listeners.tls.minimumTLS: 1.3
        certfile /pem; keyfile /pem; cafile /pem; require_certificate true; \
        use_identity_as_username true => listeners.tls.clientCertificate: required; \
        authentication.certificateUser: firstCommonName
        """)

    private static let errors = Table.rows(
        """
        no_such_option 1 => mosquitto.conf:2
        listener 70000 => mosquitto.conf:2
        max_queued_messages many => mosquitto.conf:2
        persistent_client_expiration 14 => such as 14d
        plugin /lib/other.so => may restrict access
        plugin_load p /lib/other.so; plugin_use p => may restrict access
        plugin_load p /lib/mosquitto_acl_file.so => no listener uses
        plugin_use p => exactly one plugin_load
        clientid_prefixes a => may restrict access
        acl_file /absent => give --root
        certfile /pem => without keyfile
        mount_point a => no other is left
        persistence true; persistence_location /absent => --no-database
        """)

    private static let hash =
        "$7$101$" + String(repeating: "A", count: 16) + "$" + String(repeating: "A", count: 86)
        + "=="

    private static let dynamicSecurity = """
        {"defaultACLAccess": {"publishClientSend": false, "publishClientReceive": true},
        "roles": [{"rolename": "writer", "acls": [
          {"acltype": "publishClientSend", "topic": "a/#", "allow": true, "priority": 1},
          {"acltype": "publishClientSend", "topic": "a/secret", "allow": false, "priority": 2}]},
          {"rolename": "reader",
           "acls": [{"acltype": "subscribePattern", "topic": "b/#", "allow": true}]}],
        "groups": [{"groupname": "g", "roles": [{"rolename": "reader"}],
          "clients": [{"username": "bob"}]}],
        "clients": [{"username": "bob", "encoded_password": "\(hash)"},
          {"username": "ann", "encoded_password": "\(hash)", "roles": [{"rolename": "writer"}]}]}
        """

    private func migrate(
        _ options: String, files: [String: String] = ["pem": ""],
        header: String = "listener 1883 10.0.0.1", version: MosquittoVersion? = .v2
    ) throws -> MosquittoMigration {
        let root = try TemporaryDirectory("migration")
        defer { withExtendedLifetime(root) {} }
        for (name, text) in files { try root.write(text, to: name) }
        let path = try root.write("\(header)\n\(options)\n", to: "mosquitto.conf")
        return try MosquittoMigration(
            MosquittoFiles(configuration: path, root: root.path), database: .configured,
            version: version, hasIPv6Loopback: true, to: root.file("out"),
            now: WallTime(milliseconds: 1_700_000_000_000))
    }

    @Test("an option becomes its documented equivalent", arguments: conversions)
    func conversion(row: [String]) throws {
        try Table.expect(row[1], in: migrate(row[0]).output.yaml)
    }

    @Test("the report names a default that differs only where it applies")
    func defaults() throws {
        func named(_ options: String) throws -> [String] {
            let words = try migrate(options).output.cautions.lines.flatMap {
                $0.split(separator: " ")
            }
            return ["alpn", "tenantDefaults.ClientIdBoundToPrincipal", "WriteTimeoutSeconds"]
                .filter { words.contains($0[...]) }
        }
        #expect(try named("allow_anonymous true") == ["WriteTimeoutSeconds"])
        #expect(try named("certfile /pem\nkeyfile /pem\npassword_file /pem").count == 3)
    }

    @Test("an invalid option, or one that may restrict access, is an error", arguments: errors)
    func error(row: [String]) { Table.expectError(row[1]) { try migrate(row[0]) } }

    @Test("included files are read in mosquitto's order, if they end in .conf")
    func includes() throws {
        let files = [
            "d/a.conf": "max_keepalive 10", "d/B.conf": "max_keepalive 20", "d/c.old": "x",
        ]
        let yaml = try migrate("include_dir /d", files: files).output.yaml
        try Table.expect("tenantDefaults.MaxKeepAliveSeconds: 20", in: yaml)
    }

    @Test("password and ACL files are copied, and anonymous clients stay out")
    func accessFiles() throws {
        let files = ["passwd": "ann:\(Self.hash)\n", "acl": "user ann\ntopic read a/#\n"]
        let options = "allow_anonymous false\npassword_file /passwd\nacl_file /acl"
        let output = try migrate(options, files: files).output
        for (name, text) in files { #expect(output.files[name] == Array(text.utf8)) }
        try Table.expect("authorisation.format: mosquitto", in: output.yaml)
        #expect(!output.yaml.contains("anonymous"))
    }

    @Test("the version decides who may connect, and is demanded only if 2.0 admits nobody")
    func versions() throws {
        let files = ["passwd": "ann:\(Self.hash)\n"]
        for (header, options) in [("port 1883", ""), ("", "password_file /passwd")] {
            let assumed = try migrate(options, files: files, header: header, version: nil)
            #expect((assumed.versionError == nil) == header.isEmpty)
            #expect(assumed.output.shutOut.lines.contains { $0.contains("2.0 is assumed") })
            let old = try migrate(options, files: files, header: header, version: .v1).output
            let new = try migrate(options, files: files, header: header, version: .v2).output
            #expect(old.yaml.contains("anonymous") == options.isEmpty)
            #expect(new.yaml.contains("anonymous") == header.isEmpty)
            #expect(new.yaml.contains("127.0.0.1:1883") == header.isEmpty)
            #expect(!old.yaml.contains("127.0.0.1:1883"))
            #expect(new.shutOut.lines.contains { $0.contains("admits nobody") } == options.isEmpty)
        }
        for options in ["allow_anonymous true", "password_file /passwd"] {
            #expect(try migrate(options, files: files, version: nil).output.shutOut.lines == [])
        }
    }

    @Test("a plugin of mosquitto 2.1 applies only to the listeners that use it")
    func loadedPlugin() throws {
        let options = """
            plugin_use users
            listener 1884 127.0.0.1
            listener_allow_anonymous true
            plugin_load users /lib/mosquitto_password_file.so
            plugin_opt_password_file /passwd
            """
        let output = try migrate(options, files: ["passwd": "ann:\(Self.hash)\n"]).output
        #expect(output.yaml.contains(#"order: ["store", "password"]"#))
        #expect(output.yaml.contains(#"authentication: ["anonymous"]"#))
    }

    @Test(
        "a difference that may stop a bridge or client is in the first section",
        arguments: [
            ("bridge_cafile /pem\nbridge_insecure true", 1, 0), ("bridge_insecure true", 0, 1),
            ("bridge_psk 00", 1, 0), ("bridge_capath /own", 1, 0), ("http_dir /www", 1, 0),
            ("bridge_capath /etc/ssl/certs/", 0, 1), ("start_type lazy", 0, 1),
            ("log_type all\nstart_type automatic\nrestart_timeout 5\nbridge_insecure false", 0, 0),
        ])
    func sections(options: String, shutOut: Int, notes: Int) throws {
        let bridge = "allow_anonymous true\nconnection c\naddress broker.example\ntopic a\n"
        let output = try migrate(bridge + options).output
        #expect(output.shutOut.lines.count == shutOut)
        #expect(output.notes.count { $0.contains("is not carried over") } == notes)
    }

    @Test(
        "full queues drop messages, unless they were unlimited",
        arguments: [
            ("", true), ("max_queued_messages 5", true), ("max_queued_messages 0", false),
            ("max_queued_messages 0\nmax_queued_bytes 5000", true),
        ])
    func fullQueues(options: String, drops: Bool) throws {
        let result = try migrate(options + "\nconnection c\naddress broker.example\ntopic a")
        let definition = try #require(result.data.connectors.first).definition
        #expect(String(decoding: definition, as: UTF8.self).contains("dropOldest") == drops)
        #expect(result.output.yaml.contains("RefuseWhenQueuesFull: false") == drops)
        #expect(result.output.notes.contains { $0.contains("SessionInboxSize") } == options.isEmpty)
    }

    @Test(
        "a bridge with a very large queue drops nothing",
        arguments: [
            "max_queued_messages 50000000", "max_queued_messages 0\nmax_queued_bytes 2000000000",
        ])
    func largeBridgeQueue(options: String) throws {
        let result = try migrate(options + "\nconnection c\naddress broker.example\ntopic a")
        let definition = try #require(result.data.connectors.first).definition
        #expect(!String(decoding: definition, as: UTF8.self).contains("dropOldest"))
    }

    @Test("a repeated omission is reported once")
    func repetition() throws {
        let notes = try migrate("log_dest stdout\nlog_dest syslog").output.notes
        #expect(notes.count { $0.contains("log_dest") } == 1)
    }

    @Test("devices whose roles differ only in their names share their rules")
    func roleForEachDevice() throws {
        let names = (0..<100).map { "d\($0)" }
        let roles = names.map {
            #"{"rolename": "\#($0)", "acls": [{"acltype": "publishClientSend", "#
                + #""topic": "up/\#($0)/#", "allow": true}]}"#
        }
        let clients = names.map { #"{"username": "\#($0)", "roles": [{"rolename": "\#($0)"}]}"# }
        let json = """
            {"defaultACLAccess": {}, "roles": [\(roles.joined(separator: ","))],
            "clients": [\(clients.joined(separator: ","))]}
            """
        let options = "plugin /lib/mosquitto_dynamic_security.so\nplugin_opt_config_file /roles"
        let output = try migrate(options, files: ["roles": json]).output
        let rules = try AccessFileDecoder.decode(output.files["rules"] ?? [], path: "rules")
        #expect(rules.rules.count == 3)
        let requests = ["d7 publish up/d7/a", "d7 publish up/d8/a", "x publish up/x/a"]
        #expect(requests.filter { rules.allows($0) } == [requests[0]])
    }

    @Test(
        "a bridge drops in an outage what mosquitto did not queue for it",
        arguments: [
            ("topic a out 1", "QoS 0"), ("topic a out 1\ncleansession true", "all"),
            ("topic a out 1\ncleansession true\nlocal_cleansession false", "QoS 0"),
            ("topic a out 0\ntopic b in 1", "all"), ("topic a out 0\ntopic b out 1", "QoS 0"),
            ("topic a out 0\nqueue_qos0_messages true", "none"), ("topic a in 0", "none"),
            ("topic a out 1\nupgrade_outgoing_qos true", "none"),
        ])
    func outage(options: String, drops: String) throws {
        let result = try migrate("connection c\naddress broker.example:1883\n" + options)
        let definition = try #require(result.data.connectors.first).definition
        let json = String(decoding: definition, as: UTF8.self)
        #expect(json.contains("outageMaxAge") == (drops != "none"))
        #expect(json.contains("outageQoS0Only") == (drops == "QoS 0"))
    }

    @Test("a literal entry for a shared subscription stays literal")
    func literalGroup() throws {
        let json = """
            {"defaultACLAccess": {}, "clients": [{"username": "u", "roles": [{"rolename": "r"}]}],
            "roles": [{"rolename": "r",
              "acls": [{"acltype": "subscribeLiteral", "topic": "$share/g/a/#", "allow": true}]}]}
            """
        let options = "plugin /lib/mosquitto_dynamic_security.so\nplugin_opt_config_file /roles"
        let rules = try migrate(options, files: ["roles": json]).output.files["rules"] ?? []
        #expect(String(decoding: rules, as: UTF8.self).contains(##""$share/g/a/#" literal=yes"##))
    }

    @Test("a user of dynamic security may have a colon in its name")
    func colonInName() throws {
        let json = Self.dynamicSecurity.replacing("\"ann\"", with: "\"north:pump7\"")
        let options = "plugin /lib/mosquitto_dynamic_security.so\nplugin_opt_config_file /roles"
        let file = try migrate(options, files: ["roles": json]).output.files["passwd"] ?? []
        let users = try PasswordTable(file, path: "passwd").entries.keys.map(\.text)
        #expect(users.sorted() == ["bob", "north:pump7"])
    }

    @Test("dynamic security keeps its users, groups and priorities")
    func roles() throws {
        let options = "plugin /lib/mosquitto_dynamic_security.so\nplugin_opt_config_file /roles"
        let result = try migrate(options, files: ["roles": Self.dynamicSecurity])
        let rules = try AccessFileDecoder.decode(result.output.files["rules"] ?? [], path: "rules")
        let allowed = ["ann publish a/b", "bob receive b/c"]
        let denied = [
            "ann publish a/secret", "ann receive b/c", "bob publish a/b", "bob receive a",
        ]
        #expect((allowed + denied).filter { rules.allows($0) } == allowed)
        #expect(result.counts.first { $0.key == "users" }?.value == 2)
    }

    @Test(
        "a bridge becomes a sink or source, with its password in a secret file",
        arguments: ["in", "out"])
    func bridge(direction: String) throws {
        let result = try migrate(
            "connection cloud\naddress broker.example:1883\ntopic a/# \(direction) 1\n"
                + "remote_username edge\nremote_password hunter2")
        let connector = try #require(result.data.connectors.first)
        #expect(connector.role == (direction == "in" ? .source : .sink))
        #expect(!String(decoding: connector.definition, as: UTF8.self).contains("hunter2"))
        let secrets = result.output.files.filter { $0.key.hasPrefix("secrets/") }
        #expect(Array(secrets.values) == [Array("hunter2".utf8)])
    }
}
