/// What a backend is at this moment, as `/v1/pools` and the dashboard show it.
package enum BackendState: String, Sendable, Equatable, CaseIterable {
    /// It may take new work.
    case up
    /// Its health check fails, or its host name has no address.
    case down
    /// The first result of its health check has not come yet: it takes no work.
    case unchecked
    /// Requests to it have failed, so it gets no work for a time.
    case ejected
    /// An operator lets it finish its work and gives it none.
    case draining

    /// The state's name in the admin API, which shows an ejected backend as down.
    package var reportedName: String {
        self == .ejected ? Self.down.rawValue : rawValue
    }
}

/// All that decides whether a backend may take new work.
package struct BackendCondition: Sendable, Equatable {
    /// What its health check says; nil when none is configured.
    package var check: CheckHistory.State?
    /// Whether passive health has ejected it.
    package var isEjected: Bool
    package var isDraining: Bool
    /// Whether it has a host name without an address.
    package var isLost: Bool

    /// A backend's condition.
    ///
    /// - Parameters:
    ///   - check: What its health check says; nil when none is configured.
    ///   - isEjected: Whether passive health has ejected it.
    ///   - isDraining: Whether an operator drains it.
    ///   - isLost: Whether it has a host name without an address.
    package init(
        check: CheckHistory.State? = nil,
        isEjected: Bool = false,
        isDraining: Bool = false,
        isLost: Bool = false
    ) {
        self.check = check
        self.isEjected = isEjected
        self.isDraining = isDraining
        self.isLost = isLost
    }

    /// Whether it may take new work: it has no health check or is up, is not ejected, not draining, and has an address.
    package var isUsable: Bool { state == .up }

    /// The state to show: an operator's decision comes before the results of checks, and these before ejections.
    package var state: BackendState {
        if isDraining { return .draining }
        if isLost { return .down }
        switch check {
        case .down: return .down
        case .unchecked: return .unchecked
        case .up, nil: return isEjected ? .ejected : .up
        }
    }
}
