/// What a reload has applied.
package struct ReloadBody: ResponseBody {
    package let reloaded: [String]
    package let warnings: [String]?

    package init(reloaded: [String], warnings: [String]?) {
        self.reloaded = reloaded
        self.warnings = warnings
    }
}

/// The log levels that are in force.
package struct LogLevelsBody: ResponseBody {
    package let level, events: String

    package init(level: String, events: String) {
        self.level = level
        self.events = events
    }
}

/// The log levels to change.
package struct LogLevelChangeBody: Decodable {
    package let level, events: String?
}
