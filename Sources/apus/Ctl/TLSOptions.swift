import ArgumentParser
import Base
import Foundation
import NIOSSL

/// The options for an `https` URL.
struct TLSOptions: ParsableArguments {
    @Option(help: "The CA certificates to trust. (default: $APUSCTL_CA_FILE, or the system's)")
    var caFile: String?

    @Option(help: "The name in the node's certificate. (default: the host of --url)")
    var serverName: String?

    @Option(help: "A PEM file with a client certificate and its key. (default: $APUSCTL_CERT_FILE)")
    var certFile: String?

    /// Returns nil if the address does not use TLS.
    func load(for address: APIAddress) throws(CtlError) -> ClientTLS? {
        guard case .host(let host, _, usesTLS: true) = address else {
            if caFile == nil, serverName == nil, certFile == nil { return nil }
            throw CtlError(.usage, "--ca-file, --server-name and --cert-file need an https:// URL")
        }
        let environment = ProcessInfo.processInfo.environment
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.minimumTLSVersion = .tlsv12
        if let path = caFile ?? environment["APUSCTL_CA_FILE"] {
            configuration.trustRoots = .certificates(try Self.certificates(path))
        }
        if let path = certFile ?? environment["APUSCTL_CERT_FILE"] {
            configuration.certificateChain = try Self.certificates(path).map { .certificate($0) }
            guard let key = try? NIOSSLPrivateKey(file: path, format: .pem) else {
                throw CtlError(.usage, "\(path) has no unencrypted private key in PEM form")
            }
            configuration.privateKey = .privateKey(key)
        }
        // TLS does not allow an address as server name. It is then verified against the socket's.
        return ClientTLS(
            context: try CtlError.reading { try NIOSSLContext(configuration: configuration) },
            serverName: serverName ?? (IPAddress(host) == nil ? host : nil))
    }

    private static func certificates(_ path: String) throws(CtlError) -> [NIOSSLCertificate] {
        let bytes = try CtlError.reading { try FileBytes.read(path) }
        guard let certificates = try? NIOSSLCertificate.fromPEMBytes(bytes) else {
            throw CtlError(.usage, "\(path) has no certificate in PEM form")
        }
        return certificates
    }
}

/// The TLS settings of `APIClient`. The node's certificate is always verified.
struct ClientTLS {
    let context: NIOSSLContext
    let serverName: String?

    func handler() throws -> NIOSSLClientHandler {
        try NIOSSLClientHandler(context: context, serverHostname: serverName)
    }

    /// Explains an error of the handshake, before which nothing is sent. Nil for any other error.
    static func handshakeProblem(_ error: any Error) -> String? {
        if error as? NIOSSLExtraError == .failedToValidateHostname {
            return "the node's certificate is for another name; see --server-name"
        }
        guard case NIOSSLError.handshakeFailed(let cause) = error else { return nil }
        let text = "\(cause)"
        if text.contains("CERTIFICATE_VERIFY_FAILED") {
            return "the node's certificate is expired or not trusted; see --ca-file"
        }
        return text.contains("WRONG_VERSION_NUMBER")
            ? "the listener does not use TLS; use http://" : "the TLS handshake failed: " + text
    }
}
