import Base

/// The reference from a feature to the worker that owns it. The worker sets it once, at the end of
/// its initializer.
@propertyWrapper
struct OwningWorker {
    private var owner: Unmanaged<Worker>?

    var wrappedValue: Worker {
        get {
            guard let owner else { invariantFailed("a feature is used before it has its worker") }
            return owner.takeUnretainedValue()
        }
        set { owner = .passUnretained(newValue) }
    }
}
