import NodeSetup
import Policy

/// Converts `use_username_as_clientid` and `peer_cert_as_clientid` to `userAsClientID`. EMQX has
/// them for all listeners together, and Apus for each.
struct EMQXClientIDs {
    /// The line of the option that is on.
    let line: TextLine
    private let isCertified: Bool

    /// Returns nil if clients keep their IDs. `isCertified` says that the common name is the user.
    init?(_ root: HOCONValue, isCertified: Bool) throws {
        guard let section = root["mqtt"] else { return nil }
        var names: [String] = []
        if try section.flag("use_username_as_clientid") == true {
            names.append("use_username_as_clientid")
        }
        if isCertified, try section.choice("peer_cert_as_clientid", of: ["cn", "disabled"]) == "cn"
        {
            names.append("peer_cert_as_clientid")
        }
        guard let option = names.first.flatMap({ section[$0] }) else { return nil }
        for (_, zone) in root["zones"]?.members ?? [] {
            guard let other = names.compactMap({ zone["mqtt"]?[$0] }).first else { continue }
            throw other.line.error(
                "a zone with its own rule for client IDs is not converted",
                "convert a copy without it, and remove userAsClientID from its listeners")
        }
        line = option.line
        self.isCertified = isCertified
    }

    /// The listeners get no address, because their other protections are not converted.
    func write(_ root: HOCONValue, to output: inout MigratedFiles) throws {
        var listeners = try EMQXListener.all(in: root).filter {
            try $0.section.flag("enable") != false
                && ListenerConfiguration.Kind(rawValue: $0.kind)?.isForClients == true
        }.map { (name: $0.name, kind: $0.kind) }
        if listeners.isEmpty { listeners = [isCertified ? ("tls", "tls") : ("tcp", "tcp")] }
        for (name, kind) in listeners {
            output.set("listeners.\(name).kind", kind)
            output.set("listeners.\(name).userAsClientID", true)
        }
        output.note(
            line.error(
                "becomes userAsClientID of the listeners "
                    + listeners.map(\.name).joined(separator: ", "),
                "add their addresses and TLS options, and give any further listener the option too")
        )
    }
}
