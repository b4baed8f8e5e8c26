import EventLoops

extension AdminState {
    /// The certificates in the CA files of this node's listeners.
    package var clientAuthorities: [ListedAuthority] {
        certificates.flatMap(\.current.clientAuthorities)
    }
}
