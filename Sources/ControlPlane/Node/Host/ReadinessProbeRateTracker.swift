import Proxy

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
        /// The latest times between the probes that reached this instance.
        var gaps: [Duration] = []
        var instancesSharingSocket: Int = 1

        /// The median time between this load balancer's readiness probes, or nil until there are two samples.
        var medianInterval: Duration? {
            self.gaps.count < 2 ? nil : self.gaps.sorted()[(self.gaps.count - 1) / 2] / self.instancesSharingSocket
        }

        /// The second longest gap, which neither one pause nor a few extra probes from the same address affect.
        var longGap: Duration? { self.gaps.sorted().dropLast().last }
    }

    private var loadBalancers: [ReadinessProbe: ProbingLoadBalancer] = [:]

    /// Records a load balancer's readiness probe on a socket that `instancesSharingSocket` processes share.
    mutating func record(_ probe: ReadinessProbe, instancesSharingSocket: Int, at now: ContinuousClock.Instant) {
        guard var peer = self.loadBalancers[probe] else {
            if self.loadBalancers.count >= Self.maxLoadBalancers {
                self.loadBalancers = self.loadBalancers.filter { $0.value.expiresAt > now }
            }
            guard self.loadBalancers.count < Self.maxLoadBalancers else { return }
            self.loadBalancers[probe] = ProbingLoadBalancer(
                lastProbeAt: now,
                expiresAt: now + Self.loadBalancerRetention
            )
            return
        }
        let gap = now - peer.lastProbeAt
        peer.gaps = peer.gaps.suffix(Self.maxSamples - 1) + [gap]
        peer.instancesSharingSocket = instancesSharingSocket
        (peer.lastProbeAt, peer.expiresAt) = (now, now + min(max(gap * 3, .seconds(60)), Self.loadBalancerRetention))
        self.loadBalancers[probe] = peer
    }

    /// Returns the longest readiness probe interval among the load balancers that are still probing.
    func longestInterval(at now: ContinuousClock.Instant) -> Duration? {
        self.loadBalancers.values.filter { $0.expiresAt > now }.compactMap(\.medianInterval).max()
    }

    /// Returns the time that may pass between two probes, or nil if no load balancer is probing.
    ///
    /// The instances on a shared socket get uneven shares of its probes, so this errs on the long side.
    func longestGap(includingSharedSockets: Bool, at now: ContinuousClock.Instant) -> Duration? {
        self.loadBalancers.filter { $1.expiresAt > now && (includingSharedSockets || !$0.isSocketShared) }
            .values.compactMap(\.longGap).max()
    }
}
