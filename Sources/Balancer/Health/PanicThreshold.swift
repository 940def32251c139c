/// The panic threshold: when too many of a pool's backends are down, health checks are ignored and all backends get
/// traffic.
///
/// Off by default, since a 503 serves a client better than a backend that is known to fail. It suits pools whose checks
/// may all fail for a reason that does not affect requests, or whose load a few backends cannot carry.
package struct PanicThreshold: Sendable, Equatable {
    /// The percentage of down backends (0 to 100) above which all backends get traffic, or nil to disable panic mode.
    package var maxDownPercent: Int?

    package init(maxDownPercent: Int? = nil) {
        self.maxDownPercent = maxDownPercent
    }

    /// Whether the share of down backends exceeds the threshold.
    ///
    /// Always false if the threshold is nil or 100.
    ///
    /// Draining backends are excluded from the total. Unchecked ones do not count as down, since they have no result to
    /// ignore.
    package func isPanicMode(for states: [BackendState]) -> Bool {
        guard let maxDownPercent else { return false }
        let total = states.count { $0 != .draining }
        let down = states.count { $0 == .down || $0 == .ejected }
        return down * 100 > min(100, max(0, maxDownPercent)) * total
    }

    /// Whether each backend is usable: if it is up or, in panic mode, if it is not draining.
    package func usabilityOfBackends(in states: [BackendState]) -> [Bool] {
        let isPanic = isPanicMode(for: states)
        return states.map { $0 == .up || (isPanic && $0 != .draining) }
    }
}
