import Base
import Policy

/// One listener of mosquitto, and how its clients log in.
struct MosquittoListener {
    /// Without one of these options, a listener would admit more than it did.
    private static let obstacles: KeyValuePairs<String, String> = [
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
    private(set) var address: ListenAddress?
    /// How the database refers to the listener. 0 for a Unix socket.
    let port: UInt16
    let sources: MosquittoAccessFiles
    /// The files that its users and rules come from.
    let passwordPath: String?
    let rulePath: String?
    let allowsAnonymous: Bool
    let requiresCertificate: Bool
    /// Whether the certificate names the user, and no password is checked.
    let usesIdentity: Bool
    /// With `use_username_as_clientid`, mosquitto refuses clients without a user name.
    let usesNameAsID: Bool
    /// Whether it is the loopback listener that mosquitto 2 opens if none is configured.
    let isLocalOnlyMode: Bool
    /// Set if no version was given, and it decides who may connect. 2.0 is then assumed.
    private(set) var versionDoubt: PolicyFileError?
    /// Its name in Apus.
    var name = ""
    /// Whether mosquitto also listens on `::1`, which takes a second listener in Apus.
    private let hasBothLoopbacks: Bool
    private let hasTLS: Bool
    private let configuration: String

    init(
        _ section: MosquittoSection, access: MosquittoSection, _ sources: MosquittoAccessFiles,
        _ files: MosquittoFiles, version: MosquittoVersion?
    ) throws {
        let header = section["listener"] ?? section["port"] ?? section["bind_address"]
        let usesIdentity = try section["use_identity_as_username"]?.flag() ?? false
        let anonymous = access["allow_anonymous"]
        var given = try (section["listener_allow_anonymous"] ?? anonymous)?.flag()
        // mosquitto-go-auth allows nothing to a client without a user name.
        if sources.database != nil { given = false }
        let isOpenInVersion1 = sources.passwords == nil && access.lacks("psk_file")
        if version == nil, header == nil || given == nil && isOpenInVersion1 && !usesIdentity {
            versionDoubt = PolicyFileError(
                path: header?.line.path ?? files.configuration, line: header?.line.number,
                problem: header == nil
                    ? "has no listener, so mosquitto 1 serves all hosts, and 2 only this one"
                    : "has no allow_anonymous, so mosquitto 1 admits everybody, and 2 nobody",
                remedy: "give --mosquitto-version with the number that 'mosquitto -h' prints")
        }
        let isLocalOnlyMode = header == nil && version != .v1
        self.section = section
        self.header = header
        self.sources = sources
        self.usesIdentity = usesIdentity
        self.isLocalOnlyMode = isLocalOnlyMode
        address =
            try isLocalOnlyMode
            ? .ip(.v4Loopback, port: 1883) : Self.address(section, header: header, files)
        port = (section["listener"] ?? section["port"])?.words.first.flatMap { UInt16($0) } ?? 1883
        passwordPath = usesIdentity ? nil : sources.passwords.map { files.locate($0.value) }
        rulePath = sources.rules.map { files.locate($0.value) }
        allowsAnonymous = given ?? (version == .v1 ? isOpenInVersion1 : isLocalOnlyMode)
        requiresCertificate = try section["require_certificate"]?.flag() ?? false
        usesNameAsID = try section["use_username_as_clientid"]?.flag() ?? false
        hasTLS = (section["certfile"] ?? section["keyfile"]) != nil
        configuration = files.configuration
        let host = (section["listener"] ?? section["bind_address"])?.words.last
        hasBothLoopbacks = isLocalOnlyMode || host == "localhost" && section.lacks("socket_domain")
    }

    /// The same listener on `::1`, if mosquitto had it.
    var onIPv6Loopback: MosquittoListener? {
        guard hasBothLoopbacks else { return nil }
        var copy = self
        copy.address = .ip(.v6Loopback, port: port)
        copy.name += "-ipv6"
        return copy
    }

    /// Its login methods in Apus.
    var methods: [String] {
        if usesIdentity { return ["certificate"] }
        if sources.database != nil { return ["postgres"] }
        // `store` would refuse the user names that an open listener accepts without a check.
        if passwordPath == nil { return [allowsAnonymous ? "anonymous" : "store"] }
        return ["store", "password"] + (allowsAnonymous && !usesNameAsID ? ["anonymous"] : [])
    }

    /// Its entry of the setting `MountPoints`, if it has a `mount_point`.
    func mountEntry(listener: String) -> String? {
        section["mount_point"].map { "\($0.value.replacing("%", with: "%%")) listener=\(listener)" }
    }

    /// Whether it checks no login.
    var isOpen: Bool { !usesIdentity && passwordPath == nil && allowsAnonymous }
    var isLocal: Bool { address?.isLocal == true }

    /// `problem` continues the words "the listener on port N".
    func finding(_ problem: String, _ remedy: String) -> PolicyFileError {
        PolicyFileError(
            path: header?.line.path ?? configuration, line: header?.line.number,
            problem: "the listener on port \(port) \(problem)", remedy: remedy)
    }

    private static func address(
        _ section: MosquittoSection, header: MosquittoOption?, _ files: MosquittoFiles
    ) throws -> ListenAddress? {
        guard let header else { return ListenAddress(":1883") }
        let words =
            section["listener"]?.words
            ?? (section["port"]?.words ?? ["1883"]) + (section["bind_address"]?.words ?? [])
        guard words.count <= 2, let port = words.first.flatMap({ UInt16($0) }),
            port > 0 || words.count == 2
        else { throw header.invalid("write: listener PORT [ADDRESS]") }
        if port == 0 { return ListenAddress("unix:" + files.locate(words[1])) }
        let any: String? = try section["socket_domain"]?.choice(["ipv4": "0.0.0.0", "ipv6": "::"])
        let host = words.count == 2 ? words[1] : any ?? ""
        if host == "localhost", any == "::" { return .ip(.v6Loopback, port: port) }
        return ListenAddress(host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)")
    }

    /// Why Apus cannot have this listener, whatever the others are.
    func obstacle() throws -> PolicyFileError? {
        func because(_ name: String, _ remedy: String) -> PolicyFileError? {
            section[name].map { _ in finding("is left out because of \(name)", remedy) }
        }
        for (name, remedy) in Self.obstacles {
            if let found = because(name, remedy) { return found }
        }
        if let entry = mountEntry(listener: "any"), MountRule.list(entry)?.count != 1 {
            return because(
                "mount_point", "a mount point must end in /, and have no comma, space or leading $")
        }
        if address == nil { return finding("is left out", "give it an IP address") }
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

    func write(_ files: MosquittoFiles, to output: inout MigratedFiles) throws {
        let prefix = "listeners.\(name)."
        output.set(prefix + "kind", try kind())
        output.set(prefix + "address", (address?.description ?? "").quotedForJSON)
        output.set(prefix + "connectTimeout", MosquittoDefaults.connectTimeout)
        if usesNameAsID { output.set(prefix + "userAsClientID", true) }
        if try kind() == "tls" {
            output.set(prefix + "alpn", list: MosquittoDefaults.applicationProtocols)
        }
        if let most = try section["max_connections"]?.number(), most > 0 {
            output.set(prefix + "connections", most)
        }
        if try kind().hasPrefix("ws") {
            output.set(prefix + "origins", list: section.all("websockets_origin").map(\.value))
            output.set(prefix + "path", "*".quotedForJSON)
        }
        if hasTLS { try writeTLS(files, to: &output) }
    }

    /// Certificates stay where they are, so that their renewal keeps working.
    private func writeTLS(_ files: MosquittoFiles, to output: inout MigratedFiles) throws {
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
            if minor < 2 { output.shutOut.add(option.omission("Apus needs TLS 1.2 or 1.3")) }
        }
        if requiresCertificate {
            output.set(prefix + "clientCertificate", "required")
            output.set(prefix + "revocationLists", list: try paths("crlfile"))
        }
        // mosquitto uses the CAs both to verify clients and to complete its own chain.
        let option = prefix + (requiresCertificate ? "authorities" : "intermediates")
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
            if !bundle.isEmpty { output.add(name + "-authorities.pem", bundle, option: option) }
        } else if let path = try paths("cafile").first {
            output.set(option, path.quotedForJSON)
        }
    }
}
