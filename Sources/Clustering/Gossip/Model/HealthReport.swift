/// One member's active health check result for a backend.
package struct HealthReport: Sendable, Equatable {
    package var key: BackendKey
    /// Whether the backend is healthy according to the reporting member's health check thresholds.
    package var isUp: Bool
    /// The number of consecutive check results that agree with ``isUp``.
    package var consecutiveResults: UInt16
    /// Milliseconds since the member last checked the backend.
    ///
    /// The receiver adds the time since arrival.
    package var ageMilliseconds: UInt32
    /// Milliseconds since the member saw the backend come up.
    ///
    /// The receiver adds the time since arrival.
    ///
    /// Nil if the backend is down or no member saw it come up. All nodes derive the slow start ramp from this value.
    package var upForMilliseconds: UInt32?
    /// Milliseconds since the backend began to drain itself, or nil if it does not.
    ///
    /// Such a backend is reported as up.
    package var drainingForMilliseconds: UInt32?

    package init(
        key: BackendKey,
        isUp: Bool,
        consecutiveResults: UInt16,
        ageMilliseconds: UInt32,
        upForMilliseconds: UInt32? = nil,
        drainingForMilliseconds: UInt32? = nil
    ) {
        self.key = key
        self.isUp = isUp
        self.consecutiveResults = consecutiveResults
        self.ageMilliseconds = ageMilliseconds
        self.upForMilliseconds = upForMilliseconds
        self.drainingForMilliseconds = drainingForMilliseconds
    }
}
