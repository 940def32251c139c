import ApusConfiguration
import Backends
import Control
import Kubernetes
import NIOConcurrencyHelpers
import Proxy

/// Whether this node should receive traffic, and whether it works at all.
final class Readiness: Sendable {
    /// After this long without first health results or lists of backends the node is ready all the same: it answers 503 honestly, and
    /// a front that sees no ready node can do no better.
    static let firstResultsDeadline = Duration.seconds(10)
    /// A heartbeat older than this means that an event loop hangs.
    static let heartbeatAgeMax = Duration.seconds(10)

    private struct State {
        var areListenersOpen = false
        /// Whether the service manager was told that the node has started.
        var isStartTold = false
        var isDraining = false
        var isDrainedByOperator = false
        /// Whether the cluster's state was pulled.
        var isJoined = false
        /// Whether no member answers that could send that state.
        var isSilent = false
        /// The name by which the cluster knows this node, where another node has its own; nil otherwise.
        var otherName: String?
        /// Whether this node has the certificates that others have.
        var areCertificatesKnown = false
        /// Names that have none yet; nil where none are ordered.
        var pendingNames: [String]?
        /// Names whose last order failed.
        var failingNames: [String] = []
        /// Whether the node has once served what rollouts say; nil where its host takes none.
        var shared: ReadinessReport.Check?
        /// When the listeners were bound; nil before.
        var bound: ContinuousClock.Instant?
        var heartbeat = ContinuousClock.now
    }

    private let proxy: ProxyServer
    /// After this long without the cluster's state the node serves all the same, by the decisions that it kept; nil without a
    /// cluster.
    private let joinTimeout: Duration?
    private let unreadLists: @Sendable () -> [String]?
    private let ingresses: IngressController?
    private let state = NIOLockedValueBox(State())

    /// A node that is not ready yet.
    ///
    /// - Parameters:
    ///   - proxy: The data plane.
    ///   - part: Says whether it waits for the cluster's state and for the objects of Kubernetes, too.
    ///   - unreadLists: The lists of backends that were never read; nil when pools need none.
    init(proxy: ProxyServer, _ part: Node.ClusterPart, unreadLists: @escaping @Sendable () -> [String]?) {
        self.ingresses = part.ingresses
        self.proxy = proxy
        self.joinTimeout = part.configuration.cluster?.joinTimeout
        self.unreadLists = unreadLists
    }

    /// The cluster's state was pulled, or there is nobody to pull it from.
    func clusterJoined() {
        self.state.withLockedValue { $0.isJoined = true }
    }

    /// Nobody answers who could tell the cluster's state, so there is nothing to wait for.
    func clusterIsSilent() {
        self.state.withLockedValue { $0.isSilent = true }
    }

    /// Another node has this node's name, so the cluster knows this one under another.
    func renamed(_ name: String) {
        self.state.withLockedValue { $0.otherName = name }
    }

    /// This node has the certificates that the members have.
    func certificatesKnown() {
        self.state.withLockedValue { $0.areCertificatesKnown = true }
    }

    /// These names have no certificate yet, nil where none are ordered; and the last order of those has failed.
    func certificatesPending(_ names: [String]?, failing: [String]) {
        self.state.withLockedValue { ($0.pendingNames, $0.failingNames) = (names, failing) }
    }

    /// The node serves what rollouts say, or does not; once it has, it stays ready with what it has.
    func sharedConfiguration(isServed: Bool, _ detail: String) {
        self.state.withLockedValue { $0.shared = .init(ok: isServed || $0.shared?.ok == true, detail: detail) }
    }

    /// All listeners are bound; nobody accepts yet.
    func listenersBound() {
        self.state.withLockedValue {
            $0.bound = .now
            $0.heartbeat = .now
        }
    }

    func listenersOpened() {
        self.state.withLockedValue { $0.areListenersOpen = true }
    }

    /// The node has begun to shut down.
    func drainBegan() {
        self.state.withLockedValue { $0.isDraining = true }
    }

    /// An operator drains this node, or takes that back.
    func operatorDrains(_ isDraining: Bool) {
        self.state.withLockedValue { $0.isDrainedByOperator = isDraining }
    }

    /// Every event loop has answered.
    func heartbeat() {
        self.state.withLockedValue { $0.heartbeat = .now }
    }

    /// Whether the node shuts down, or an operator drains it.
    var isDraining: Bool { self.state.withLockedValue { $0.isDraining || $0.isDrainedByOperator } }

    /// The other instances of this host as the cluster knows them.
    var siblings: [Sibling] { self.proxy.cluster.siblings }

    /// Whether the node shuts down.
    var isEnding: Bool { self.state.withLockedValue { $0.isDraining } }

    /// Whether every event loop answered lately.
    var isLive: Bool {
        self.state.withLockedValue { $0.bound == nil || .now - $0.heartbeat < Self.heartbeatAgeMax }
    }

