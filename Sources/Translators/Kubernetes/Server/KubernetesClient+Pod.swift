import Base

/// Kubernetes API requests that an Apus pod makes before the load balancer starts.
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

    /// Reads the Apus cluster's encryption keys from an existing Kubernetes Secret.
    ///
    /// The first pod to find the Secret empty stores `keyIfMissing` in it.
    package func clusterKeys(inSecret name: String, namespace: String, keyIfMissing: String)
        async throws(KubernetesAPIError)
        -> [UInt8]
    {
        let (path, entry) = ("\(Secret.collectionPath(in: namespace))/\(name)", "cluster.key")
        for _ in 0..<3 {
            var secret: ClusterKeySecret = try await get(path)
            if let keys = secret.data?[entry].flatMap({ Base64.decode(Array($0.utf8)) }), !keys.isEmpty { return keys }
            secret.data = [entry: Base64.encodedString(of: Array("\(keyIfMissing)\n".utf8))]
            do throws(KubernetesAPIError) {
                // The patch includes the resourceVersion, so if several pods race to store a cluster key, only one
                // succeeds.
                try await write("PATCH", path, secret)
            } catch {
                if error.status != 409 { throw error }
            }
        }
        throw KubernetesAPIError(
            "returned no cluster key in the Secret \(name) after 3 attempts; check whether another controller overwrites it"
        )
    }

    /// The zone label of a Kubernetes Node, if any.
    package func zone(ofNode name: String) async throws(KubernetesAPIError) -> String? {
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
