/// The addresses of the nodes that are to get clients, each with the number that it lacks.
package struct RedirectTargets {
    private(set) var addresses: [String] = []
    private(set) var rooms: [Int] = []

    package init(addresses: [String] = [], rooms: [Int] = []) {
        self.addresses = addresses
        self.rooms = rooms
    }

    package mutating func add(_ address: String, room: Int) {
        guard !address.isEmpty, room > 0 else { return }
        addresses.append(address)
        rooms.append(room)
    }

    /// The Server Reference for a client, or nil if there is no address. Over any run of
    /// consecutive turns, each node is the first choice in proportion to its room.
    package func reference(turn: UInt64) -> String? {
        // Multiples of the golden ratio cover an interval evenly.
        let fraction = turn &* 0x9E37_79B9_7F4A_7C15
        var position = Int(fraction.multipliedFullWidth(by: UInt64(rooms.reduce(0, +))).high)
        for (index, room) in rooms.enumerated() {
            if position < room { return PeerDirectory.reference(addresses, client: index) }
            position -= room
        }
        return nil
    }
}