    /// Every check by name.
    var report: ReadinessReport {
        let state = self.state.withLockedValue { $0 }
        let unchecked = self.proxy.uncheckedCount
        let isDeadlineOver = Self.isOver(Self.firstResultsDeadline, since: state.bound)
        let criticalDown = self.proxy.criticalPoolsDown
        let broken = self.proxy.brokenListeners
        var checks: [String: ReadinessReport.Check] = [
            "configuration": .init(ok: true, detail: "applied"),
            "listeners": .init(
                ok: state.areListenersOpen && broken.isEmpty,
                detail: !state.areListenersOpen
                    ? "not open yet" : broken.isEmpty ? "open" : "broken: \(broken.joined(separator: ", "))"
            ),
            "health_results": .init(
                ok: unchecked == 0 || isDeadlineOver,
                detail: unchecked == 0 ? "all in" : "\(unchecked) backends not checked yet"
            ),
            "draining": .init(
                ok: !state.isDraining && !state.isDrainedByOperator,
                detail: state.isDraining ? "draining" : state.isDrainedByOperator ? "drained by an operator" : "no"
            ),
            "critical_pools": .init(
                ok: criticalDown.isEmpty,
                detail: criticalDown.isEmpty
                    ? "usable" : "no usable backend: \(criticalDown.joined(separator: ", "))"
            ),
        ]
        if let unread = self.unreadLists() {
            checks["backend_lists"] = .init(
                ok: unread.isEmpty || isDeadlineOver,
                detail: unread.isEmpty ? "read" : "never read: \(Self.list(unread))"
            )
        }
        // It has no deadline: a node without routes would answer 404, which no front takes for a failure.
        checks["kubernetes"] = self.ingresses.map(\.readiness).map { .init(ok: $0.isReady, detail: $0.detail) }
        checks["rollout"] = state.shared
        if self.joinTimeout != nil {
            // A node that loses the cluster later stays ready, and so does one that never finds it.
            checks["cluster"] = .init(
                ok: self.knowsDecisions(state),
                detail: state.isJoined ? "joined" : "no member has answered yet"
            )
            checks["name"] = .init(
                ok: true,
                detail: state.otherName.map { "another node has this name, so this one is \($0): rename one" }
                    ?? "unique"
            )
        }
        if let pending = state.pendingNames {
            let failing = state.failingNames.isEmpty ? "" : "; the last order failed: \(Self.list(state.failingNames))"
            let detail = (pending.isEmpty ? "all there" : "pending: \(Self.list(pending))") + failing
            checks["certificates"] = .init(ok: self.knowsCertificates(state), detail: detail)
        }
        return ReadinessReport(checks: checks)
    }

    private static func list(_ names: [String]) -> String {
        names.prefix(5).joined(separator: ", ") + (names.count > 5 ? " and \(names.count - 5) more" : "")
    }

    /// Whether the certificates are here that the members have; one that nobody has does not make a node unready.
    private func knowsCertificates(_ state: State) -> Bool {
        state.pendingNames == nil || state.areCertificatesKnown
            || Self.isOver(self.joinTimeout ?? .zero, since: state.bound)
    }

    /// Whether the cluster's decisions are in force, as far as somebody living can tell them.
    private func knowsDecisions(_ state: State) -> Bool {
        guard let joinTimeout = self.joinTimeout else { return true }
        return state.isJoined || state.isSilent || Self.isOver(joinTimeout, since: state.bound)
    }

    private static func isOver(_ time: Duration, since begin: ContinuousClock.Instant?) -> Bool {
        begin.map { .now - $0 > time } ?? false
    }

    /// Waits until requests can be served, or the deadlines for that have passed.
    ///
    /// A node that accepted earlier would answer 503, while clients can wait in the kernel's queue, and siblings on the same
    /// socket can serve them.
    func untilServing() async throws {
        while true {
            let state = self.state.withLockedValue { $0 }
            let canServe = self.proxy.canServe && self.unreadLists()?.isEmpty != false
            let hasResults = canServe || Self.isOver(Self.firstResultsDeadline, since: state.bound)
            if hasResults, self.knowsDecisions(state), self.knowsCertificates(state) { return }
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    /// Waits until the listeners are open and the first health results are in, or their deadline has passed.
    func untilStarted() async throws {
        while !self.report.isStarted { try await Task.sleep(for: .milliseconds(10)) }
    }

    /// The service manager knows that the node has started.
    func startTold() {
        self.state.withLockedValue { $0.isStartTold = true }
    }

    /// Waits until the service manager knows that the node has started, or until the node ends.
    func untilStartToldOrEnding() async {
        while self.state.withLockedValue({ !$0.isDraining && !$0.isStartTold }) {
            guard (try? await Task.sleep(for: .milliseconds(10))) != nil else { return }
        }
    }

    /// Waits until the node is ready.
    func untilReady() async throws {
        while !self.report.ready { try await Task.sleep(for: .milliseconds(10)) }
    }
}

extension ReadinessReport {
    /// Whether all is done that a start takes.
    fileprivate var isStarted: Bool {
        ["configuration", "listeners", "health_results", "backend_lists", "cluster"].allSatisfy {
            self.checks[$0]?.ok ?? true
        }
    }
}
