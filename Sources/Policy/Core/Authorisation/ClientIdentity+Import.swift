/// The identities of the clients of another broker.
extension ClientIdentity {
    /// A client of the default tenant whose user name names no tenant, even if it has a slash.
    package init(plainUser user: String, clientID: String) {
        self.init(Principal(tenant: .standard, user: user), clientID: clientID, address: nil)
        login = Login(name: user, method: .anonymous, prefixNamesTenant: false)
    }
}
