/// An entry of the `rate_limit` of a listener or route: one token bucket per key, with 429 when it is empty.
///
/// TCP listeners count new connections, and UDP listeners new sessions.
///
/// Nodes share their counts, so the limit applies approximately across the cluster.
package struct RateLimit: Sendable, Equatable {
    /// The sustained number of requests, `connections` or `sessions` per ``period``, 1 to 1,000,000.
    package var requestsPerPeriod: Int
    /// `per`: the period that ``requestsPerPeriod`` applies to, 1 s to 24 h.
    ///
    /// Default 1 s.
    package var period: Duration
    /// The token bucket's capacity, which is the largest allowed burst, 1 to 1,000,000.
    ///
    /// Defaults to ``requestsPerPeriod``.
    package var burst: Int
    /// The request attribute that selects a token bucket; nil, the default, uses one bucket for all requests.
    package var bucketKey: Pool.HashKey?
    /// Exempt clients, such as the health checks of a layer 4 load balancer.
    package var exemptAddresses: [AddressRange]
    /// The name under which routes and listeners share the buckets; nil, the default, shares none.
    package var name: String?
    /// How long a request within the burst may wait for the rate to allow it; nil, the default, forwards it at once.
    package var maxDelay: Duration?

    package init(
        requestsPerPeriod: Int,
        period: Duration,
        burst: Int,
        bucketKey: Pool.HashKey?,
        exemptAddresses: [AddressRange] = [],
        name: String? = nil,
        maxDelay: Duration? = nil
    ) {
        self.requestsPerPeriod = requestsPerPeriod
        self.period = period
        self.burst = burst
        self.bucketKey = bucketKey
        self.exemptAddresses = exemptAddresses
        self.name = name
        self.maxDelay = maxDelay
    }
}
