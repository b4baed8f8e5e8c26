/// A reference to the `UpperLayers` that causes no reference counting, like `UnownedPort`.
struct UnownedUpperLayers {
    private let object: UnsafeMutableRawPointer
    private let type: any UpperLayers.Type

    init<Layers: UpperLayers>(_ layers: Layers) {
        object = Unmanaged.passUnretained(layers).toOpaque()
        type = Layers.self
    }

    @inline(__always)
    func use<Result>(_ body: (any UpperLayers) -> Result) -> Result { type.use(object, body) }
}

extension UpperLayers {
    @inline(__always)
    fileprivate static func use<Result>(
        _ object: UnsafeMutableRawPointer, _ body: (any UpperLayers) -> Result
    ) -> Result {
        Unmanaged<Self>.fromOpaque(object)._withUnsafeGuaranteedRef { body($0) }
    }
}
