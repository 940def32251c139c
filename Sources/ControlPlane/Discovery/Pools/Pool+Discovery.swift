import ApusConfiguration

extension Pool {
    /// The names of the pool's externally supplied backend lists, such as Kubernetes endpoints.
    var kubernetesBackendListNames: [String] {
        backendSources.compactMap { if case .supplied(let list) = $0.kind { list } else { nil } }
    }

    /// Whether the pool's health check or TLS settings need a host and port, which rules out Unix sockets.
    var requiresIPBackends: Bool {
        self.healthCheck?.port != nil
            || [self.tls, self.healthCheck?.tls].compactMap(\.self).contains {
                $0.verifiesCertificate && $0.serverName == nil && !$0.usesRequestHostForSNI
            }
    }
}

extension Configuration {
    /// Indices of the pools that serve UDP.
    var udpPoolIndices: Set<Int> {
        let routes = listeners.filter { $0.udpSessionLimits != nil }.flatMap(\.routes)
        return Set(routes.compactMap { if case .pool(let pool) = $0.target { pool } else { nil } })
    }
}
