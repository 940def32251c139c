import Base
import Control
import Gossip
import Logging
import NIOConcurrencyHelpers
import Proxy
import ServiceLifecycle

/// Compares the hosts' active client connection counts and, if this host has too many, gracefully closes this node's
/// share of the excess.
final class ConnectionRebalancingService: Service {
    private static let rpcTopic = MemberRPC.Topic("connections", isConfidential: false)
    private static let connectionCountInterval = Duration.seconds(1)
    /// The minimum length of a connection rebalancing round, as a multiple of `connectionCountInterval`.
    ///
    /// It gives disconnected clients time to reconnect before the next round.
    private static let minCountIntervalsPerRound = 2
    /// The average number of members that a node may query for connection counts per `connectionCountInterval`.
    ///
    /// Larger clusters use longer rebalancing rounds to stay within this rate.
    private static let maxMemberQueriesPerInterval = 10

    private struct State {
        /// The other hosts that were ready in the last connection rebalancing round.
        var readyHosts: Set<String> = []
        var machinesByListener: [String: ConnectionRebalancingStateMachine] = [:]
    }

    private let proxy: ProxyServer
    private let readiness: NodeReadiness
    private let rpc: MemberRPC
    private let host: String
    private let logger: Logger
    private let localConnectionCounts = NIOLockedValueBox(MemberConnectionCounts())

    init(_ context: Node.ClusterContext, _ components: NodeComponents) {
        (self.proxy, self.readiness) = (components.proxy, components.readiness)
        (self.rpc, self.logger) = (context.rpc, context.logger)
        self.host = Node.memberMetadata(context).host
        self.rpc.registerHandler(for: Self.rpcTopic) { (_: EmptyPayload) in
            self.localConnectionCounts.withLockedValue { $0 }
        }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            var (state, intervals) = (State(), 0)
            while await Ticker.wait(every: Self.connectionCountInterval) {
                let local = MemberConnectionCounts(
                    connectionsByListener: await self.proxy.rebalanceableConnectionCounts()
                )
                self.localConnectionCounts.withLockedValue { $0 = local }
                guard local.connectionsByListener.values.contains(where: { $0.notMarkedForClose > 0 }),
                    self.readiness.report.ready
                else {
                    continue
                }
                let members = self.rpc.liveMembers.filter(\.metadata.isReady)
                intervals += 1
                guard intervals >= max(Self.minCountIntervalsPerRound, members.count / Self.maxMemberQueriesPerInterval)
                else {
                    continue
                }
                await self.runRound(
                    &state,
                    localCounts: local,
                    members: members,
                    roundDuration: Self.connectionCountInterval * intervals
                )
                intervals = 0
            }
        }
    }

    private func runRound(
        _ state: inout State,
        localCounts: MemberConnectionCounts,
        members: [ClusterView.Member],
        roundDuration: Duration
    ) async {
        let readyHosts = Set(members.map(\.metadata.host)).subtracting([self.host])
        // When the set of ready hosts changes, the layer 4 load balancer may distribute clients differently, so reset
        // the backoff.
        if readyHosts != state.readyHosts { state = State(readyHosts: readyHosts) }
        guard !readyHosts.isEmpty else { return }
        let names = members.map(\.identity.name)
        let responses = await self.rpc.call(
            Self.rpcTopic,
            EmptyPayload(),
            on: names,
            expecting: MemberConnectionCounts.self
        )
        var reports = members.map { (host: $0.metadata.host, report: responses[$0.identity.name]) }
        reports.append((self.host, localCounts))
        state.machinesByListener = state.machinesByListener.filter { localCounts.connectionsByListener[$0.key] != nil }
        for (listener, connections) in localCounts.connectionsByListener where connections.notMarkedForClose > 0 {
            var totals = MemberConnectionCounts.connectionCountsByHost(forListener: listener, in: reports)
            guard let host = totals.removeValue(forKey: self.host) else { continue }
            let action = state.machinesByListener[listener, default: ConnectionRebalancingStateMachine()]
                .runRound(
                    nodeConnectionCount: connections.notMarkedForClose,
                    localHost: host,
                    otherHosts: Array(totals.values)
                )
            switch action {
            case .none: break
            case .release(let count):
                self.logger.info(
                    "rebalancing: closing excess client connections",
                    metadata: ["listener": "\(listener)", "connections": "\(count)"]
                )
                await self.proxy.closeConnectionsGracefully(
                    count: count,
                    among: connections.notMarkedForClose,
                    onListener: listener
                )
            case .backOff(let rounds):
                self.logger.info(
                    "rebalancing: backing off because clients do not move to other hosts",
                    metadata: ["listener": "\(listener)", "backoff": "\(roundDuration * rounds)"]
                )
            }
        }
    }
}
