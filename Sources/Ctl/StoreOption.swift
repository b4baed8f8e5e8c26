import NodeAPI

/// Validates `--store` before its value becomes part of a URL.
enum StoreOption {
    static func check(_ name: String?) throws(CtlError) {
        guard let name, RangeNotation.store(named: name) == nil else { return }
        throw CtlError(.usage, "--store: '\(name)' is not inbox, retain, dist or system")
    }
}
