/// What a certificate, a token or a callback says about a client's tenant. `source` names the
/// place for the log, as in "the token's claim 'org'".
package enum StatedTenant: Sendable {
    /// It names no tenant, and the operator did not ask for one.
    case unstated
    /// The operator configured a source, and the login lacks it.
    case missing(source: String)
    /// The value before `tenancy.map` is applied.
    case value(String, source: String)
}
