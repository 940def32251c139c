import Base
import Caching
import Cluster
import Control
import Gossip
import Logging
import NIOConcurrencyHelpers
import Proxy
import ServiceLifecycle
import Statistics

/// Runs the purge protocol on the real network, clock and cache.
final class PurgeService: Service {
    /// The `source` label of `apus_cache_purges_total`.
    private enum Source: String, CaseIterable { case admin, application, cluster }

    private struct State {
        var machine: PurgeStateMachine = PurgeStateMachine(sender: .random(in: .min ... .max))
        /// The tasks that wait for confirmations.
        var waiters: [AsyncStream<Void>.Continuation] = []
        /// The members and the local name that the state machine was last given.
        var view: (members: [ClusterView.Member], localName: String) = ([], "")
        /// The times at which a task will look for due calls; calls that start together share one.
        var timers: Set<Duration> = []
        var purges: [Source: Int] = [:]
        var resets: Int = 0
        var logThrottle: LogThrottle<Source> = LogThrottle()
        var rejectionThrottle: LogThrottle<String> = LogThrottle(maxKeys: 16)
    }

    private static let topic: MemberRPC.Topic = MemberRPC.Topic("purge", isConfidential: false)
    /// Leaves time for two retries, and for the command to end within three seconds.
    private static let confirmationTimeout: Duration = .milliseconds(2_500)
    private static let shutdownTimeout: Duration = .seconds(1)

