import Inbox

/// Counts the messages of a `HandOverCommand` that have not reached their groups. Owned by the home
/// worker of the ended session's range.
final class HandOverStep {
    private let completion: LeaderCommandMessage
    private var openCount: Int

    init(_ command: HandOverCommand) {
        completion = command.completion
        openCount = command.messages.count
    }

    /// Returns the command to propose after the last message.
    func finishOne() -> LeaderCommandMessage? {
        openCount -= 1
        return openCount == 0 ? completion : nil
    }
}
