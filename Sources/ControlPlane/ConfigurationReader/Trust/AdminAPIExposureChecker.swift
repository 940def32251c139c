package import ApusConfiguration
package import Base

/// Detects backends that would expose the unauthenticated admin API to proxied requests.
///
/// It checks pools defined by rollouts, container labels and Kubernetes objects. Pools in the node's configuration file
/// may proxy to the admin API.
package struct AdminAPIExposureChecker: Sendable, Equatable {
    /// The admin API's TCP addresses for the host's first Apus instance; empty if a token protects them.
    private var tcpAddresses: [Endpoint] = []
    /// The admin API's Unix socket paths for the host's first Apus instance; these sockets never require a token.
    private var socketPaths: [String] = []
    /// The highest Apus instance number on the host; the instances' admin APIs listen on consecutive ports.
    package var instanceCount = 1

    /// Creates a checker for the admin API that listens on `address` and on the other addresses in `access`.
    package init(address: Endpoint?, access: Configuration.AdminAccess, instanceCount: Int) {
        self.instanceCount = instanceCount
        for endpoint in [address].compactMap(\.self) + access.additionalListenAddresses {
            if case .unix(let path) = endpoint {
                socketPaths.append(path)
            } else if access.tokenFile == nil {
                tcpAddresses.append(endpoint)
            }
        }
    }

    /// Whether a pool must not use a backend, because requests or health checks would reach the admin API.
    ///
    /// - Parameters:
    ///   - backend: The backend, with its resolved addresses if they are known.
    ///   - pool: The backend's pool.
    ///   - isLocal: Returns whether one of the host's interfaces has an address.
    ///   - resolvePath: Resolves the symbolic links in a path.
    /// - Returns: False for all backends of a pool in the node's own file.
    package func rejectsBackend(
        _ backend: Pool.Backend,
        of pool: Pool,
        isLocal: (ScopedIPAddress) -> Bool = { _ in false },
        resolvePath: (String) -> String = { $0 }
    ) -> Bool {
        guard pool.isFromRollout || pool.origin != nil else { return false }
        var endpoints: [Endpoint] = [backend.address.canonical] + backend.resolvedAddresses
        var checkPorts: [Int] = []
        switch pool.healthCheck?.target(for: backend) {
        case .port(let port): checkPorts.append(port)
        case .address(let address): endpoints.append(address)
        case nil: break
        }
        func reachesAdminPort(_ host: String, _ port: Int) -> Bool {
            ([port] + checkPorts).contains { isAdminAddress(host, port: $0, isLocal: isLocal) }
        }
        return endpoints.contains { endpoint in
            switch endpoint {
            case .ip(let host, let port): reachesAdminPort(host, port)
            case .host("localhost", let port): reachesAdminPort("127.0.0.1", port) || reachesAdminPort("::1", port)
            case .host: false
            case .unix(let path):
                socketPaths.contains { Self.isInstanceSocket(resolvePath(path), firstInstancePath: resolvePath($0)) }
            }
        }
    }

    private func isAdminAddress(_ host: String, port: Int, isLocal: (ScopedIPAddress) -> Bool) -> Bool {
        tcpAddresses.contains { endpoint in
            guard case .ip(let adminHost, let firstPort) = endpoint, firstPort != 0,
                (0..<instanceCount).contains(port - firstPort),
                let admin = ScopedIPAddress(adminHost)?.address, let scoped = ScopedIPAddress(host)
            else { return false }
            let target = scoped.address
            // Linux sends a connection for the wildcard address to the loopback address.
            if admin.isWildcard { return target.isWildcard || target.isLoopback || isLocal(scoped) }
            return target == admin || target.isWildcard && admin.isLoopback
        }
    }

    /// Whether `path` is the admin socket of the first Apus instance (`admin.sock`) or of another one (`admin-2.sock`).
    private static func isInstanceSocket(_ path: String, firstInstancePath: String) -> Bool {
        let suffix = ".sock"
        let prefix =
            (firstInstancePath.hasSuffix(suffix) ? String(firstInstancePath.dropLast(suffix.count)) : firstInstancePath)
            + "-"
        guard path.hasPrefix(prefix), path.hasSuffix(suffix) else { return path == firstInstancePath }
        return UInt(path.dropFirst(prefix.count).dropLast(suffix.count)) != nil
    }
}