    private let proxy: ProxyServer
    private let readiness: NodeReadiness
    private let rpc: MemberRPC
    private let logger: Logger
    private let start: ContinuousClock.Instant = .now
    private let state: NIOLockedValueBox<State> = NIOLockedValueBox(State())
    private let wakeups = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))

    init(_ proxy: ProxyServer, _ readiness: NodeReadiness, _ context: Node.ClusterContext) {
        (self.proxy, self.readiness, self.rpc, self.logger) = (proxy, readiness, context.rpc, context.logger)
        proxy.onCacheInvalidation { [weak self] in _ = self?.publish($0, from: .application) }
        proxy.onRejectedPurge { [weak self] in self?.log($0) }
        self.rpc.registerHandler(for: Self.topic) { (request: PurgeMessage) -> PurgeMessage in
            self.withCurrentMembers { state in
                let (response, effect) = state.machine.respond(to: request)
                self.apply(effect, &state)
                return response
            }
        }
    }

    func run() async throws {
        await withDiscardingTaskGroup { group in
            group.addTask { await self.sendRequests() }
            await cancelWhenGracefulShutdown {
                await Ticker.run(every: .seconds(1)) {
                    if !self.rpc.liveMembers.isEmpty { self.wakeups.continuation.yield() }
                }
            }
            // The last requests may have purged, and only this node knows.
            let count: UInt64 = self.state.withLockedValue { $0.machine.localCount }
            let dead: [String] = self.rpc.members(.lost, .gone).map(\.identity.name)
            _ = await self.waitForMembers(count: count, except: dead, timeout: Self.shutdownTimeout)
            group.cancelAll()
        }
    }

    /// Purges on this node, and waits for the members of `cluster`, which is nil on a standalone node.
    func purge(_ keys: [PurgeKey], in cluster: ClusterService?) async -> PurgeReport {
        self.proxy.purgeCache(keys)
        let count: UInt64 = self.publish(keys, from: .admin)
        var report: PurgeReport = PurgeReport()
        // A seed that has just returned does not know the members until they contact it.
        let isStarting: Bool = !self.readiness.isSyncFinished
        guard let status = await cluster?.report() else { return report }
        let gone: [String] = self.rpc.members(.gone).map(\.identity.name)
        let missing: [String] = await self.waitForMembers(count: count, except: gone, timeout: Self.confirmationTimeout)
        // A member that has returned in the meantime is no longer exempt.
        var exempt: [String] = self.rpc.members(.gone).map(\.identity.name).filter(missing.contains)
        report.notReached = missing.filter { !exempt.contains($0) }
        let isNew: Bool = .now - self.start < MemberPresence.lostPeriod
        if isStarting || !status.members.contains(where: \.isLocal) || status.mayHaveUnknownMembers && isNew {
            report.notReached.append(PurgeReport.unknownMembers)
        } else if status.mayHaveUnknownMembers {
            exempt.append(PurgeReport.unknownMembers)
        }
        report.presumedGone = exempt.isEmpty ? nil : exempt
        return report
    }

    func addCounters(to report: inout NodeReport) {
        self.state.withLockedValue { state in
            for source in Source.allCases { report.cache?.purgesBySource[source.rawValue] = state.purges[source] ?? 0 }
            report.cache?.resets = state.resets
        }
    }

    private func log(_ purge: RejectedPurge) {
        guard self.state.withLockedValue({ $0.rejectionThrottle.allow(purge.reason, at: .now - self.start) }) else {
            return
        }
        let fields: [String: String] = ["client": purge.client, "url": purge.url, "reason": purge.reason]
        self.logger.warning(
            "rejected a PURGE request; the cache may serve outdated pages",
            metadata: fields.mapValues { .string(TextSanitizer.sanitize($0, maxBytes: 200)) }
        )
    }

    private func publish(_ keys: [PurgeKey], from source: Source) -> UInt64 {
        defer { self.wakeups.continuation.yield() }
        return self.state.withLockedValue { state in
            state.purges[source, default: 0] += keys.count
            state.machine.publish(keys)
            return state.machine.localCount
        }
    }

    /// Waits until all but the exempt members have confirmed, and returns all that have not.
    private func waitForMembers(count: UInt64, except exempt: [String], timeout: Duration) async -> [String] {
        let (changes, signal) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        let timer: Task<Void, Never> = Task {
            try? await Task.sleep(for: timeout)
            signal.finish()
        }
        defer { timer.cancel() }
        self.state.withLockedValue { $0.waiters.append(signal) }
        var iterator = changes.makeAsyncIterator()
        while true {
            let missing: [String] = self.withCurrentMembers { $0.machine.unconfirmedMembers(count: count) }
            guard !missing.allSatisfy(exempt.contains), await iterator.next() != nil else { return missing }
        }
    }

    private func sendRequests() async {
        await withDiscardingTaskGroup { group in
            for await _ in self.wakeups.stream {
                for (member, request) in self.withCurrentMembers({ $0.machine.startCalls(now: .now - self.start) }) {
                    group.addTask { await self.send(request, to: member) }
                }
                self.notifyWaiters()
            }
        }
    }

    private func send(_ request: PurgeMessage, to member: String) async {
        let response: PurgeMessage? = await self.rpc.call(
            Self.topic,
            request,
            on: [member],
            expecting: PurgeMessage.self
        )[member]
        let (next, hasTimer): (Duration, Bool) = self.state.withLockedValue { state in
            let effect = state.machine.finishCall(to: member, response: response, now: .now - self.start)
            self.apply(effect, &state)
            let next: Duration = state.machine.nextCallTime(to: member)
            return (next, !state.timers.insert(next).inserted)
        }
        self.notifyWaiters()
        guard !hasTimer else { return }
        try? await Task.sleep(until: self.start + next)
        self.state.withLockedValue { _ = $0.timers.remove(next) }
        self.wakeups.continuation.yield()
    }

    private func notifyWaiters() {
        self.state.withLockedValue { $0.waiters.removeAll { if case .terminated = $0.yield() { true } else { false } } }
    }

    /// Runs under the lock, so that no response confirms a purge that another thread has yet to apply.
    private func apply(_ effect: PurgeStateMachine.Effect, _ state: inout State) {
        guard effect.resetsCache || !effect.keys.isEmpty else { return }
        self.proxy.purgeCache(effect.resetsCache ? [.all] : effect.keys)
        state.purges[.cluster, default: 0] += effect.keys.count
        guard effect.resetsCache else { return }
        state.resets += 1
        if state.logThrottle.allow(.cluster, at: .now - self.start) {
            self.logger.notice(
                "emptied the cache, because this node may have missed purges that the members no longer keep"
            )
        }
    }

    private func withCurrentMembers<Value>(_ body: (inout State) -> Value) -> Value {
        self.state.withLockedValue { state in
            let view: (members: [ClusterView.Member], localName: String) = (self.rpc.allMembers, self.rpc.localNodeName)
            guard exchange(&state.view, with: view) != view else { return body(&state) }
            let members: [PurgeStateMachine.Member] = view.members.map { member in
                let (name, epoch) = (member.identity.name, member.identity.epoch)
                return .init(name: name, epoch: epoch, isLive: member.isLive, mayCache: member.state != .left)
            }
            state.machine.setMembers(members, localName: view.localName)
            return body(&state)
        }
    }
}
