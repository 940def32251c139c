/// How long a stored response may be served; all times are monotonic nanoseconds.
package struct Freshness: Sendable, Equatable {
    static let second: UInt64 = 1_000_000_000

    let receivedAt: UInt64
    /// The age on arrival, in seconds.
    let initialAge: Int
    // The end of each period, or 0 if it was over on arrival.
    let freshUntil: UInt64
    let refreshableUntil: UInt64
    let fallbackUntil: UInt64

    /// The value of the `Age` header.
    package func age(at now: UInt64) -> Int {
        self.initialAge + Int((now - min(now, self.receivedAt)) / Self.second)
    }

    /// Whether the response could ever serve another request without a revalidation.
    package var isShareable: Bool { self.refreshableUntil > 0 }
}
