/// Loops over whole files and responses, for the modules that are built without optimization.
extension [UInt8] {
    package var isPrintableASCII: Bool { allSatisfy { 0x20..<0x7F ~= $0 } }
}

extension ArraySlice<UInt8> {
    package var lineBreakCount: Int { count { $0 == 0x0A } }
}
