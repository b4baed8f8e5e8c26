import Base
import CommandLines
import Connectors
import EventLoops
import Policy
import Sinks

/// The options for a connection to another broker.
struct RemoteOptions: ParsableArguments {
    /// Half of MQTT's limit for a password, because conversion to UTF-8 can lengthen the text.
    private static let passwordFileBytesMax = Int(UInt16.max) / 2

    @Option(help: "The other broker: HOST[:PORT], or mqtts://HOST[:PORT] for TLS.") var from: String
    @Option(help: "The user name at that broker.") var user: String?
    @Option(help: "A file with the user's password.", completion: .file()) var passwordFile: String?
    @Option(help: "A client ID that no other client has. (default: a random one)") var clientID:
        String?
    @Option(
        help: "The CA certificates for that broker. (default: the system's)", completion: .file())
    var fromCaFile: String?
    @Option(help: "A PEM file with a client certificate for it, and its key.", completion: .file())
    var fromCertFile: String?

    func login(timeout: Duration) throws(CtlError) -> RemoteLogin {
        let usesTLS = from.hasPrefix("mqtts://")
        let host = String(from.trimmingPrefix(usesTLS ? "mqtts://" : "mqtt://"))
        guard let address = try? RemoteAddress(host, defaultPort: usesTLS ? 8883 : 1883) else {
            throw CtlError(.usage, "--from must be HOST[:PORT] or mqtts://HOST[:PORT]")
        }
        guard usesTLS || fromCaFile ?? fromCertFile == nil else {
            throw CtlError(.usage, "--from-ca-file and --from-cert-file need mqtts://")
        }
        guard user != nil || passwordFile == nil else {
            throw CtlError(.usage, "--password-file needs --user")
        }
        guard [user, clientID].allSatisfy({ $0?.utf8.count ?? 0 <= UInt16.max }) else {
            throw CtlError(.usage, "--user or --client-id is too long for MQTT")
        }
        let random = "apuscopy" + String(SecureRandom.uint64(), radix: 36)
        var login = RemoteLogin(address, clientID: clientID ?? random, timeout: timeout)
        login.user = user
        try CtlError.reading {
            login.password = try passwordFile.map {
                try SecretFile.line(FileBytes.read($0, limit: Self.passwordFileBytesMax), path: $0)
            }
            var files = TLSClientOptions(authorities: fromCaFile)
            files.certificate = fromCertFile.map { TLSCertificateFiles(chain: $0, key: $0) }
            if usesTLS { login.tls = try TLSContext.client(files) }
        }
        return login
    }
}
