import Base

/// The limits of membership: nothing that another node sends makes a table or a packet larger.
package enum MembershipLimits {
    /// Members that a node knows, those that have failed or left included.
    package static let membersMax = 4_096
    /// A datagram on the wire: fits IPv6's smallest link behind IP and UDP headers, so that none
    /// is cut into fragments.
    package static let datagramBytesMax = 1_232
    /// What is left of it for the plain message when it is sealed.
    package static let messageBytesMax = datagramBytesMax - CipherFormat.overhead
    /// One message of a state exchange. A table that does not fit is sent in several exchanges.
    package static let exchangeBytesMax = 4 << 20

    /// News that wait to be passed on. The most often told go first.
    package static let updatesMax = 8_192
    /// Pings on behalf of others that are not answered yet.
    package static let relaysMax = 256
    /// Warnings that are remembered, so as not to be repeated within `warningPause`.
    package static let warningsMax = 64
    package static let warningPause = Duration.seconds(60)
    /// Addresses through which a node may find others.
    package static let seedsMax = 256

    /// Facts of one node, withdrawn ones included; bytes of a name, of a value, and of all.
    package static let metadataEntriesMax = 32
    package static let metadataNameBytesMax = 32
    package static let metadataValueBytesMax = 512
    package static let metadataBytesMax = 2_048
    /// Withdrawn facts of one node that are remembered.
    package static let withdrawnEntriesMax = 8
}
