import Base
import Control
import NIOConcurrencyHelpers
import Proxy
import ServiceLifecycle
import Statistics

/// Maintains the recent top lists and the watches of `apus tail`, and aggregates them across members.
final class RequestInspectionService: Service {
    private static let topics = (requests: MemberRPC.Topic("requests"), top: MemberRPC.Topic("top"))
    /// The interval for collecting counts from the event loops.
    private static let interval = Duration.seconds(2)
    /// An `apus tail` session ends if it is not polled for this long.
    private static let tailSessionTimeout = Duration.seconds(5)
    private static let maxTailSessions = 32
    /// The maximum number of `apus top` entries per list and minute sent to another member.
    private static let maxEntriesSentToPeers = 100

    private let proxy: ProxyServer
    private let rpc: MemberRPC
    private let topHistory = NIOLockedValueBox(TopTrafficHistory())
    private let watches = NIOLockedValueBox<[RequestFilter: (watch: RequestWatch, asked: ContinuousClock.Instant)]>([:])

    init(of proxy: ProxyServer, rpc: MemberRPC) {
        (self.proxy, self.rpc) = (proxy, rpc)
        rpc.handle(Self.topics.requests) { (filter: RequestFilter) in self.localSample(filter) }
        rpc.handle(Self.topics.top) { (_: NoContent) in
            self.topHistory.withLockedValue { $0 }.trimmed(Self.maxEntriesSentToPeers)
        }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while (try? await Task.sleep(for: Self.interval)) != nil {
                await self.collectTopTraffic()
                self.watches.withLockedValue { watches in
                    let left = watches.filter { .now - $0.value.asked < Self.tailSessionTimeout }
                    if left.count < watches.count { self.proxy.setRequestWatches(left.values.map(\.watch)) }
                    watches = left
                }
            }
        }
    }

    private func collectTopTraffic() async {
        let traffic = await self.proxy.takeTopTraffic()
        self.topHistory.withLockedValue { $0.add(traffic, minute: WallClock.milliseconds / 60_000) }
    }

    /// Returns this node's requests that match an `apus tail` filter.
    ///
    /// The first poll starts recording them.
    private func localSample(_ filter: RequestFilter) -> RequestSample {
        let watch = self.watches.withLockedValue { watches -> RequestWatch? in
            let known = watches[filter]?.watch
            guard known != nil || watches.count < Self.maxTailSessions else { return nil }
            let watch = known ?? RequestWatch(filter)
            watches[filter] = (watch, .now)
            if known == nil { self.proxy.setRequestWatches(watches.values.map(\.watch)) }
            return watch
        }
        var sample = watch?.takeSample() ?? RequestSample()
        sample.isRejected = watch == nil
        return sample
    }
}

extension RequestInspectionService: RequestInspector {
    func requests(_ filter: RequestFilter) async -> RequestSample {
        let local = self.localSample(filter)
        guard !local.isRejected else { return local }
        var samples = await self.rpc.call(Self.topics.requests, filter, for: RequestSample.self).filter {
            !$0.value.isRejected
        }
        samples[self.rpc.localName] = local
        var random = SystemRandomNumberGenerator()
        var all = RequestSample(of: samples, using: &random)
        all.missing = self.rpc.unresponsiveMembers(among: samples.keys)
        return all
    }

    func top(maxCount: Int) async -> TopReport {
        await self.collectTopTraffic()
        let others = await self.rpc.call(Self.topics.top, NoContent(), for: TopTrafficHistory.self)
        let all = others.values.reduce(into: self.topHistory.withLockedValue { $0 }) { $0.add($1) }
        return TopReport(all, missingMembers: self.rpc.unresponsiveMembers(among: others.keys), maxCount: maxCount)
    }
}
