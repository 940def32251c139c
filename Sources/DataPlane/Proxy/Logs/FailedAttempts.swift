import Backends

extension String {
    /// Appends a failed attempt to a list such as `b1: connection refused, b2: status 503`.
    mutating func appendFailedAttempt(_ failure: BackendFailure, backendName: String) {
        self += "\(self.isEmpty ? "" : ", ")\(backendName): \(failure.message)"
    }
}
