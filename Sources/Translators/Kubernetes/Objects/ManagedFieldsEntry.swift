/// The API server's record of the fields that one client wrote, reduced to labels and annotations.
struct ManagedFieldsEntry: Decodable, Equatable, Sendable {
    /// The name of the Kubernetes field manager, which the API server takes from the client's `User-Agent`.
    var manager: String?
    private var fieldsV1: Fields?

    private enum CodingKeys: String, CodingKey { case manager, fieldsV1 }

    private struct Fields: Decodable, Equatable {
        var metadata: [String: [String: PresenceOnlyField]]?

        private enum CodingKeys: String, CodingKey { case metadata = "f:metadata" }
    }

    /// The label or annotation keys that this Kubernetes field manager wrote.
    func keys(inMetadataField field: String) -> [String] {
        (fieldsV1?.metadata?["f:\(field)"] ?? [:]).keys.filter { $0.hasPrefix("f:") }.map { String($0.dropFirst(2)) }
    }
}
