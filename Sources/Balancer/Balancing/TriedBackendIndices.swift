/// The backends that a request has already tried, so that a retry goes elsewhere.
///
/// Stored inline, without allocation.
package struct TriedBackendIndices: Sendable, Equatable {
    /// The maximum number of tried backends recorded per request.
    ///
    /// A request can try one more than this, since its last attempt need not be recorded.
    package static let capacity = 4

    /// The indices in insertion order.
    ///
    /// Unused entries are `.max`.
    private var indices = SIMD4<UInt32>(repeating: .max)

    package private(set) var count = 0

    package init() {}

    package var isEmpty: Bool { count == 0 }

    /// Adds a ``BackendSelectionTable`` index.
    ///
    /// Returns false if the set is full, in which case the request should fail.
    @discardableResult
    package mutating func insertIfNotFull(_ index: Int) -> Bool {
        if contains(index) { return true }
        if count == Self.capacity { return false }
        indices[count] = UInt32(index)
        count += 1
        return true
    }

    /// Whether the backend at a ``BackendSelectionTable`` index was tried.
    package func contains(_ index: Int) -> Bool {
        let wanted = UInt32(index)
        return indices[0] == wanted || indices[1] == wanted || indices[2] == wanted || indices[3] == wanted
    }

    /// Returns a SIMD mask of the given backend indices that the request has already tried.
    func triedMask(for backendIndices: SIMD8<UInt32>) -> SIMDMask<SIMD8<Int32>> {
        (backendIndices .== indices[0]) .| (backendIndices .== indices[1]) .| (backendIndices .== indices[2])
            .| (backendIndices .== indices[3])
    }
}
