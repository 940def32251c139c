import EventLoops
import HTTPWire
import Routing

/// Recognizes the TCP probes of a layer 4 load balancer, which are neither logged nor counted as errors.
///
/// A probe is proxied like any other stream, since a client may send nothing until the backend has spoken.
extension TCPProxyStream {
    /// The nanoseconds within which a probe closes; a silent client that stays longer is waiting for the backend.
    private static let maxProbeDuration: UInt64 = 2_000_000_000
    /// The most bytes that count as a greeting; a half-closed client that gets more has come for them.
    private static let maxGreetingBytes: UInt64 = 1_024

    /// Records whether the client, which has half-closed or closed, may have been a probe.
    func recordClientClose() {
        // The data of a queued client stays in the kernel, so its silence proves nothing.
        guard self.stateMachine.phase != .finished, !self.isQueued else { return }

        let hasBegunHandshake: Bool = self.clientTLS.map { $0.hasReceivedBytes && !$0.isEstablished } ?? false
        let hasSentData: Bool = self.stats.bytesIn > 0 || self.pendingClientInput != nil || hasBegunHandshake
        let hasWaited: Bool = self.countsAsInFlight && self.worker.now &- self.stats.startedAt > Self.maxProbeDuration
        if !hasSentData, !hasWaited { self.stats.hasClientLeftSilently = true }
    }

    /// Whether the client left without sending or using any data, and no backend failed.
    var isEmptyProbe: Bool {
        guard self.stats.hasClientLeftSilently else { return false }

        switch self.stats.failureReason {
        case nil, .clientGone?, .noRoute?, .resetAfterClose?: break
        default: return false
        }

        // A backend that speaks first also greets probes.
        let isFromLoadBalancer: Bool = self.proxyHeader.map { $0.endpoints == nil } ?? false
        let isGreetingLate: Bool = self.stats.bytesOutAtClientClose == 0 && self.stats.bytesOut <= Self.maxGreetingBytes
        return self.stats.bytesOut == 0 || isFromLoadBalancer || isGreetingLate
    }
}
