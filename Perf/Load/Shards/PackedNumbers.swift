import FoundationEssentials

/// A list of numbers that is encoded compactly if neighbours are close, as the counts of a group's
/// publishers are: the differences as zigzag varints, in Base64.
package struct PackedNumbers: Sendable, Equatable, Codable {
    package var values: [UInt32]

    package init(_ values: [UInt32]) { self.values = values }

    package init(from decoder: any Decoder) throws {
        values = []
        var number: UInt32 = 0
        var shift: UInt32 = 0
        for byte in try decoder.singleValueContainer().decode(Data.self) {
            number |= UInt32(byte & 127) << shift
            shift &+= 7
            guard byte < 128 else { continue }
            values.append((values.last ?? 0) &+ ((number >> 1) ^ (0 &- (number & 1))))
            number = 0
            shift = 0
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var bytes: [UInt8] = []
        var previous: UInt32 = 0
        for value in values {
            let step = Int32(bitPattern: value &- previous)
            var number = UInt32(bitPattern: (step << 1) ^ (step >> 31))
            while number >= 128 {
                bytes.append(UInt8(number & 127) | 128)
                number >>= 7
            }
            bytes.append(UInt8(number))
            previous = value
        }
        var container = encoder.singleValueContainer()
        try container.encode(Data(bytes))
    }
}
