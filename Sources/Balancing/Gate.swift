import Synchronization

/// The data of one backend that a pick needs, in 16 bytes: its in-flight counter, its limit and its weight.
///
/// Pointing at the counter, and not at the object that owns it, keeps reference counting off the request path; the
/// ``PickTable`` holds the objects. Sendable because the pointer never changes and leads to an atomic.
struct Gate: @unchecked Sendable {
    let counter: UnsafeMutablePointer<Atomic<Int>>
    /// 1 / weight, or infinity without a weight.
    let reciprocalWeight: Float
    /// The most that may be in flight; 0 for a backend that takes no new work.
    let limit: Int32

    /// The gate of a backend.
    ///
    /// - Parameters:
    ///   - backend: The backend.
    ///   - weight: Its weight, or the part of it that it gets for now.
    init(_ backend: PickTable.Backend, weight: Float) {
        counter = backend.load.counter.address
        reciprocalWeight = 1 / weight
        limit = backend.isOpen ? Int32(clamping: backend.maxConnections ?? .max) : 0
    }

    var inFlight: Int { counter.pointee.load(ordering: .relaxed) }

    /// Whether the limit allows one more while this many are in flight.
    func admits(_ inFlight: Int) -> Bool {
        inFlight < Int(limit)
    }

    /// Counts one more in flight if a limit allows: the gate's own, or a stricter one.
    func tryAcquire(limit: Int32) -> Bool {
        if limit == .max {
            counter.pointee.wrappingAdd(1, ordering: .relaxed)
            return true
        }
        return counter.pointee.tryIncrement(max: Int(limit))
    }
}
