import Base
import Policy
import Testing

@Suite("Stored streams and groups")
struct StoredDefinitionTests {
    private func word(_ low: UInt8) -> [UInt8] { [0, 0, 0, 0, 0, 0, 0, low] }

    @Test(
        "a stream keeps its layout, and a record without filters is refused", arguments: [5, 255])
    func streamLayout(level: Int) throws {
        let fields: [[UInt8]] = [word(1), word(2), word(3), [4, UInt8(level), 1], word(6)]
        let head = Array(fields.joined())
        let value = head + "a/#\0b".utf8
        let key = StoredKey.stream("s", in: .standard)
        let stream = try #require(StoredStream(key: key, value: value))
        #expect(stream.number == 1)
        #expect(stream.ageMilliseconds == 2)
        #expect(stream.bytes == 3)
        #expect(stream.partitions == 4)
        #expect(stream.keyText == (level == 5 ? "topic[5]" : "topic"))
        #expect(stream.isDeleted)
        #expect(stream.createdAt.milliseconds == 6)
        #expect(stream.topics == ["a/#", "b"])
        #expect(stream.value == value)
        for count in 0...head.count {
            #expect(StoredStream(key: key, value: Array(head.prefix(count))) == nil)
        }
    }

    @Test("a group keeps its layout, and a record without a filter is refused")
    func groupLayout() throws {
        let fields: [[UInt8]] = [word(1), word(2), [0, 1, 0]]
        let head = Array(fields.joined())
        let value = head + "a/#".utf8
        let key = StoredKey.group("g", in: .standard)
        let group = try #require(StoredGroup(key: key, value: value))
        #expect(group.ageMilliseconds == 1)
        #expect(group.queueBytes == 2)
        #expect(group.keepsWithoutMembers)
        #expect(!group.isDeleted)
        #expect(group.filter == "a/#")
        #expect(group.value == value)
        for count in 0...head.count {
            #expect(StoredGroup(key: key, value: Array(head.prefix(count))) == nil)
        }
    }
}
