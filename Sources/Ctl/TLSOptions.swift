import Base
import CommandLines
import FoundationEssentials
import Integrations
import Policy

/// The options for an `https` URL.
struct TLSOptions: ParsableArguments {
    @Option(
        help: "The CA certificates to trust. (default: $APUSCTL_CA_FILE, or the system's)",
        completion: .file())
    var caFile: String?

    @Option(help: "The name in the node's certificate. (default: the host of --url)")
    var serverName: String?

    @Option(
        help: "A PEM file with a client certificate and its key. (default: $APUSCTL_CERT_FILE)",
        completion: .file())
    var certFile: String?

    /// Returns nil if the address does not use TLS.
    func load(for address: APIAddress) throws(CtlError) -> ClientTLS? {
        guard case .host(let origin) = address, origin.usesTLS else {
            if caFile == nil, serverName == nil, certFile == nil { return nil }
            throw CtlError(.usage, "--ca-file, --server-name and --cert-file need an https:// URL")
        }
        let environment = ProcessInfo.processInfo.environment
        var tls = ClientTLS()
        if let path = caFile ?? environment["APUSCTL_CA_FILE"] {
            tls.trust = .certificates(try Self.certificates(path))
        }
        if let path = certFile ?? environment["APUSCTL_CERT_FILE"] {
            let identity = try Self.certificates(path)
            guard PEMText.hasPrivateKey(identity) else {
                throw CtlError(.usage, "\(path) has no unencrypted private key in PEM form")
            }
            guard PEMText.hasKeyOfCertificate(identity) else {
                throw CtlError(.usage, "the key in \(path) is not that of its first certificate")
            }
            tls.identity = identity
        }
        if let serverName {
            tls.serverName = HTTPOrigin(host: serverName, port: origin.port, usesTLS: true)
            guard tls.serverName != nil else {
                throw CtlError(.usage, "--server-name must be a host name or an IP address")
            }
        }
        return tls
    }

    private static func certificates(_ path: String) throws(CtlError) -> [UInt8] {
        let bytes = try CtlError.reading { SecretFile.text(try FileBytes.read(path)) }
        guard PEMText.hasCertificates(bytes) else {
            throw CtlError(.usage, "\(path) has no certificate in PEM form")
        }
        return bytes
    }
}

/// The TLS settings of `APIClient`. The node's certificate is always verified.
struct ClientTLS {
    var trust = HTTPTransport.Trust.system
    /// A client certificate and its key, in PEM form.
    var identity: [UInt8]?
    /// The node as its certificate names it, if that differs from the address.
    var serverName: HTTPOrigin?
}
