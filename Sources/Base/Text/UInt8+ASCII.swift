extension UInt8 {
    @inlinable package var scalar: Unicode.Scalar { Unicode.Scalar(self) }
    @inlinable package var isDecimalDigit: Bool { self &- 0x30 < 10 }
    @inlinable package var isLetterOrDigit: Bool { isDecimalDigit || (self | 0x20) &- 0x61 < 26 }
    @inlinable package var isBlank: Bool { self == 0x20 || self == 0x09 || isLineBreak }
    @inlinable package var isLineBreak: Bool { self == 0x0A || self == 0x0D }
}
