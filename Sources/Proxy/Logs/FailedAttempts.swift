import Backends

extension String {
    /// Appends a failed attempt to a list such as `b1: connection refused, b2: status 503`.
    mutating func addAttempt(_ failure: BackendFailure, of backend: String) {
        self += "\(self.isEmpty ? "" : ", ")\(backend): \(failure.message)"
    }
}
