import Base

/// Validates strict UTF-8 in place, in one pass. Depending on the options, it also rejects U+0000,
/// topic wildcards, and control characters and non-characters.
///
/// Plain ASCII is checked eight bytes at a time. Text with any other byte falls back to a bytewise
/// decoder. Runs in linear time, without allocation or recursion.
@usableFromInline
package enum TextScan {
    /// The result of a scan: `valid`, or the first problem found.
    @usableFromInline
    package enum Verdict: UInt8, Sendable {
        case valid
        case illFormed
        case null
        case wildcard
        case controlCharacter
    }

    /// The characters to reject in addition to ill-formed UTF-8.
    @usableFromInline
    package struct Options: Equatable, Sendable {
        @usableFromInline let bits: UInt8

        @inlinable
        init(bits: UInt8) { self.bits = bits }

        /// Rejects nothing else. Used for a payload that is declared to be UTF-8.
        @inlinable
        package static var payload: Options { Options(bits: 0) }
        /// Rejects U+0000.
        @inlinable
        package static var text: Options { Options(bits: 1) }
        /// Rejects U+0000 and wildcards.
        @inlinable
        package static var topicName: Options { Options(bits: 3) }

        /// These options, also rejecting control characters and non-characters.
        @inlinable
        package var strict: Options { Options(bits: bits | 4) }
        /// These options, also rejecting wildcards.
        @inlinable
        var withoutWildcards: Options { Options(bits: bits | 2) }

        @inlinable
        var refusesNull: Bool { bits & 1 != 0 }
        @inlinable
        var refusesWildcards: Bool { bits & 2 != 0 }
        @inlinable
        var refusesControlCharacters: Bool { bits & 4 != 0 }
    }

    /// Checks the UTF-8 of a part of `bytes`.
    @inlinable @inline(__always)
    package static func check(
        _ bytes: RawSpan, _ part: ByteRange, _ options: Options
    ) -> Verdict {
        isPlain(bytes, part, options) ? .valid : scan(bytes, part, options)
    }

    /// Returns true if the range is ASCII without U+0000, `+` and `#`. Such text is valid under all
    /// options except the one that rejects control characters. The loop has no early exit, which
    /// avoids branches.
    @inlinable @inline(__always)
    static func isPlain(_ bytes: RawSpan, _ part: ByteRange, _ options: Options) -> Bool {
        let start = Int(part.offset)
        let end = part.end
        guard end <= bytes.byteCount, !options.refusesControlCharacters else { return false }
        guard part.count >= 8 else { return isPlainShort(bytes, start, Int(part.count)) }
        var plain: UInt64 = 0x8080_8080_8080_8080
        var offset = start
        while offset &+ 8 < end {
            plain &= plainBytes(
                bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: UInt64.self))
            offset &+= 8
        }
        // Check the last eight bytes, which may overlap bytes already checked.
        plain &= plainBytes(
            bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: end &- 8, as: UInt64.self))
        return plain == 0x8080_8080_8080_8080
    }

    /// Checks up to seven bytes as one word. Some bytes appear in it twice, which does not affect
    /// the result.
    @inlinable @inline(__always)
    static func isPlainShort(_ bytes: RawSpan, _ start: Int, _ count: Int) -> Bool {
        var word: UInt64 = 0x6161_6161_6161_6161
        if count >= 4 {
            let low = bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: start, as: UInt32.self)
            let high = bytes.unsafeLoadUnaligned(
                fromUncheckedByteOffset: start &+ count &- 4, as: UInt32.self)
            word = UInt64(low) | UInt64(high) &<< 32
        } else if count > 0 {
            let first = bytes.unsafeLoad(fromUncheckedByteOffset: start, as: UInt8.self)
            let middle = bytes.unsafeLoad(
                fromUncheckedByteOffset: start &+ count / 2, as: UInt8.self)
            let last = bytes.unsafeLoad(
                fromUncheckedByteOffset: start &+ count &- 1, as: UInt8.self)
            word = word &<< 24 | UInt64(first) | UInt64(middle) &<< 8 | UInt64(last) &<< 16
        }
        return plainBytes(word) == 0x8080_8080_8080_8080
    }

    /// Returns a word in which the top bit of each byte is set if that byte is plain. A non-ASCII
    /// byte can carry into the next byte and make its bit wrong. That is harmless, because the
    /// non-ASCII byte's own bit is cleared.
    ///
    /// Adding 0x7F sets the top bit of every ASCII byte except 0. `+` and `#` differ only in bit 3,
    /// so one comparison finds both.
    @inlinable @inline(__always)
    static func plainBytes(_ word: UInt64) -> UInt64 {
        let wildcard = (word | 0x0808_0808_0808_0808) ^ 0x2B2B_2B2B_2B2B_2B2B
        return (word &+ 0x7F7F_7F7F_7F7F_7F7F) & (wildcard &+ 0x7F7F_7F7F_7F7F_7F7F) & ~word
            & 0x8080_8080_8080_8080
    }

    /// The byte-wise decoder.
    @usableFromInline
    static func scan(_ bytes: RawSpan, _ part: ByteRange, _ options: Options) -> Verdict {
        var offset = Int(part.offset)
        let end = part.end
        guard end <= bytes.byteCount else { return .illFormed }
        while offset < end {
            let first = bytes.unsafeLoad(fromUncheckedByteOffset: offset, as: UInt8.self)
            if first < 0x80 {
                // No option refuses the printable characters after `+`.
                if first <= 0x2B || first == 0x7F {
                    let verdict = checkASCII(first, options)
                    if verdict != .valid { return verdict }
                }
                offset &+= 1
                continue
            }
            let size = first >= 0xF0 ? 4 : (first >= 0xE0 ? 3 : 2)
            guard first >= 0xC2, first <= 0xF4, end &- offset >= size else { return .illFormed }
            var scalar = UInt32(first) & (0x7F &>> UInt32(size))
            guard extend(&scalar, bytes, at: offset &+ 1),
                size < 3 || extend(&scalar, bytes, at: offset &+ 2),
                size < 4 || extend(&scalar, bytes, at: offset &+ 3)
            else { return .illFormed }
            guard isWellFormed(scalar, size: size) else { return .illFormed }
            if options.refusesControlCharacters, isDisallowed(scalar) {
                return .controlCharacter
            }
            offset &+= size
        }
        return .valid
    }

    /// Adds a continuation byte to `scalar`. Returns false if the byte is not one.
    @inline(__always)
    private static func extend(_ scalar: inout UInt32, _ bytes: RawSpan, at offset: Int) -> Bool {
        let next = bytes.unsafeLoad(fromUncheckedByteOffset: offset, as: UInt8.self)
        scalar = scalar &<< 6 | UInt32(next & 0x3F)
        return next & 0xC0 == 0x80
    }

    @inline(__always)
    private static func checkASCII(_ byte: UInt8, _ options: Options) -> Verdict {
        if byte == 0 { return options.refusesNull ? .null : .valid }
        if options.refusesWildcards, byte == 0x2B || byte == 0x23 { return .wildcard }
        if options.refusesControlCharacters, byte < 0x20 || byte == 0x7F {
            return .controlCharacter
        }
        return .valid
    }

    /// Neither overlong, nor a surrogate, nor beyond U+10FFFF.
    private static func isWellFormed(_ scalar: UInt32, size: Int) -> Bool {
        switch size {
        case 2: return true
        case 3: return scalar >= 0x800 && !(0xD800...0xDFFF).contains(scalar)
        default: return scalar >= 0x1_0000 && scalar <= 0x10_FFFF
        }
    }

    /// Control characters U+0080 to U+009F and the Unicode non-characters.
    private static func isDisallowed(_ scalar: UInt32) -> Bool {
        scalar <= 0x9F || (0xFDD0...0xFDEF).contains(scalar) || scalar & 0xFFFE == 0xFFFE
    }
}
