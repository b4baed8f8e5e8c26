/// The IDs of a node's cluster keys. The node sends with the first key, and accepts all of them.
package struct KeyIDs: Equatable, Sendable {
    /// Why two nodes could not talk to each other.
    package enum Conflict: Equatable, Sendable {
        case peerRefusesOwnKey
        case peerKeyIsRefused
    }

    package let all: [UInt32]

    package init(_ all: [UInt32]) { self.all = all }

    /// Reads the form of `text`, and skips what is not an ID.
    package init(text: String) {
        all = text.split(separator: " ").prefix(GossipCipher.keysMax).compactMap {
            UInt32($0, radix: 16)
        }
    }

    /// Hexadecimal numbers, separated by spaces.
    package var text: String { all.map { String($0, radix: 16) }.joined(separator: " ") }

    /// What would keep this node from a peer if it changed its keys from `current` to these.
    ///
    /// A peer that reports no keys runs a release that has only one. That is the key with which
    /// this node sends now.
    package func conflict(with peer: KeyIDs, current: KeyIDs) -> Conflict? {
        let peerKeys = peer.all.isEmpty ? Array(current.all.prefix(1)) : peer.all
        if let own = all.first, !peerKeys.contains(own) { return .peerRefusesOwnKey }
        if let sent = peerKeys.first, !all.contains(sent) { return .peerKeyIsRefused }
        return nil
    }
}
