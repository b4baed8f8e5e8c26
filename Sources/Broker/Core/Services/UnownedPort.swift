/// A reference to a `WorkerPort` that causes no reference counting. The port must outlive it.
///
/// An `unowned(unsafe)` existential would be retained and released around every call.
struct UnownedPort {
    private let object: UnsafeMutableRawPointer
    private let type: any WorkerPort.Type

    init<Port: WorkerPort>(_ port: Port) {
        object = Unmanaged.passUnretained(port).toOpaque()
        type = Port.self
    }

    @inline(__always)
    func use<Result>(_ body: (any WorkerPort) -> Result) -> Result { type.use(object, body) }
}

extension WorkerPort {
    @inline(__always)
    fileprivate static func use<Result>(
        _ object: UnsafeMutableRawPointer, _ body: (any WorkerPort) -> Result
    ) -> Result {
        Unmanaged<Self>.fromOpaque(object)._withUnsafeGuaranteedRef { body($0) }
    }
}
