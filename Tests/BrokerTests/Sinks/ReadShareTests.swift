import SinkRuntime
import Testing

@Suite("How far the partitions of sinks read ahead")
struct ReadShareTests {
    private func kafka(memoryMiB: Int, partitions: Int) -> (batch: Int, window: Int) {
        let share = ReadShare(memoryLimit: memoryMiB << 20, partitions: partitions)
        let batch = share.copiedBatchBytes(limit: 8 << 20)
        return (batch, share.window(batchBytes: batch))
    }

    @Test(
        "a Kafka sink's batch and window shrink with the node's memory",
        arguments: [
            (256, 1, 2, 8), (256, 6, 2, 4), (512, 2, 4, 16), (16_384, 6, 8, 32), (0, 6, 8, 32),
        ])
    func kafkaSizes(memoryMiB: Int, partitions: Int, batchMiB: Int, windowMiB: Int) {
        let sizes = kafka(memoryMiB: memoryMiB, partitions: partitions)
        #expect(sizes == (batchMiB << 20, windowMiB << 20))
    }

    @Test(
        "a window has at least two batches of small messages, and grows only with the memory",
        arguments: [
            (256, 30_000, 8_192, 16_384), (16_384, 30_000, 30_000, 65_536),
            (1_024, 10_000, 10_000, 40_000), (16_384, 1_000, 1_000, 8_192),
        ])
    func messageCounts(memoryMiB: Int, limit: Int, batch: Int, window: Int) {
        let share = ReadShare(memoryLimit: memoryMiB << 20, partitions: 1)
        let bytes = share.copiedBatchBytes(limit: 8 << 20)
        #expect(share.messages(limit: limit, batchBytes: bytes) == (batch, window))
    }

    @Test("the small messages that eight partitions read ahead take an eighth of 256 MiB")
    func smallMessages() {
        let share = ReadShare(memoryLimit: 256 << 20, partitions: 8)
        let bytes = share.copiedBatchBytes(limit: 8 << 20)
        let window = share.messages(limit: 30_000, batchBytes: bytes).window
        #expect(8 * window * 512 <= (256 << 20) / 8)
    }

    @Test("six Kafka sinks that start one after another take less than a seventh of 256 MiB")
    func successiveStarts() {
        let granted = (1...6).map { kafka(memoryMiB: 256, partitions: $0).window }
        #expect(granted.reduce(0, +) < (256 << 20) / 7)
    }

    @Test("on a small node, a sink reads four batches of 1 MiB ahead, and two larger ones")
    func otherSinks() {
        let share = ReadShare(memoryLimit: 256 << 20, partitions: 20)
        #expect([1, 4].map { share.window(batchBytes: $0 << 20) >> 20 } == [4, 8])
    }
}
