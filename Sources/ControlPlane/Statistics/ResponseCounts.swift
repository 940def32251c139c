/// A backend's final responses by status class, and the time that they took.
package struct ResponseCounts: Sendable, Equatable {
    private static let classNames: [String] = ["2xx", "3xx", "4xx", "5xx"]

    /// The counts in the order of ``classNames``.
    private var counts: SIMD4<Int> = .zero
    private var microseconds: UInt64 = 0

    package init() {}

    /// Counts a response; a status above 599 counts as a server error (RFC 9110, section 15).
    package mutating func record(status: Int, nanoseconds: UInt64) {
        guard status >= 200 else { return }
        counts[min(status / 100, 5) - 2] &+= 1
        microseconds &+= nanoseconds / 1_000
    }

    package mutating func add(_ other: Self) {
        counts &+= other.counts
        microseconds &+= other.microseconds
    }

    package var total: Int { counts.wrappedSum() }

    /// The sum of the response times.
    package var seconds: Double { Double(microseconds) / 1_000_000 }

    /// The counts of the classes that have occurred.
    package var byClass: [String: Int] {
        var result: [String: Int] = [:]
        for index in counts.indices where counts[index] > 0 { result[Self.classNames[index]] = counts[index] }
        return result
    }
}
