import Base
import KV
import RangeSimulation
import TestKit
import Testing

@Suite("The format of the entry log")
struct LogFormatTests {
    private static func hex(_ bytes: ArraySlice<UInt8>) -> String {
        bytes.map { byte in (byte < 16 ? "0" : "") + String(byte, radix: 16) }.joined()
    }

    @Test("a segment matches its golden bytes")
    func golden() throws {
        let disk = SimulatedDisk(seed: 1)
        let (log, _) = try EntryLog.open(disk, as: EntryLogTests.identity)
        let begin = try disk.read(1).count
        let batch = LogBatch()
        let range = EntryLogTests.range
        batch.setVote(StoredVote(replica: 1, term: 2, vote: 3, commit: 4), of: range)
        batch.beginEntries(of: range, at: 1)
        batch.appendEntry(term: 2, kind: 5, [UInt8]([0xAB, 0xCD]).span.bytes)
        batch.compact(range, through: LogPosition(index: 1, term: 2))
        batch.reset(range, to: LogPosition(index: 9, term: 2))
        batch.remove(range, replica: 1)
        try log.append([batch])
        let bytes = try disk.read(1)
        let id = "020000000000000007"
        func u64(_ value: UInt8) -> String { "00000000000000" + Self.hex([value]) }
        let head =
            "417075734c6f6731" + "00000001" + u64(1) + u64(1) + u64(2) + u64(3) + u64(0)
            + "5231a823"
        let summary =
            "41704772" + "2e4b742c" + "00000016" + u64(0) + "ad9c8dca" + "0000000c" + "0601"
            + "00000000" + "00000000" + "00000000" + "ff"
        #expect(Self.hex(bytes[..<begin]) == head + summary)
        let records = [
            "7e49e9e8" + "00000029" + "0201" + id + u64(1) + u64(2) + u64(3) + u64(4),
            "d381492d" + "0000002c" + "0101" + id + u64(1) + "00000001" + u64(2) + u64(2) + "05"
                + "00000002" + "abcd",
            "a7078bc6" + "00000019" + "0301" + id + u64(1) + u64(2),
            "8021f2c0" + "00000019" + "0401" + id + u64(9) + u64(2),
            "acb1e72d" + "00000021" + "0501" + id + u64(1) + u64(0) + u64(0),
        ]
        #expect(
            Self.hex(bytes[begin...]) == "41704772" + "908b8d41" + "000000da" + u64(0x63)
                + records.joined() + "ff")
    }
}
