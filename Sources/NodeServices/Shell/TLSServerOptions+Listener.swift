import Base
import EventLoops
import NodeSetup
import Policy

extension TLSServerOptions {
    /// More than any password needs, so a larger file is the wrong file.
    private static let passwordFileBytesMax = 4_096

    /// The TLS options of a listener that uses TLS.
    package init(_ listener: ListenerConfiguration) throws(TLSError) {
        let password = try Self.password(in: listener.keyPasswordFile)
        self.init(
            certificates: zip(listener.certificates, listener.keys).map {
                TLSCertificateFiles(chain: $0, key: $1, keyPassword: password)
            },
            protocols: listener.kind == .tls ? ["mqtt"] : ["http/1.1"])
        for index in certificates.indices where !listener.intermediates.isEmpty {
            certificates[index].intermediates = listener.intermediates
        }
        if !listener.alpn.isEmpty { protocols = listener.alpn }
        minimumVersion =
            switch listener.minimumTLS {
            case .tls12: .v1_2
            case .tls13: .v1_3
            }
        clientCertificates = ClientCertificates(listener.clientCertificate)
        clientAuthorities = listener.authorities.isEmpty ? nil : listener.authorities
        revocationLists = listener.revocationLists
        ciphers = listener.ciphers.isEmpty ? nil : listener.ciphers.joined(separator: ":")
        cipherSuites =
            listener.cipherSuites.isEmpty ? nil : listener.cipherSuites.joined(separator: ":")
        groups = listener.groups.isEmpty ? nil : listener.groups.joined(separator: ":")
        handshakesMax = listener.handshakes
        isCompact = listener.isCompact
        if listener.kind.isForClients {
            recordSize = listener.recordBytes.count.map { RecordSize(fixed: $0) } ?? .adaptive
        }
    }

    /// The first line of the file; nil without a file.
    private static func password(in path: String) throws(TLSError) -> String? {
        if path.isEmpty { return nil }
        do throws(FileError) {
            let bytes = try FileBytes.read(path, limit: passwordFileBytesMax)
            return String(decoding: bytes.prefix { !"\r\n".utf8.contains($0) }, as: UTF8.self)
        } catch {
            throw TLSError(
                file: path, problem: error.problem,
                remedy: "provide a file that contains the key password")
        }
    }
}

extension ClientCertificates {
    package init(_ option: ListenerConfiguration.ClientCertificate) {
        switch option {
        case .none: self = .none
        case .optional: self = .optional
        case .required: self = .required
        }
    }
}
