/// A failed admin API request.
package enum AdminClientError: Error, Equatable, CustomStringConvertible {
    /// The connection failed or the response timed out, so the node may be down.
    ///
    /// `reason` is the system's error message.
    case unreachable(address: String, reason: String)
    /// The response did not come from an Apus admin API.
    case invalidResponse(address: String, reason: String)
    /// The node responded with an error status.
    case rejected(status: Int, message: String)

    /// A one-line error message.
    package var description: String {
        switch self {
        case .unreachable(let address, let reason) where address.hasPrefix("unix:") && reason == "Permission denied":
            "cannot reach a node at \(address): \(reason); use sudo, or select another node with --admin"
        case .unreachable(let address, let reason): "cannot reach a node at \(address): \(reason)"
        case .invalidResponse(let address, let reason): "invalid response from \(address): \(reason)"
        case .rejected(let status, let message): "the node returned \(status): \(message)"
        }
    }
}
