import Policy

/// Allows an action only if both the built-in rules and the host program's authoriser allow it.
struct CombinedAuthoriser: Authoriser {
    let custom: any Authoriser
    let builtIn: any Authoriser

    var epoch: UInt64 { custom.epoch &+ builtIn.epoch }

    func permissions(for client: ClientIdentity) -> Permissions {
        let rules = builtIn.permissions(for: client)
        if client.isSuperuser || client.purpose == .queue { return rules }
        if case .compiled(let compiled) = rules, !compiled.allowsConnect {
            // The custom authoriser still has a say in the client's will.
            return .compiled(CompiledPermissions(deferring: compiled))
        }
        let own = custom.permissions(for: client)
        if case .everything = rules { return own }
        if case .everything = own { return rules }
        guard case .compiled(let compiled) = rules else { return .ask }
        return .compiled(CompiledPermissions(deferring: compiled))
    }

    func judge(
        _ action: AccessAction, of client: ClientIdentity, _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? {
        let first = builtIn.verdict(action, of: client) { first in
            if let verdict = consult(after: first, action, client, completion) {
                completion(verdict)
            }
        }
        return first.flatMap { consult(after: $0, action, client, completion) }
    }

    /// Asks the custom authoriser if the built-in rules have allowed the action.
    private func consult(
        after first: AccessVerdict, _ action: AccessAction, _ client: ClientIdentity,
        _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? {
        guard case .allowed(let needsCheck) = first, !client.isSuperuser else { return first }
        let combine: @Sendable (AccessVerdict) -> AccessVerdict = { second in
            guard case .allowed(let alsoNeedsCheck) = second else { return second }
            return .allowed(needsDeliveryCheck: needsCheck || alsoNeedsCheck)
        }
        return custom.verdict(action, of: client) { completion(combine($0)) }.map(combine)
    }
}

extension Authoriser {
    /// Like `judge`, but for a client with any kind of permissions.
    fileprivate func verdict(
        _ action: AccessAction, of client: ClientIdentity, _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? {
        switch permissions(for: client) {
        case .everything: .allowed(needsDeliveryCheck: false)
        case .compiled(let compiled): compiled.judge(action, of: client)
        case .ask: judge(action, of: client, completion)
        }
    }
}
