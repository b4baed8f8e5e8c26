import CommandLines
import Migration

/// `apus migrate emqx`.
struct MigrateEMQXCommand: FileConversion {
    static let configuration = CommandConfiguration(
        commandName: "emqx",
        abstract: "Print EMQX's acl.conf as a rule file, or its logins as options.",
        discussion: "For EMQX's users, see 'apus ctl users import'.")

    /// A rule file cannot set an option, and acl.conf does not have EMQX's `deny_action`.
    private static let advice = """
        # To keep a client connected after a denied publish, as EMQX does by default,
        # set authorisation.deniedPublish: drop in apus.yaml.

        """

    @Argument(help: "The acl.conf, or the configuration.", completion: .file()) var file: String
    @Flag(help: "Let clients that may read every topic subscribe to #, despite {eq, \"#\"}.")
    var ignoreEq = false
    @Flag(help: "Refuse clients whose ID is not their user name, as peer_cert_as_clientid needs.")
    var clientIsUser = false

    func convert(_ bytes: [UInt8]) throws -> (text: String, warnings: [String]) {
        if EMQXLogins.recognizes(bytes) {
            let logins = try EMQXLogins(bytes, path: file)
            return (logins.text, logins.warnings)
        }
        let rules = try EMQXRuleFile(bytes, path: file, ignoresEq: ignoreEq)
        let guardLines = clientIsUser ? "allow connect client=%u\ndeny connect\n" : ""
        return (rules.text + guardLines + Self.advice, rules.warnings.messages)
    }
}
