package import Statistics

/// The answer to a command about a backend.
package struct CommandedBackend: Codable, Sendable, Equatable {
    package var pool: String
    /// The backend as it is now; nil where it is gone.
    package var backend: BackendReport?
    /// Why the decision is not on the disk of the node that was asked, so that a restart may undo it; nil when it is.
    package var notKept: String?
    /// Whether what was decided ends with the backend's address; nil in answers of earlier releases.
    package var endsWithAddress: Bool?

    private enum CodingKeys: String, CodingKey {
        case pool, backend
        case notKept = "not_kept"
        case endsWithAddress = "ends_with_address"
    }
}

extension CommandOutcome {
    /// Why a decision that holds may not outlive the node; nil for all others.
    var reasonNotKept: String? { if case .notKept(let reason) = self { reason } else { nil } }
}
