import Policy

/// The client that a callback is asked about. At login, these are only the client's claims.
package struct CallbackClient: Sendable {
    let tenant: TenantName
    let address: String
    let clientID: String

    package init(tenant: TenantName, address: String, clientID: String) {
        self.tenant = tenant
        self.address = address
        self.clientID = clientID
    }

    /// The groups that take turns in a `FairQueue`.
    var path: ArraySlice<String> { [tenant.text, address, clientID] }
}
