import ApusConfiguration
import Base

/// Detects proxy loops: a listener that routes to a pool with that listener as a backend.
struct ProxyLoopChecker {
    private let pools: [Pool]
    private let rootSection: ConfigurationSection

    init(_ section: ConfigurationSection, pools: [Pool]) {
        self.rootSection = section
        self.pools = pools
    }

    /// Warns about each backend whose address is the listener's, which would cause a proxy loop.
    ///
    /// Routes that modify requests are skipped, since a modified request may match another route.
    func check(_ listener: Listener) {
        guard let address = listener.address else { return }
        let plain = listener.routes.filter { $0.rewrite == Route.Rewrite() && $0.requestHeaders.isEmpty }
        for pool in Set(plain.flatMap(\.targetPoolIndices) + (listener.tcpRoutes ?? []).map(\.poolIndex))
        where pools.indices.contains(pool) {
            for (index, backend) in pools[pool].backends.enumerated()
            where backend.address.reachesListener(boundTo: address) {
                configurationValue(ofBackendAt: index, in: pools[pool])?
                    .reportWarning(
                        "is listeners.\(listener.name) itself, so requests would loop forever; "
                            + "use the address of a backend"
                    )
            }
        }
    }

    /// Rejects backends in a rolled-out configuration that point at the admin API, which would expose it through a listener.
    ///
    /// Service discovery applies the same check to addresses that are known only at run time.
    func rejectAdminAPIBackends(using exposureChecker: AdminAPIExposureChecker) {
        for pool in pools {
            for (index, backend) in pool.backends.enumerated() where exposureChecker.rejectsBackend(backend, of: pool) {
                let tokenRemedy = if case .unix = backend.address { "" } else { "set admin.token_file, or " }
                configurationValue(ofBackendAt: index, in: pool)?
                    .reportError(
                        "would expose this node's admin API; \(tokenRemedy)move the pool to the node's own file"
                    )
            }
        }
    }

    private func configurationValue(ofBackendAt backend: Int, in pool: Pool) -> ConfigurationValue? {
        guard case .mapping(let named)? = rootSection.field("pools")?.value,
            case .mapping(let keys)? = named.first(where: { $0.key == pool.name })?.tree.value,
            let list = keys.first(where: { $0.key == "backends" })?.tree
        else { return nil }
        let backends = ConfigurationValue(
            value: list.value,
            location: list.location,
            keyPath: "\(DiagnosticFormatter.keyPath("pools", appending: pool.name)).backends",
            report: rootSection.field.report
        )
        .list(of: "backends", limit: Pool.maxBackends)
        .filter { !BackendEntry.isExternalList($0) }
        return backends.indices.contains(backend) ? backends[backend] : nil
    }
}

extension Route {
    /// The indices of the pools that this route may proxy to.
    var targetPoolIndices: [Int] {
        switch target {
        case .pool(let pool): [pool]
        case .split(let shares, _): shares.filter { $0.weight > 0 }.compactMap(\.poolIndex)
        // A pool chosen through a map is known only per request, so its proxy loops are detected at run time.
        case .named, .redirect, .respond: []
        }
    }
}

extension Endpoint {
    /// Whether a local connection to this address is certain to reach the socket bound to `listener`.
    fileprivate func reachesListener(boundTo listener: Endpoint) -> Bool {
        switch (self, listener) {
        case (.unix(let path), .unix(let other)):
            return path == other
        case (.host("localhost", let port), .ip(let host, let own)) where port == own && port != 0:
            return Self.isLoopback(host) || Self.isWildcard(host)
        case (.ip(let host, let port), .ip(let other, let own)) where port == own && port != 0:
            return ScopedIPAddress(host)?.address == ScopedIPAddress(other)?.address
                || (Self.isLoopback(host) && Self.isWildcard(other))
        default:
            return false
        }
    }

    private static func isWildcard(_ host: String) -> Bool { ScopedIPAddress(host)?.address.isWildcard == true }

    private static func isLoopback(_ host: String) -> Bool { ScopedIPAddress(host)?.address.isLoopback == true }
}
