import Synchronization

/// A backend's in-flight counter, limit and weight, packed into 16 bytes for backend selection.
///
/// Pointing at the counter, and not at the object that owns it, keeps reference counting off the request path; the
/// ``BackendSelectionTable`` holds the objects. Sendable because the pointer never changes and points to an atomic.
struct WeightedLoad: @unchecked Sendable {
    let inFlightCounter: UnsafeMutablePointer<Atomic<Int>>
    /// 1 / weight, or infinity without a weight.
    let reciprocalWeight: Float
    /// The in-flight limit, or 0 for a backend that accepts no new work.
    let maxInFlight: Int32

    /// Packs a backend's in-flight counter, connection limit and effective weight for backend selection.
    init(_ backend: BackendSelectionTable.Backend, weight: Float) {
        inFlightCounter = backend.load.requestCounters.address
        reciprocalWeight = 1 / weight
        maxInFlight = backend.acceptsWork ? Int32(clamping: backend.maxConnections ?? .max) : 0
    }

    var inFlight: Int { inFlightCounter.pointee.load(ordering: .relaxed) }

    /// Whether the backend's in-flight limit allows another request, given its current in-flight count.
    func hasCapacity(inFlight: Int) -> Bool {
        inFlight < Int(maxInFlight)
    }

    /// Increments the in-flight count if it is below `maxInFlight`, which may be lower than the backend's configured
    /// limit.
    func tryAcquire(maxInFlight: Int32) -> Bool {
        if maxInFlight == .max {
            inFlightCounter.pointee.wrappingAdd(1, ordering: .relaxed)
            return true
        }
        return inFlightCounter.pointee.tryIncrement(max: Int(maxInFlight))
    }
}
