extension AccessVerdict {
    /// The reason of a check that has failed because too many others were waiting.
    package static let overloadReason = "too many authorization checks are pending"

    /// How long a loop waits for the verdict of an HTTP callback.
    package static let callbackWaitMax = Duration.seconds(35)
}
