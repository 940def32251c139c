/// The `client_limit` of a listener or route: a per-client concurrency limit.
///
/// Nodes share the counts of clients near the limit, so it applies across the cluster.
package struct ClientConcurrencyLimit: Sendable, Equatable {
    /// The maximum number of concurrent connections or UDP sessions per client, 1 to 1,000,000.
    ///
    /// As with nginx's `limit_conn`, an HTTP connection counts while a request is in flight, and each HTTP/2 request
    /// counts separately.
    package var maxConnections: Int
    /// The key that identifies a client.
    ///
    /// Default `client_ip`.
    package var clientKey: Pool.HashKey
    /// Exempt clients, such as the health checks of a layer 4 load balancer.
    package var exemptAddresses: [AddressRange]

    package init(maxConnections: Int, clientKey: Pool.HashKey = .clientIP, exemptAddresses: [AddressRange] = []) {
        self.maxConnections = maxConnections
        self.clientKey = clientKey
        self.exemptAddresses = exemptAddresses
    }
}
