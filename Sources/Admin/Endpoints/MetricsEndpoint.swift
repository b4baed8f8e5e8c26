import Base
import Broker
import Foundation
import Policy

/// Serves the metrics of all loops in the Prometheus text format.
enum MetricsEndpoint {
    static let routes = [
        Route("GET", "/metrics", role: .viewer, scope: .cluster, metrics)
    ]

    static let contentType = "text/plain; version=0.0.4; charset=utf-8"

    static func metrics(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        var snapshot: [MetricsSnapshot] = []
        var silent = 0
        for (address, response) in await request.client.queryAll(.snapshot) {
            var reported: MetricsSnapshot?
            if case .snapshot(let fresh) = response { reported = fresh } else { silent += 1 }
            if let last = request.admin.snapshot(of: address.worker, reported: reported) {
                snapshot.append(last)
            }
        }
        var page = MetricsPage()
        page.add(request.admin, silent: silent)
        page.add(snapshot)
        return .text(page.text, contentType: contentType)
    }
}

/// Builds the body of the metrics response.
struct MetricsPage {
    private(set) var text = ""

    private mutating func head(_ name: String, _ type: String, _ help: String) {
        let escaped = help.flatMap { character -> String in
            character == "\\" ? "\\\\" : character == "\n" ? "\\n" : String(character)
        }
        text += "# HELP apus_\(name) \(String(escaped))\n# TYPE apus_\(name) \(type)\n"
    }

    private mutating func line(
        _ name: String, _ labels: [(name: String, value: String)] = [], _ value: String
    ) {
        text += "apus_\(name)"
        if !labels.isEmpty {
            let shown = labels.map { "\($0.name)=\"\(Self.escaped($0.value))\"" }
            text += "{" + shown.joined(separator: ",") + "}"
        }
        text += " \(value)\n"
    }

    private static func escaped(_ value: String) -> String {
        var escaped = ""
        for character in value {
            switch character {
            case "\\": escaped += "\\\\"
            case "\"": escaped += "\\\""
            case "\n": escaped += "\\n"
            case _: escaped.append(character)
            }
        }
        return escaped
    }

    // MARK: Process metrics

    mutating func add(_ admin: AdminState, silent: Int) {
        head("build_info", "gauge", "Always 1. The version label gives the running version.")
        line("build_info", [("version", admin.version)], "1")
        head("start_time_seconds", "gauge", "Start time of the process in seconds since 1970.")
        line("start_time_seconds", [], Self.seconds(milliseconds: admin.startedAtMilliseconds))
        if let memory = ProcessStatistics.residentBytes {
            head("process_resident_memory_bytes", "gauge", "Resident memory of the process.")
            line("process_resident_memory_bytes", [], "\(memory)")
        }
        head(
            "loops_silent", "gauge",
            "Loops that did not respond to this scrape; their last values are used.")
        line("loops_silent", [], "\(silent)")
        head("http_requests_total", "counter", "HTTP API requests received.")
        line("http_requests_total", [], "\(admin.requestCount)")
        head("http_requests_open", "gauge", "HTTP API requests in progress.")
        line("http_requests_open", [], "\(admin.openCount)")
    }

    private static func seconds(milliseconds: UInt64) -> String {
        let rest = String(milliseconds % 1_000)
        return "\(milliseconds / 1_000)." + String(repeating: "0", count: 3 - rest.count) + rest
    }

    // MARK: Loop metrics

    mutating func add(_ snapshot: [MetricsSnapshot]) {
        for row in MetricTable.rows {
            switch row.kind {
            case .counter:
                head("\(row.name)_total", "counter", row.help)
                line("\(row.name)_total", [], "\(Self.sum(row.metric, snapshot))")
            case .gauge:
                head(row.name, "gauge", row.help)
                line(row.name, [], "\(Self.sum(row.metric, snapshot))")
            case .common:
                head(row.name, "gauge", row.help)
                line(row.name, [], "\(snapshot.map { $0[row.metric] }.max() ?? 0)")
            case .loopTime:
                head(row.name, "gauge", row.help)
                for reported in snapshot {
                    let value = Double(reported[row.metric]) / 1e9
                    line(row.name, [("loop", "\(reported.worker.rawValue)")], "\(value)")
                }
            case .memory: break
            }
        }
        addMemory(snapshot)
        addTenants(Self.merged(snapshot))
    }

    /// Writes memory usage as one metric with an `owner` label.
    private mutating func addMemory(_ snapshot: [MetricsSnapshot]) {
        head("memory_bytes", "gauge", "Memory used by all loops, by owner.")
        for row in MetricTable.memoryRows {
            line("memory_bytes", [("owner", row.name)], "\(Self.sum(row.metric, snapshot))")
        }
    }

    private static func sum(_ metric: MetricID, _ snapshot: [MetricsSnapshot]) -> UInt64 {
        snapshot.reduce(0) { $0 &+ $1[metric] }
    }

    /// Merges the tenant metrics of all loops by tenant name. Every loop reports the node-wide
    /// connection count, so the counts are not summed: the largest is taken as the latest.
    private static func merged(_ snapshot: [MetricsSnapshot]) -> [MetricsSnapshot.Tenant] {
        var tenants: [String: MetricsSnapshot.Tenant] = [:]
        for tenant in snapshot.flatMap(\.tenants) {
            var known = tenants[tenant.name] ?? MetricsSnapshot.Tenant(name: tenant.name)
            known.connections = max(known.connections, tenant.connections)
            known.events.merge(tenant.events, uniquingKeysWith: &+)
            known.drops.merge(tenant.drops, uniquingKeysWith: &+)
            tenants[tenant.name] = known
        }
        return tenants.values.sorted { $0.name < $1.name }
    }

    private mutating func addTenants(_ tenants: [MetricsSnapshot.Tenant]) {
        head(
            "tenant_connections", "gauge",
            "Connections by tenant. Tenants that are not listed are summed under an empty name.")
        for tenant in tenants {
            line("tenant_connections", [("tenant", tenant.name)], "\(tenant.connections)")
        }
        head("events_total", "counter", "Events by tenant and kind.")
        for tenant in tenants {
            for kind in EventKind.allCases {
                guard let count = tenant.events[kind.rawValue] else { continue }
                line(
                    "events_total", [("tenant", tenant.name), ("event", kind.name)], "\(count)")
            }
        }
        head("messages_dropped_total", "counter", "Dropped messages by tenant and reason.")
        for tenant in tenants {
            for reason in DropReason.allCases {
                guard let count = tenant.drops[reason.rawValue] else { continue }
                line(
                    "messages_dropped_total",
                    [("tenant", tenant.name), ("reason", reason.name)], "\(count)")
            }
        }
    }
}

/// Process statistics from the kernel.
enum ProcessStatistics {
    /// The resident set size, or nil if the system does not report it.
    static var residentBytes: Int? {
        guard let text = try? FileBytes.read("/proc/self/statm") else { return nil }
        let fields = String(decoding: text, as: UTF8.self).split(separator: " ")
        guard fields.count > 1, let pages = Int(fields[1]) else { return nil }
        return pages * sysconf(Int32(_SC_PAGESIZE))
    }
}
