import Base
import NodeSetup
import Policy

/// A mosquitto.conf and the files of its `include_dir`, sorted by what their options apply to.
struct MosquittoConfiguration {
    /// Bounds the memory for a configuration with all files that it includes.
    private static let optionsMax = 100_000

    let broker = MosquittoSection()
    /// The listener options that precede the first `listener` line of their file.
    let defaultListener = MosquittoSection()
    private(set) var listeners: [MosquittoSection] = []
    private(set) var bridges: [MosquittoSection] = []
    private(set) var hasAccessPerListener = false
    /// Each begins with `plugin_load NAME PATH`, and has the options that follow.
    private(set) var loadedPlugins: [MosquittoSection] = []
    private var count = 0

    init(_ files: MosquittoFiles) throws {
        try read(files.configuration, including: files)
        if listeners.isEmpty || (defaultListener["port"] ?? defaultListener["bind_address"]) != nil
        {
            listeners.insert(defaultListener, at: 0)
        }
        let used = try listeners.flatMap { try plugins(of: $0) }
        for plugin in loadedPlugins where !used.contains(where: { $0 === plugin }) {
            throw plugin.options[0].line.error(
                "no listener uses the plugin", "add plugin_use to its listeners, or remove it")
        }
    }

    /// The plugins that a listener names with `plugin_use`.
    func plugins(of listener: MosquittoSection) throws(PolicyFileError) -> [MosquittoSection] {
        try listener.all("plugin_use").map { use throws(PolicyFileError) in
            let found = loadedPlugins.filter { Array($0.options[0].words.prefix(1)) == use.words }
            guard found.count == 1 else { throw use.invalid("name exactly one plugin_load line") }
            return found[0]
        }
    }

    /// Only the main file can include others.
    private mutating func read(_ path: String, including files: MosquittoFiles?) throws {
        var listener = defaultListener
        var bridge: MosquittoSection?
        var plugin: MosquittoSection?
        let bytes = try FileBytes.read(path)
        try ForeignFile.refuse(bytes, path: path, except: .mosquittoConfiguration)
        for line in try TextFile.entries(bytes, path: path) {
            let option = try MosquittoOption(line)
            count += 1
            guard count <= Self.optionsMax else {
                throw line.error("exceeds the limit of \(Self.optionsMax) options", "remove some")
            }
            if ["plugin", "global_plugin"].contains(option.name) { plugin = nil }
            switch option.name {
            case "plugin_load":
                loadedPlugins.append(MosquittoSection())
                plugin = loadedPlugins.last
                plugin?.add(option)
            case let name where name.hasPrefix("plugin_opt_") && plugin != nil: plugin?.add(option)
            case "include_dir":
                for path in try files?.list(option) ?? [] where path.hasSuffix(".conf") {
                    try read(path, including: nil)
                }
            case "per_listener_settings": try setAccessPerListener(option)
            case "port", "bind_address": defaultListener.add(option)
            case "listener":
                listener = MosquittoSection()
                listeners.append(listener)
                listener.add(option)
            case "connection":
                bridges.append(MosquittoSection())
                bridge = bridges.last
                bridge?.add(option)
            default: try add(option, listener: listener, bridge: bridge)
            }
        }
    }

    private mutating func setAccessPerListener(_ option: MosquittoOption) throws {
        let flag = try option.flag()
        let earlier = ([broker, defaultListener] + listeners).flatMap(\.options)
        if flag != hasAccessPerListener, let first = earlier.first(where: { $0.scope == .access }) {
            throw option.line.error("comes after \(first.name)", "move it to the top")
        }
        hasAccessPerListener = flag
    }

    private func add(
        _ option: MosquittoOption, listener: MosquittoSection, bridge: MosquittoSection?
    ) throws {
        switch option.scope {
        case .broker: broker.add(option)
        case .listener: listener.add(option)
        case .access: (hasAccessPerListener ? listener : broker).add(option)
        case .process: break
        case .bridge:
            guard let bridge else {
                throw option.line.error("belongs to no bridge", "put it after: connection NAME")
            }
            bridge.add(option)
        }
    }
}
