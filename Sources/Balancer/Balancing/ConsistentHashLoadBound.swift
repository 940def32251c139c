import Synchronization

/// The bound on a backend's load in a hashing pool (Mirrokni, Thorup and Zadimoghaddam, "Consistent Hashing with
/// Bounded Loads", 2018).
package struct ConsistentHashLoadBound: Sendable {
    /// The number of requests by which a backend may always exceed its fair share of the cluster's load, whatever the
    /// configured load factor.
    ///
    /// Without it, a nearly idle pool would remap a hash key whenever two requests overlap.
    static let minAllowedExcessRequests: Float = 2

    private let maxLoadToFairShareRatio: Float
    private let divertedRequestCounter: PaddedCounter
    /// The hash of the last request key sent to each backend, used to detect hot keys.
    ///
    /// It is indexed by backend index modulo the array's size.
    private let lastKeyHashByBackend = (0..<64).map { _ in PaddedCounter(repeating: 0) }

    /// Creates a bound at `percent` of each backend's fair share of the load, keeping the count of diverted requests
    /// from `previous`.
    package init(percent: Int, previous: ConsistentHashLoadBound? = nil) {
        maxLoadToFairShareRatio = Float(percent) / 100
        divertedRequestCounter = previous?.divertedRequestCounter ?? PaddedCounter(repeating: 0)
    }

    /// The number of requests that the load bound has diverted from the backend that their key hashes to.
    package var divertedRequestCount: Int { divertedRequestCounter.address.pointee.load(ordering: .relaxed) }

    func countDivertedRequest() { divertedRequestCounter.address.pointee.wrappingAdd(1, ordering: .relaxed) }

    func decrementDivertedRequestCount() {
        divertedRequestCounter.address.pointee.wrappingSubtract(1, ordering: .relaxed)
    }

    /// Whether a backend with `inFlight` requests in flight may take another, given its `fairShare` of the pool's requests.
    func admitsRequest(inFlight: Float, fairShare: Float) -> Bool {
        inFlight < max(fairShare * maxLoadToFairShareRatio, fairShare + Self.minAllowedExcessRequests)
    }

    /// Whether a backend may take another request for a frequently repeated hash key, based only on this node's
    /// in-flight requests.
    func admitsHotKey(localInFlight: Float, localFairShare: Float) -> Bool {
        localInFlight < max(localFairShare * maxLoadToFairShareRatio, Self.minAllowedExcessRequests)
    }

    /// Records the hash key of a request to a backend, and returns whether the backend's previous request had the same
    /// key.
    func recordKeyAndDetectRepeat(_ hash: UInt64, backendIndex: Int) -> Bool {
        let key = Int(truncatingIfNeeded: hash)
        return lastKeyHashByBackend[backendIndex % lastKeyHashByBackend.count].address.pointee.exchange(
            key,
            ordering: .relaxed
        ) == key
    }
}
