import CommandLines

/// `--accept-loss`, for the commands that replace definitions.
struct LossOption: ParsableArguments {
    @Flag(help: "Make the change even if it discards stored messages.") var acceptLoss = false

    func add(to path: APIPath) -> APIPath { path.with(["acceptLoss": acceptLoss ? "true" : nil]) }
}
