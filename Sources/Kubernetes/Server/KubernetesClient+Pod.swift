import Base

/// Requests that an Apus pod makes before its node starts.
extension KubernetesClient {
    private struct ClusterKeySecret: Codable {
        var metadata: VersionMetadata
        var data: [String: String]?

        private enum CodingKeys: String, CodingKey { case metadata, data }
    }

    private struct VersionMetadata: Codable {
        var resourceVersion: String

        private enum CodingKeys: String, CodingKey { case resourceVersion }
    }

    /// Reads the cluster keys from an existing Secret.
    ///
    /// The first pod to find it empty stores `newKey`.
    package func clusterKeys(inSecret name: String, of namespace: String, newKey: String) async throws(APIFailure)
        -> [UInt8]
    {
        let (path, entry) = ("\(Secret.path(in: namespace))/\(name)", "cluster.key")
        for _ in 0..<3 {
            var secret: ClusterKeySecret = try await get(path)
            if let keys = secret.data?[entry].flatMap({ Base64.decode(Array($0.utf8)) }), !keys.isEmpty { return keys }
            secret.data = [entry: Base64.text(of: Array("\(newKey)\n".utf8))]
            do throws(APIFailure) {
                // The patch includes the resourceVersion, so only one pod wins.
                try await write("PATCH", path, secret)
            } catch {
                if error.status != 409 { throw error }
            }
        }
        throw APIFailure("did not store the key in the Secret \(name)")
    }

    /// The zone label of a Kubernetes Node, if any.
    package func zone(ofNode name: String) async throws(APIFailure) -> String? {
        struct MetadataLabels: Decodable {
            var labels: [String: String]?

            private enum CodingKeys: String, CodingKey { case labels }
        }
        struct Node: Decodable {
            var metadata: MetadataLabels

            private enum CodingKeys: String, CodingKey { case metadata }
        }
        return try await get("/api/v1/nodes/\(name)", as: Node.self).metadata.labels?["topology.kubernetes.io/zone"]
    }
}
