/// A session of this worker: its address and its index in the `LocalSessionTable`.
///
/// Only the table creates handles. A handle is valid until the session is removed, so it is passed
/// between calls and never kept beyond a turn. Store a `SessionRef` instead.
struct SessionHandle: Equatable {
    private let address: UnsafeMutablePointer<Session>
    let index: Int32

    @inline(__always)
    init(_ address: UnsafeMutablePointer<Session>, at index: Int32) {
        self.address = address
        self.index = index
    }

    var pointee: Session {
        @_transparent unsafeAddress { UnsafePointer(address) }
        @_transparent nonmutating unsafeMutableAddress { address }
    }

    @inline(__always)
    var ref: SessionRef { SessionRef(index: index, generation: pointee.generation) }

    /// `ref` as one number, for timers and for messages to other workers.
    @inline(__always)
    var token: UInt64 { ref.token }
}
