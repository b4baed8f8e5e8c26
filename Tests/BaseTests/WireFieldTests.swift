import Base
import Testing

@Suite("One field list that writes and reads")
struct WireFieldTests {
    enum Color: UInt8, WireValue { case red = 3, green }

    struct Sample: Equatable, WireRecord {
        var name = ""
        var color = Color.red
        var isOn = false
        var node: NodeID?
        var sizes: [UInt16] = []
        var limit = 1
        var later: UInt32?

        static var blank: Self { Self() }

        mutating func code(_ wire: inout Wire) {
            wire.version(1)
            let flags = wire.flags(atMost: 3)
            wire.field(&name)
            wire.field(&color)
            wire.flag(&isOn, flags[1])
            wire.field(&node, flags[2])
            wire.list(&sizes, .u8, atMost: 2)
            wire.number(&limit, .u8)
            wire.clamp(&limit, to: 1...100)
            wire.trailing(&later)
        }
    }

    let sample = Sample(
        name: "a", color: .green, isOn: true, node: NodeID(9), sizes: [0x102], limit: 7)
    let bytes: [UInt8] = [1, 3, 0, 1, 97, 4, 0, 0, 0, 0, 0, 0, 0, 9, 1, 1, 2, 7]

    private func decode(_ bytes: [UInt8]) -> Sample? { Wire.decode(bytes, Sample.read) }

    @Test("the fields are written in order, and read back")
    func layout() {
        #expect(sample.encoded == bytes)
        #expect(decode(bytes) == sample)
    }

    @Test("a trailing field is read only if the message has it, and must then be whole")
    func trailingField() {
        #expect(decode(bytes + [0, 0, 0, 5])?.later == 5)
        #expect(decode(bytes + [0, 0, 0]) == nil)
    }

    @Test("every truncation is refused")
    func truncation() {
        for count in bytes.indices { #expect(decode(Array(bytes[..<count])) == nil) }
    }

    @Test(
        "another version, an unknown bit, invalid text and an unknown case are refused",
        arguments: [(0, 2), (1, 7), (4, 0xFF), (5, 5)] as [(Int, UInt8)])
    func invalidByte(position: Int, value: UInt8) {
        var damaged = bytes
        damaged[position] = value
        #expect(decode(damaged) == nil)
    }

    @Test("a count is bounded by its limit and by the size of the input")
    func counts() {
        var long = sample
        long.sizes = [1, 2, 3]
        #expect(decode(long.encoded) == nil)
        #expect(Wire.decode([0xFF, 0xFF, 0xFF, 0xFF, 1], [UInt64].read) == nil)
    }

    @Test("a number is limited to its size when it is written, and to its bounds when it is read")
    func bounds() {
        var large = sample
        large.limit = 1_000
        #expect(large.encoded.last == 0xFF)
        #expect(decode(large.encoded)?.limit == 100)
    }

    @Test("a plain flag is 0 or 1, and a lenient one is any byte")
    func flags() {
        #expect(Wire.decode([2], Bool.read) == nil)
        #expect(Wire.decode([2]) { $0.lenientFlag() } == true)
    }

    @Test("a reader continues behind the message")
    func embedded() throws {
        let input = [0xAA] + FrontRequest(ticket: 5).encoded + [0xBB]
        var reader = ByteReader(offset: 1, end: input.count)
        let request = try FrontRequest(input.span.bytes, reader: &reader)
        #expect(request.ticket == 5 && reader.remaining == 1)
    }
}
