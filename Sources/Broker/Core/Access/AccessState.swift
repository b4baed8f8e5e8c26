import Policy

/// What a connection may do, where that is not simply everything.
final class AccessState {
    /// Nil where no rule is evaluated here: everything is allowed, or asked.
    let permissions: CompiledPermissions?
    /// Every single action is a question to the authoriser.
    let isAsked: Bool
    let identity: ClientIdentity
    /// The name that `%u` stands for.
    let user: [UInt8]
    let safe: UInt8

    init(
        _ permissions: CompiledPermissions?, isAsked: Bool, identity: ClientIdentity,
        user: [UInt8], safe: UInt8
    ) {
        self.permissions = permissions
        self.isAsked = isAsked
        self.identity = identity
        self.user = user
        self.safe = safe
    }
}
