import Policy

/// Why a database gave no usable result.
package struct DatabaseFailure: Error {
    /// What is at fault.
    package enum Cause: Equatable, Sendable {
        case server(Outage.Kind)
        /// The query fails whatever its parameters are.
        case query
        /// A parameter or a row.
        case data
    }

    package let cause: Cause
    let reason: String

    /// The server's errors may quote a user name, which may be a token.
    package init(_ cause: Cause, _ reason: String) {
        self.cause = cause
        self.reason = cause == .data ? CredentialMask.apply(toRefusedName: reason) : reason
    }

    var outage: Outage? {
        if case .server(let kind) = cause { Outage(kind, reason: reason) } else { nil }
    }
}
