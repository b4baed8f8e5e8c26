/// A condition that needs an operator.
package struct AlertBody: ResponseBody {
    /// The consumer that an alert is about. Readers are named by their stream.
    package struct Subject: ResponseBody {
        package let kind: String
        package let name, stream: String?

        package init(kind: String, name: String?) {
            self.kind = kind
            (self.name, stream) = kind == "reader" ? (nil, name) : (name, nil)
        }
    }

    package let name, severity, summary, action: String
    package var tenant: String?
    package var since: UInt64?
    package var consumer: Subject?
    package var origin: Inline<NodeOrigin>?

    package init(name: String, severity: String, summary: String, action: String) {
        self.name = name
        self.severity = severity
        self.summary = summary
        self.action = action
    }
}

/// A line of a node's log.
package struct LogLineBody: ResponseBody {
    package let time: UInt64
    package let level, text: String
    package let origin: Inline<NodeOrigin>

    package init(time: UInt64, level: String, text: String, origin: Inline<NodeOrigin>) {
        self.time = time
        self.level = level
        self.text = text
        self.origin = origin
    }
}
