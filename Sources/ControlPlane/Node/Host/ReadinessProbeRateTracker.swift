/// Estimates how often layer 4 load balancers probe the host's readiness.
struct ReadinessProbeRateTracker {
    private static let maxLoadBalancers = 256
    private static let maxSamples = 5
    /// The time after which a load balancer that has stopped probing is forgotten.
    ///
    /// Common load balancers probe at least every 5 minutes.
    private static let loadBalancerRetention = Duration.seconds(900)

    private struct ProbingLoadBalancer {
        var lastProbeAt: ContinuousClock.Instant
        /// The time at which this layer 4 load balancer is forgotten unless it sends another readiness probe.
        var expiresAt: ContinuousClock.Instant
        var samples: [Duration] = []

        /// The median time between this load balancer's readiness probes, or nil until there are two samples.
        var medianInterval: Duration? {
            self.samples.count < 2 ? nil : self.samples.sorted()[(self.samples.count - 1) / 2]
        }
    }

    private var loadBalancersByAddress: [String?: ProbingLoadBalancer] = [:]

    /// Records a load balancer's readiness probe on a socket that `instancesSharingSocket` processes share.
    mutating func recordProbe(from address: String?, instancesSharingSocket: Int, at now: ContinuousClock.Instant) {
        guard var peer = self.loadBalancersByAddress[address] else {
            if self.loadBalancersByAddress.count >= Self.maxLoadBalancers {
                self.loadBalancersByAddress = self.loadBalancersByAddress.filter { $0.value.expiresAt > now }
            }
            guard self.loadBalancersByAddress.count < Self.maxLoadBalancers else { return }
            self.loadBalancersByAddress[address] = ProbingLoadBalancer(
                lastProbeAt: now,
                expiresAt: now + Self.loadBalancerRetention
            )
            return
        }
        let gap = now - peer.lastProbeAt
        peer.samples = peer.samples.suffix(Self.maxSamples - 1) + [gap / instancesSharingSocket]
        (peer.lastProbeAt, peer.expiresAt) = (now, now + min(max(gap * 3, .seconds(60)), Self.loadBalancerRetention))
        self.loadBalancersByAddress[address] = peer
    }

    /// Returns the longest readiness probe interval among the load balancers that are still probing.
    func longestInterval(at now: ContinuousClock.Instant) -> Duration? {
        self.loadBalancersByAddress.values.filter { $0.expiresAt > now }.compactMap(\.medianInterval).max()
    }
}
