import Synchronization

/// The data of one backend that a pick needs, in 16 bytes: its in-flight counter, its limit and its weight.
///
/// Pointing at the counter, and not at the object that owns it, keeps reference counting off the request path; the
/// ``PickTable`` holds the objects. Sendable because the pointer never changes and leads to an atomic.
struct BackendSlot: @unchecked Sendable {
    let counter: UnsafeMutablePointer<Atomic<Int>>
    /// 1 / weight, or infinity without a weight.
    let reciprocalWeight: Float
    /// The in-flight limit, or 0 for a backend that accepts no new work.
    let limit: Int32

    /// Creates a backend's slot with the given effective weight.
    init(_ backend: PickTable.Backend, weight: Float) {
        counter = backend.load.counter.address
        reciprocalWeight = 1 / weight
        limit = backend.acceptsWork ? Int32(clamping: backend.maxConnections ?? .max) : 0
    }

    var inFlight: Int { counter.pointee.load(ordering: .relaxed) }

    /// Whether the backend's in-flight limit allows another request, given its current in-flight count.
    func hasCapacity(_ inFlight: Int) -> Bool {
        inFlight < Int(limit)
    }

    /// Increments the in-flight count if it is below `limit`, which may be stricter than the slot's own.
    func tryAcquire(limit: Int32) -> Bool {
        if limit == .max {
            counter.pointee.wrappingAdd(1, ordering: .relaxed)
            return true
        }
        return counter.pointee.tryIncrement(max: Int(limit))
    }
}
