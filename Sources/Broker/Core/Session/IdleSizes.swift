/// Bytes that an idle connection costs in the tables of its worker: a test holds them.
package enum IdleSizes {
    package static var session: Int { MemoryLayout<Session>.stride }
    package static var sessionMachine: Int { MemoryLayout<InflightWindows>.stride }
}
