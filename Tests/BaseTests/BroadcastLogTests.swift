import Base
import Glibc
import Testing

@Suite("The broadcast log")
struct BroadcastLogTests {
    private static func append(_ bytes: [UInt8], by member: BroadcastLog.Member) -> Bool {
        bytes.withUnsafeBytes { member.append($0) }
    }

    private static func read(_ member: BroadcastLog.Member) -> [[UInt8]] {
        var messages: [[UInt8]] = []
        while let message = member.next() { messages.append(Array(message)) }
        return messages
    }

    @Test("every member reads every message once, also its own")
    func order() {
        let log = BroadcastLog(members: 3)
        let messages: [[UInt8]] = [[1], [], Array(repeating: 2, count: 5_000), [3]]
        #expect(!log.member(2).hasUnread)
        for (index, message) in messages.enumerated() {
            let member = log.member(index % 2)
            #expect(!Self.append(message, by: member) && log.member(2).hasUnread)
        }
        for index in 0..<2 {
            #expect(Self.read(log.member(index)) == messages)
            #expect(!log.member(index).hasUnread)
        }
    }

    @Test("a member appends in order whether or not its previous entry has been freed")
    func appendAfterReading() {
        let log = BroadcastLog(members: 2)
        let (first, second) = (log.member(0), log.member(1))
        for round in UInt8(0)..<3 {
            for (index, member) in [first, first, second, first, second].enumerated() {
                _ = Self.append([round, UInt8(index)], by: member)
            }
            let expected = (UInt8(0)..<5).map { [round, $0] }
            #expect(Self.read(first) == expected && Self.read(second) == expected)
        }
    }

    @Test("a message beyond the limit of unread bytes asks for a wake-up")
    func limit() {
        let member = BroadcastLog(members: 1).member(0)
        let large = [UInt8](repeating: 0, count: BroadcastLog.unreadBytesMax)
        #expect([[1], large, [1]].map { Self.append($0, by: member) } == [false, true, false])
    }

    @Test("threads that append at the same time read the same order")
    func threads() {
        let (members, each) = (4, 5_000)
        let log = BroadcastLog(members: members)
        let results = Guarded<[[[UInt8]]]>([])
        for index in 0..<members {
            let isStarted = DetachedThread.start(name: "member") {
                let member = log.member(index)
                var seen: [[UInt8]] = []
                for number in 0..<each {
                    _ = Self.append([UInt8(index), UInt8(number % 256)], by: member)
                    if number % 7 == index { seen += Self.read(member) }
                }
                while seen.count < members * each {
                    sched_yield()
                    seen += Self.read(member)
                }
                results.withLock { $0.append(seen) }
            }
            #expect(isStarted)
        }
        while results.withLock({ $0.count }) < members { sched_yield() }
        let orders = results.withLock { $0 }
        #expect(Set(orders).count == 1)
        for index in 0..<members {
            let numbers = orders[0].filter { $0[0] == UInt8(index) }.map { Int($0[1]) }
            #expect(numbers == (0..<each).map { $0 % 256 })
        }
    }
}
