/// Decides when so much of a pool is down that its health checks are ignored and all of it is used.
///
/// Off by default: a client is better served by a 503 than by a backend that is known to fail. The rule is for pools whose checks
/// may fail everywhere at once for a reason that does not affect requests, and for pools whose load a few backends cannot carry
/// alone.
package struct PanicRule: Sendable, Equatable {
    /// The percentage of the pool that may be down before all of it is used, 0 to 100; nil for off.
    package var threshold: Int?

    package init(threshold: Int? = nil) {
        self.threshold = threshold
    }

    /// Whether the share of down backends exceeds the threshold.
    ///
    /// Always false if the threshold is nil or 100.
    ///
    /// Draining backends are excluded from the total. Unchecked ones do not count as down, since they have no result to
    /// ignore.
    package func applies(to states: [BackendState]) -> Bool {
        guard let threshold else { return false }
        let total = states.count { $0 != .draining }
        let down = states.count { $0 == .down || $0 == .ejected }
        return down * 100 > min(100, max(0, threshold)) * total
    }

    /// Whether each backend is usable: if it is up or, in panic mode, if it is not draining.
    package func usable(_ states: [BackendState]) -> [Bool] {
        let isPanic = applies(to: states)
        return states.map { $0 == .up || (isPanic && $0 != .draining) }
    }
}
