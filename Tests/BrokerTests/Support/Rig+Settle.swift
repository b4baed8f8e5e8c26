import Simulation

extension Rig {
    /// Runs until `condition` holds, while the clients read their input. Returns false if it does
    /// not hold within `limit` turns.
    func settle(
        _ clients: [RigClient], _ limit: Int = 4_000, until condition: () -> Bool
    ) -> Bool {
        run(limit) {
            for client in clients { client.receive() }
            return condition()
        }
    }
}
