/// A deterministic random number generator (SplitMix64). It is the only source of randomness in
/// Core code.
///
/// The shell seeds it from the system. Tests and the simulator use a printed seed. It is not
/// cryptographically secure.
@usableFromInline
package struct SeededRandom: RandomNumberGenerator, Sendable {
    @usableFromInline var state: UInt64

    @inlinable
    package init(seed: UInt64) { state = seed }

    @inlinable
    package mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var mixed = state
        mixed = (mixed ^ (mixed &>> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed &>> 27)) &* 0x94D0_49BB_1331_11EB
        return mixed ^ (mixed &>> 31)
    }

    /// Returns a number in `0 ..< bound`, using multiplication instead of a modulus. The bias is
    /// below 2^-32 for small bounds.
    @inlinable
    package mutating func below(_ bound: Int) -> Int {
        Int(next().multipliedFullWidth(by: UInt64(bound)).high)
    }

    /// True with the given probability in per cent.
    @inlinable
    package mutating func chance(percent: Int) -> Bool { below(100) < percent }
}
