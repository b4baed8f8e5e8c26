import CLinux

/// An IPv4 or IPv6 address, stored in 128 bits. IPv4 is mapped to `::ffff:a.b.c.d`.
///
/// A dual-stack socket and an IPv4 socket therefore yield equal values for the same peer, and one
/// set of rules covers both.
@usableFromInline
package struct IPAddress: Hashable, Sendable {
    @usableFromInline
    package let high: UInt64
    @usableFromInline
    package let low: UInt64

    @inlinable
    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// Creates an IPv4 address. Its first byte is in the highest bits of `v4`.
    @inlinable
    package init(v4: UInt32) {
        high = 0
        low = 0xFFFF_0000_0000 | UInt64(v4)
    }

    @inlinable
    package var isV4: Bool { high == 0 && low &>> 32 == 0xFFFF }

    /// The low 32 bits, which hold the address if `isV4`.
    @inlinable
    package var v4: UInt32 { UInt32(truncatingIfNeeded: low) }

    @usableFromInline
    package static let v4Loopback = IPAddress(v4: 0x7F00_0001)
    @usableFromInline
    package static let v6Loopback = IPAddress(high: 0, low: 1)

    @inlinable
    package var isLoopback: Bool { isV4 ? v4 &>> 24 == 127 : self == .v6Loopback }

    /// Returns the address with all but the first `count` of its 128 bits cleared.
    @usableFromInline
    package func prefix(_ count: Int) -> IPAddress {
        func mask(_ bits: Int) -> UInt64 {
            bits <= 0 ? 0 : ~UInt64(0) << UInt64(64 - min(bits, 64))
        }
        return IPAddress(high: high & mask(count), low: low & mask(count - 64))
    }
}

extension IPAddress {
    /// Parses an address in the usual text form. Returns nil for anything unusual: leading zeros
    /// (which some parsers read as octal), zones, ports or spaces.
    @usableFromInline
    package init?(_ text: some StringProtocol) {
        // C would read the text only up to a NUL.
        guard !text.utf8.contains(0) else { return nil }
        var v4: UInt32 = 0
        var v6: (high: UInt64, low: UInt64) = (0, 0)
        if inet_pton(AF_INET, String(text), &v4) == 1 {
            self.init(v4: UInt32(bigEndian: v4))
        } else if inet_pton(AF_INET6, String(text), &v6) == 1 {
            self.init(high: UInt64(bigEndian: v6.high), low: UInt64(bigEndian: v6.low))
        } else {
            return nil
        }
    }
}

extension IPAddress: CustomStringConvertible {
    /// Dotted decimal, or IPv6 in the form of RFC 5952. `inet_ntop` would end some IPv6 addresses
    /// in dotted decimal, such as `::1.2.3.4`.
    @usableFromInline
    package var description: String {
        if isV4 {
            return (0..<4).map { "\(v4 >> UInt32(24 - 8 * $0) & 255)" }.joined(separator: ".")
        }
        let groups = (0..<8).map {
            UInt16(truncatingIfNeeded: ($0 < 4 ? high : low) >> UInt64(48 - 16 * ($0 % 4)))
        }
        let texts = groups.map { String($0, radix: 16) }
        let zeros = Self.longestZeros(groups)
        guard zeros.count >= 2 else { return texts.joined(separator: ":") }
        return texts[..<zeros.lowerBound].joined(separator: ":") + "::"
            + texts[zeros.upperBound...].joined(separator: ":")
    }

    private static func longestZeros(_ groups: [UInt16]) -> Range<Int> {
        var longest = 0..<0
        var start = 0
        for index in 0...groups.count where index == groups.count || groups[index] != 0 {
            if index - start > longest.count { longest = start..<index }
            start = index + 1
        }
        return longest
    }
}
