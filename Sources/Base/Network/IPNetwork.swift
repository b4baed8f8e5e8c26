/// A CIDR network, such as `10.0.0.0/8` or `fd00::/8`.
package struct IPNetwork: Hashable, Sendable {
    /// The network's first address. All bits after the prefix are 0.
    package let address: IPAddress
    /// The prefix length out of 128 bits. For an IPv4 network, this is 96 more than in its
    /// notation.
    package let prefixCount: Int

    /// Parses `address/count` or a single address. Also returns nil if bits after the prefix are
    /// set, because then either the address or the count is probably a mistake.
    package init?(_ text: String) {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count <= 2, let address = IPAddress(parts[0]) else { return nil }
        // The notation determines the family: `::ffff:10.0.0.0/104` counts out of 128 bits.
        let isDotted = !parts[0].contains(":")
        var prefixCount = 128
        if parts.count == 2 {
            let digits = parts[1]
            guard digits.count <= 3, digits.allSatisfy({ $0.isASCII && $0.isNumber }),
                let count = Int(digits), count <= (isDotted ? 32 : 128)
            else { return nil }
            prefixCount = isDotted ? count + 96 : count
        }
        guard address.prefix(prefixCount) == address else { return nil }
        self.address = address
        self.prefixCount = prefixCount
    }

    /// Returns nil if `prefixCount`, which is out of 128 bits, does not cover all set bits.
    package init?(address: IPAddress, prefixCount: Int) {
        guard (0...128).contains(prefixCount), address.prefix(prefixCount) == address else {
            return nil
        }
        self.address = address
        self.prefixCount = prefixCount
    }

    /// Whether the address is in the network. `::/0` contains every address of both families.
    package func contains(_ other: IPAddress) -> Bool {
        other.prefix(prefixCount) == address
    }
}

extension IPNetwork: CustomStringConvertible {
    package var description: String {
        address.isV4 && prefixCount >= 96
            ? "\(address)/\(prefixCount - 96)" : "\(address)/\(prefixCount)"
    }
}
