import Base

/// What a pod of Apus needs from the server before its node starts.
extension APIServer {
    private struct KeySecret: Codable {
        var metadata: Version
        var data: [String: String]?

        private enum CodingKeys: String, CodingKey { case metadata, data }
    }

    private struct Version: Codable {
        var resourceVersion: String

        private enum CodingKeys: String, CodingKey { case resourceVersion }
    }

    /// The cluster's key file from a Secret that exists; the first pod to find it without one puts `newKey` there.
    package func clusterKeys(inSecret name: String, of namespace: String, newKey: String) async throws(APIFailure)
        -> [UInt8]
    {
        let (path, entry) = ("\(Secret.path(in: namespace))/\(name)", "cluster.key")
        for _ in 0..<3 {
            var secret: KeySecret = try await get(path)
            if let keys = secret.data?[entry].flatMap({ Base64.decode(Array($0.utf8)) }), !keys.isEmpty { return keys }
            secret.data = [entry: Base64.text(of: Array("\(newKey)\n".utf8))]
            do throws(APIFailure) {
                // With the version that was read, so that one of several pods wins.
                try await write("PATCH", path, secret)
            } catch {
                if error.status != 409 { throw error }
            }
        }
        throw APIFailure("does not keep the key in the Secret \(name)")
    }

    /// The zone of a Node of Kubernetes; nil where it has none.
    package func zone(ofNode name: String) async throws(APIFailure) -> String? {
        struct Labelled: Decodable {
            var labels: [String: String]?

            private enum CodingKeys: String, CodingKey { case labels }
        }
        struct Node: Decodable {
            var metadata: Labelled

            private enum CodingKeys: String, CodingKey { case metadata }
        }
        return try await get("/api/v1/nodes/\(name)", as: Node.self).metadata.labels?["topology.kubernetes.io/zone"]
    }
}
