import Base
import Policy

/// One listener of mosquitto, and how its clients log in.
struct MosquittoListener {
    /// Without one of these options, a listener would admit more than it did.
    private static let obstacles: KeyValuePairs<String, String> = [
        "mount_point": "give the listener a tenant instead",
        "bind_interface": "give the address of the interface instead",
        "psk_hint": "Apus has no TLS-PSK; use certificates",
        "tls_engine": "Apus reads keys from files",
        "enable_proxy_protocol": "add it with proxyProtocol and trustedNetworks",
        "accept_protocol_versions": "see MQTT3Enabled, MQTT4Enabled and MQTT5Enabled",
    ]

    let section: MosquittoSection
    /// Nil for the listener that mosquitto opens if none is configured.
    let header: MosquittoOption?
    /// Nil for a host name.
    let address: ListenAddress?
    let sources: MosquittoAccessFiles
    let allowsAnonymous: Bool
    let requiresCertificate: Bool
    /// Whether the certificate names the user, and no password is checked.
    let usesIdentity: Bool
    private let hasTLS: Bool

    init(_ section: MosquittoSection, access: MosquittoSection, _ files: MosquittoFiles) throws {
        self.section = section
        header = section["listener"] ?? section["port"] ?? section["bind_address"]
        address = try Self.address(section, header: header, files)
        sources = try MosquittoAccessFiles(access)
        let anonymous = access["allow_anonymous"]
        allowsAnonymous =
            try (section["listener_allow_anonymous"] ?? anonymous)?.flag() ?? (header == nil)
        requiresCertificate = try section["require_certificate"]?.flag() ?? false
        usesIdentity = try section["use_identity_as_username"]?.flag() ?? false
        hasTLS = (section["certfile"] ?? section["keyfile"]) != nil
    }

    private static func address(
        _ section: MosquittoSection, header: MosquittoOption?, _ files: MosquittoFiles
    ) throws -> ListenAddress? {
        guard let header else { return .ip(.v4Loopback, port: 1883) }
        let words =
            section["listener"]?.words
            ?? (section["port"]?.words ?? ["1883"]) + (section["bind_address"]?.words ?? [])
        guard words.count <= 2, let port = words.first.flatMap({ UInt16($0) }),
            port > 0 || words.count == 2
        else { throw header.invalid("write: listener PORT [ADDRESS]") }
        if port == 0 { return ListenAddress("unix:" + files.locate(words[1])) }
        let any: String? = try section["socket_domain"]?.choice(["ipv4": "0.0.0.0", "ipv6": "::"])
        let host = words.count == 2 ? words[1] : any ?? ""
        return ListenAddress(host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)")
    }

    /// Why Apus cannot have this listener, whatever the others are.
    func obstacle() throws -> PolicyFileError? {
        func because(_ name: String, _ remedy: String) -> PolicyFileError? {
            section[name]?.line.error("the listener is left out because of \(name)", remedy)
        }
        for (name, remedy) in Self.obstacles {
            if let found = because(name, remedy) { return found }
        }
        if address == nil {
            return header?.line.error("the listener is left out", "give it an IP address")
        }
        if address?.isWildcard == true, section["socket_domain"]?.words == ["ipv6"] {
            return because("socket_domain", "the address [::] would accept IPv4 too")
        }
        if section["protocol"]?.words == ["http_api"] {
            return because("protocol", "Apus has its own HTTP API")
        }
        if try section["use_subject_as_username"]?.flag() == true, !usesIdentity {
            return because("use_subject_as_username", "Apus takes the user from the common name")
        }
        if usesIdentity, !requiresCertificate {
            return because("use_identity_as_username", "it needs require_certificate true")
        }
        return requiresCertificate && !hasTLS
            ? because("require_certificate", "it needs certfile and keyfile") : nil
    }

    func kind() throws -> String {
        let isWeb = try section["protocol"]?.choice(["mqtt": false, "websockets": true]) == true
        return isWeb ? (hasTLS ? "wss" : "ws") : (hasTLS ? "tls" : "tcp")
    }

    func write(as name: String, _ files: MosquittoFiles, to output: inout MigratedFiles) throws {
        let prefix = "listeners.\(name)."
        output.set(prefix + "kind", try kind())
        output.set(prefix + "address", (address?.description ?? "").quotedForJSON)
        if let most = try section["max_connections"]?.number(), most > 0 {
            output.set(prefix + "connections", most)
        }
        if try kind().hasPrefix("ws"), let line = section["protocol"]?.line {
            output.set(prefix + "origins", list: section.all("websockets_origin").map(\.value))
            output.note(
                line.error(
                    "WebSockets are served only at / and /mqtt", "for another, set \(prefix)path"))
        }
        if hasTLS { try writeTLS(as: name, files, to: &output) }
    }

    /// Certificates stay where they are, so that their renewal keeps working.
    private func writeTLS(as name: String, _ files: MosquittoFiles, to output: inout MigratedFiles)
        throws
    {
        let prefix = "listeners.\(name)."
        func paths(_ name: String) throws -> [String] {
            try section[name].map { [try files.read($0).path] } ?? []
        }
        for (given, other) in [("certfile", "keyfile"), ("keyfile", "certfile")] {
            guard section[other] == nil, let line = section[given]?.line else { continue }
            throw line.error("\(given) comes without \(other)", "add it to the listener")
        }
        output.set(prefix + "certificates", list: try paths("certfile"))
        output.set(prefix + "keys", list: try paths("keyfile"))
        for (old, new) in [("ciphers", "ciphers"), ("ciphers_tls1.3", "cipherSuites")] {
            let names = section[old]?.words.flatMap { $0.split { $0 == ":" || $0 == "," } }
            output.set(prefix + new, list: (names ?? []).map(String.init))
        }
        if let option = section["tls_version"] {
            let minor = try option.choice(["tlsv1.3": 3, "tlsv1.2": 2, "tlsv1.1": 1, "tlsv1": 0])
            if minor == 3 { output.set(prefix + "minimumTLS", "1.3") }
            if minor < 2 { output.note(option.omission("Apus needs TLS 1.2 or 1.3")) }
        }
        guard requiresCertificate else {
            for option in section.all("cafile") + section.all("capath") + section.all("crlfile") {
                output.note(option.omission("certfile must hold any intermediate certificates"))
            }
            return
        }
        output.set(prefix + "clientCertificate", "required")
        output.set(prefix + "revocationLists", list: try paths("crlfile"))
        if let folder = section["capath"] {
            // OpenSSL trusts only the files that are named after a hash.
            let hashed = try files.list(folder).filter {
                let parts = $0.split(separator: "/").last?.split(separator: ".") ?? []
                return parts.count == 2 && parts[0].count == 8 && UInt32(parts[0], radix: 16) != nil
                    && UInt8(parts[1]) != nil
            }
            var bundle: [UInt8] = []
            for path in try paths("cafile") + hashed {
                bundle += try FileBytes.read(path) + "\n".utf8
            }
            output.add(name + "-authorities.pem", bundle, option: prefix + "authorities")
        } else if let path = try paths("cafile").first {
            output.set(prefix + "authorities", path.quotedForJSON)
        }
    }
}
