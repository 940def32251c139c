/// The backends that a request has already tried, so that a retry goes elsewhere.
///
/// Stored inline, without allocation.
package struct TriedIndices: Sendable, Equatable {
    /// The maximum number of entries, so a request can try at most one more backend than this.
    package static let capacity = 4

    /// The indices in insertion order.
    ///
    /// Unused entries are `.max`.
    private var indices = SIMD4<UInt32>(repeating: .max)

    package private(set) var count = 0

    package init() {}

    package var isEmpty: Bool { count == 0 }

    /// Adds a ``PickTable`` index.
    ///
    /// Returns false if the set is full, in which case the request should fail.
    @discardableResult
    package mutating func insert(_ index: Int) -> Bool {
        if contains(index) { return true }
        if count == Self.capacity { return false }
        indices[count] = UInt32(index)
        count += 1
        return true
    }

    /// Whether the backend at a ``PickTable`` index was tried.
    package func contains(_ index: Int) -> Bool {
        let wanted = UInt32(index)
        return indices[0] == wanted || indices[1] == wanted || indices[2] == wanted || indices[3] == wanted
    }

    /// Returns a SIMD mask of the given backend indices that the request has already tried.
    func mask(_ others: SIMD8<UInt32>) -> SIMDMask<SIMD8<Int32>> {
        (others .== indices[0]) .| (others .== indices[1]) .| (others .== indices[2]) .| (others .== indices[3])
    }
}
