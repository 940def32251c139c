/// A backend's current state, as shown in `/v1/pools` and the dashboard.
package enum BackendState: String, Sendable, Equatable, CaseIterable {
    /// The backend accepts new work.
    case up
    /// The health check fails, or the host name does not resolve.
    case down
    /// The backend gets no traffic until its first health check completes.
    case unchecked
    /// The backend is temporarily out of service because requests to it failed.
    case ejected
    /// An operator drains the backend, or it drains itself.
    case draining

    /// The state's name in the admin API, which shows an ejected backend as down.
    package var reportedName: String {
        self == .ejected ? Self.down.rawValue : rawValue
    }
}

/// The inputs that determine a backend's state.
package struct BackendHealthInputs: Sendable, Equatable {
    /// The active health check state, or nil if no check is configured.
    package var healthCheckState: HealthCheckHistory.State?
    /// Whether passive health checking has ejected the backend.
    package var isEjected: Bool
    package var isDraining: Bool
    /// Whether the backend's host name has no address.
    package var isUnresolved: Bool

    package init(
        healthCheckState: HealthCheckHistory.State? = nil,
        isEjected: Bool = false,
        isDraining: Bool = false,
        isUnresolved: Bool = false
    ) {
        self.healthCheckState = healthCheckState
        self.isEjected = isEjected
        self.isDraining = isDraining
        self.isUnresolved = isUnresolved
    }

    /// Whether the backend can accept new work.
    package var isUsable: Bool { state == .up }

    /// The state to report.
    ///
    /// Draining takes precedence over check results, and those over ejection.
    package var state: BackendState {
        if isDraining { return .draining }
        if isUnresolved { return .down }
        switch healthCheckState {
        case .down: return .down
        case .unchecked: return .unchecked
        case .up, nil: return isEjected ? .ejected : .up
        }
    }
}
