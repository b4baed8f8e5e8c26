import Base
import Policy

/// Connects the `Tracer` to the worker. Without a trace, each hook costs one check for nil.
extension WorkerServices {
    /// Returns the tracer, and creates it if there is none.
    func startTracer() -> Tracer {
        if let tracer = output.tracer { return tracer }
        let tracer = Tracer(now: now, wallTime: wallTime) { [unowned self] in
            (0..<tenants.count).contains(Int($0.index)) ? tenants[$0].pointee.name : nil
        }
        setTracer(tracer)
        return tracer
    }

    /// Gives the tracer the time of this turn, and removes it after its last trace.
    @inline(never)
    func advanceTracer() {
        if output.tracer?.advance(now: now, wallTime: wallTime) == false { setTracer(nil) }
        tenants.watched = output.tracer?.watchedTenants ?? []
    }

    @inline(never)
    func traceInput(_ bytes: UnsafeMutableRawBufferPointer, _ session: SessionHandle) {
        output.tracer?.received(UnsafeRawBufferPointer(bytes), session)
    }

    private func setTracer(_ tracer: Tracer?) {
        output.tracer = tracer
        events.tracer = tracer
    }
}
