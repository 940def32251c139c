import Base
import Control
import NIOConcurrencyHelpers
import Proxy
import ServiceLifecycle
import Statistics

/// Collects the recent traffic statistics for `apus top` and the requests for `apus tail`, and aggregates them across
/// members.
final class RequestInspectionService: Service {
    private static let rpcTopics = (requests: MemberRPC.Topic("requests"), top: MemberRPC.Topic("top"))
    /// How often the request counts for `apus top` are collected from the event loops.
    private static let topTrafficCollectionInterval = Duration.seconds(2)
    /// An `apus tail` session ends if it is not polled for this long.
    private static let tailSessionTimeout = Duration.seconds(5)
    private static let maxTailSessions = 32
    /// The maximum number of entries sent to another member from each `apus top` ranking, for each minute of history.
    private static let maxTopTrafficEntriesSentToPeers = 100

    private let proxy: ProxyServer
    private let rpc: MemberRPC
    private let topTrafficHistory = NIOLockedValueBox(TopTrafficHistory())
    private let tailSessions = NIOLockedValueBox<
        [RequestTailFilter: (watch: LiveRequestSampler, lastPollTime: ContinuousClock.Instant)]
    >([:])

    init(of proxy: ProxyServer, rpc: MemberRPC) {
        (self.proxy, self.rpc) = (proxy, rpc)
        rpc.registerHandler(for: Self.rpcTopics.requests) { (filter: RequestTailFilter) in
            self.sampleLocalRequests(matching: filter)
        }
        rpc.registerHandler(for: Self.rpcTopics.top) { (_: EmptyPayload) in
            self.topTrafficHistory.withLockedValue { $0 }.trimmed(toTop: Self.maxTopTrafficEntriesSentToPeers)
        }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while await Ticker.wait(every: Self.topTrafficCollectionInterval) {
                await self.collectTopTraffic()
                self.tailSessions.withLockedValue { watches in
                    let left = watches.filter { .now - $0.value.lastPollTime < Self.tailSessionTimeout }
                    if left.count < watches.count { self.proxy.setLiveRequestSamplers(left.values.map(\.watch)) }
                    watches = left
                }
            }
        }
    }

    private func collectTopTraffic() async {
        let traffic = await self.proxy.takeTopTraffic()
        self.topTrafficHistory.withLockedValue { $0.add(traffic, minute: WallClock.unixMilliseconds / 60_000) }
    }

    /// Returns this node's requests that match an `apus tail` filter.
    ///
    /// The first poll starts recording them.
    private func sampleLocalRequests(matching filter: RequestTailFilter) -> SampledRequestBatch {
        let watch = self.tailSessions.withLockedValue { watches -> LiveRequestSampler? in
            let known = watches[filter]?.watch
            guard known != nil || watches.count < Self.maxTailSessions else { return nil }
            let watch = known ?? LiveRequestSampler(filter)
            watches[filter] = (watch, .now)
            if known == nil { self.proxy.setLiveRequestSamplers(watches.values.map(\.watch)) }
            return watch
        }
        var sample = watch?.takeSample() ?? SampledRequestBatch()
        sample.isFilterRejected = watch == nil
        return sample
    }
}

extension RequestInspectionService: LiveTrafficInspector {
    func pollSampledRequests(matching filter: RequestTailFilter) async -> SampledRequestBatch {
        let local = self.sampleLocalRequests(matching: filter)
        guard !local.isFilterRejected else { return local }
        var samples = await self.rpc.call(Self.rpcTopics.requests, filter, expecting: SampledRequestBatch.self).filter {
            !$0.value.isFilterRejected
        }
        samples[self.rpc.localNodeName] = local
        var random = SystemRandomNumberGenerator()
        var all = SampledRequestBatch(of: samples, using: &random)
        all.missingMembers = self.rpc.unresponsiveMembers(excluding: samples.keys)
        return all
    }

    func topTrafficReport(maxCount: Int) async -> TopTrafficReport {
        await self.collectTopTraffic()
        let others = await self.rpc.call(Self.rpcTopics.top, EmptyPayload(), expecting: TopTrafficHistory.self)
        let all = others.values.reduce(into: self.topTrafficHistory.withLockedValue { $0 }) { $0.add($1) }
        return TopTrafficReport(
            all,
            missingMembers: self.rpc.unresponsiveMembers(excluding: others.keys),
            maxCount: maxCount
        )
    }
}
