/// The bytes that an idle connection uses in its worker's tables. A test guards these sizes.
package enum IdleSizes {
    package static var session: Int { MemoryLayout<Session>.stride }
    package static var sessionMachine: Int { MemoryLayout<InflightWindows>.stride }
}
