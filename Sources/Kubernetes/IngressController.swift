package import ApusConfiguration
import Synchronization

/// Has a node serve the Ingresses and Gateways of an API server: it follows the objects, translates them, and reports back.
package final class IngressController: Sendable {
    /// What the controller needs of its node.
    package struct Node: Sendable {
        /// The configuration in force, as the file has it.
        package var file: @Sendable () -> Configuration
        /// Replaces lists of backends, by name; nil forgets one.
        package var supply: @Sendable ([String: [ListedBackend]?]) -> Void
        /// Puts routes, pools and certificates in force; false where that has to be tried again.
        package var apply: @Sendable (SourceState) async -> Bool
        /// All that is wrong with what is in force.
        package var faults: @Sendable () -> [PartFault]
        /// Asks one member of the cluster, or all, and returns the answers by their names; nil where none may be asked.
        package var ask: (@Sendable (_ question: [UInt8], _ member: String?) async -> [String: [UInt8]])?
        /// Its own name among them.
        package var name: String

        package init(
            name: String,
            file: @escaping @Sendable () -> Configuration,
            supply: @escaping @Sendable ([String: [ListedBackend]?]) -> Void,
            apply: @escaping @Sendable (SourceState) async -> Bool,
            faults: @escaping @Sendable () -> [PartFault]
        ) {
            (self.name, self.file, self.supply, self.apply, self.faults) = (name, file, supply, apply, faults)
        }
    }

    /// What the translations ask of modules that this one does not have.
    package struct Checks: Sendable {
        /// Gives what is wrong with a PCRE2 expression.
        var regex: @Sendable (String) -> String?
        var isUsable: @Sendable (SuppliedCertificate) -> Bool

        package init(
            regex: @escaping @Sendable (String) -> String?,
            isUsable: @escaping @Sendable (SuppliedCertificate) -> Bool
        ) {
            (self.regex, self.isUsable) = (regex, isUsable)
        }
    }

    private struct State {
        /// By the key of a Service, the ports that pools need and that depend on it.
        var ports: [String: Set<ServicePort>] = [:]
        /// The ports of the last translation, and those that only pools before it need.
        var needed = ShardedTable<Translation.PortUse>()
        var unneeded: Set<ServicePort> = []
        /// Keys of the Ingresses that are served; nil until all objects are in force for the first time.
        var served: ShardedTable<String>?
        /// What has to be written of the Gateways and routes that are in force.
        var writes: [any PendingWrite] = []
        /// Why a status or an event was last not written, and until when that is said.
        var writeTrouble: (text: String, until: ContinuousClock.Instant)?
    }

    /// Between two looks at what has changed.
    private static let interval = Duration.milliseconds(50)
    /// A change of routes is followed by a pause of so many times the time that it took, in which further ones gather.
    private static let pauseFactor = 16
    private static let pauseMax = Duration.seconds(5)

    private let source: KubernetesSource
    private let server: APIServer
    private let checks: Checks
    private let store = ObjectStore()
    private let watches: [any KindWatch]
    private let kinds: [String]
    private let state = Mutex(State())

    package init(_ source: KubernetesSource, server: APIServer, checks: Checks) {
        (self.source, self.server, self.checks) = (source, server, checks)
        watches = source.watches(into: store)
        kinds = watches.map(\.name)
    }

    /// Whether the objects are in force, so that the node knows what to answer; and in words how it came by them.
    package var readiness: (isReady: Bool, detail: String) {
        let trouble = store.trouble.map { "the API server \($0)" }
        guard state.withLock({ $0.served != nil }) else { return (false, trouble ?? "reading the objects") }
        return (true, trouble.map { "as last known; \($0)" } ?? "up to date")
    }

    /// What all objects add now, for a check.
    package func look(for file: Configuration) async -> SourceState {
        do throws(APIFailure) {
            for watch in watches { _ = try await watch.list(from: server) }
        } catch {
            return SourceState(trouble: "the API server \(error.text)")
        }
        var translator = ObjectTranslator(source, checks: checks)
        let listeners = IngressSite.Listener.all(of: file)
        var state = translator.translate(store.objects, after: ObjectChanges(), for: listeners).state
        state.trouble = trouble
        return state
    }

    /// Works until it is cancelled.
    package func run(for node: Node) async {
        // Requests to the server end by their timeouts alone, for which the node's end does not wait.
        let requests = watches.map { watch in Task { await watch.follow(self.server) } } + [Task { await report(node) }]
        defer { for task in requests { task.cancel() } }
        await withTaskGroup(of: Void.self) { group in
            group.addTask { await self.translate(for: node) }
            group.addTask { await self.copyFromMembers(node) }
            while await Self.pause(Self.interval) { self.supplyChanges(to: node) }
        }
    }

    /// False when the task is cancelled.
    private static func pause(_ time: Duration) async -> Bool { (try? await Task.sleep(for: time)) != nil }

    // MARK: Routes

    private func translate(for node: Node) async {
        var translator = ObjectTranslator(source, checks: checks)
        var applied: (state: SourceState, listeners: [IngressSite.Listener], mayWrite: Bool)?
        var pause = Self.interval
        while await Self.pause(pause) {
            pause = Self.interval
            guard store.knows(kinds) else { continue }
            let (listeners, trouble) = (IngressSite.Listener.all(of: node.file()), self.trouble)
            let mayWrite = knowsGateways
            let changes = store.change { $0.takeChanges() }
            let isSame =
                applied?.listeners == listeners && applied?.state.trouble == trouble && applied?.mayWrite == mayWrite
            guard !changes.isEmpty || !isSame else { continue }
            let began = ContinuousClock.now
            let outcome = translator.translate(store.objects, after: changes, for: listeners)
            var added = outcome.state
            added.trouble = trouble
            // New pools find their backends there, and old ones keep theirs until they are gone.
            need(outcome.ports, node)
            if added == applied?.state ? true : await node.apply(added) {
                let isFirst = state.withLock { state in
                    defer { (state.served, state.writes) = (outcome.served, mayWrite ? outcome.writes : []) }
                    return state.served == nil
                }
                forgetUnneeded(node)
                applied = (added, listeners, mayWrite)
                if !isFirst { pause = min(max(pause, (.now - began) * Self.pauseFactor), Self.pauseMax) }
            } else {
                (applied, pause) = (nil, .seconds(1))
            }
        }
    }

    private var trouble: String? {
        if let trouble = store.trouble { return "the API server \(trouble); all stays as it was last known" }
        if let (text, until) = state.withLock({ $0.writeTrouble }), until > .now {
            return "the API server \(text); statuses or events are not written"
        }
        // A cluster without Gateway API is usual, and missing rights are a mistake.
        let forbidden = store.refusals.filter { $0.value.status == 403 }.min { $0.key < $1.key }
        return forbidden.map { "the API server \($0.value.text); Gateways are not kept up to date" }
    }

    /// Whether the server tells all objects of Gateway API: without some, statuses would be wrong and Services deleted.
    private var knowsGateways: Bool {
        // Releases of Gateway API before 1.1 have no GRPCRoute.
        source.gateways != nil && store.isLive(kinds)
            && store.refusals.allSatisfy { $0.key == GRPCRoute.resource.name && $0.value.status == 404 }
    }

    // MARK: Backends

    /// Supplies the lists of ports that are new.
    private func need(_ ports: ShardedTable<Translation.PortUse>, _ node: Node) {
        state.withLock { state in
            var lists: [String: [ListedBackend]?] = [:]
            let objects = store.objects
            for name in ports.names(differingFrom: state.needed) {
                guard let port = ports[name]?.port else {
                    if let former = state.needed[name] { state.unneeded.insert(former.port) }
                    continue
                }
                state.unneeded.remove(port)
                guard state.ports[port.service]?.contains(port) != true else { continue }
                for service in port.services { state.ports[service, default: []].insert(port) }
                lists[name] = port.backends(in: objects, by: source)
            }
            state.needed = ports
            if !lists.isEmpty { node.supply(lists) }
        }
    }

    /// Takes back the lists of ports that no pool in force needs.
    private func forgetUnneeded(_ node: Node) {
        state.withLock { state in
            var lists: [String: [ListedBackend]?] = [:]
            for port in state.unneeded {
                for service in port.services {
                    state.ports[service]?.remove(port)
                    if state.ports[service]?.isEmpty == true { state.ports[service] = nil }
                }
                lists[port.name] = .some(nil)
            }
            state.unneeded = []
            if !lists.isEmpty { node.supply(lists) }
        }
    }

    /// Supplies the lists of the Services whose endpoints have changed; it costs nothing for all others.
    private func supplyChanges(to node: Node) {
        // Under the lock, so that no older list overtakes a newer one.
        state.withLock { state in
            let lists = store.change { [ports = state.ports] objects in
                defer { objects.changedServices = [] }
                let changed = objects.changedServices.flatMap { ports[$0] ?? [] }
                return changed.map { ($0.name, Optional($0.backends(in: objects, by: source))) }
            }
            if !lists.isEmpty { node.supply(Dictionary(lists) { $1 }) }
        }
    }

    // MARK: Reports

    private func report(_ node: Node) async {
        var reporter = IngressReporter(source)
        while await Self.pause(.seconds(1)) {
            guard store.isLive(kinds), case (let served?, let writes) = state.withLock({ ($0.served, $0.writes) })
            else { continue }
            let due = reporter.due(served: Array(served), writes: writes, faults: node.faults(), in: store.objects)
            guard !due.isEmpty else { continue }
            // Of the members that hear from the server, the first by name writes; two writers in a split do no harm.
            guard await !members(node).contains(where: { $0.value == .live && $0.key < node.name }) else {
                _ = await Self.pause(.seconds(4))
                continue
            }
            for report in due.prefix(500) where !Task.isCancelled {
                guard let failure = await reporter.send(report, to: server) else { continue }
                state.withLock { $0.writeTrouble = (failure.text, .now + IngressReporter.retryInterval * 2) }
                break
            }
        }
    }
}

// MARK: Members

extension IngressController {
    /// How well a member knows the objects.
    private enum Knowledge: UInt8 {
        /// As they were when it last heard of them.
        case old = 1
        case live = 2
    }

    /// How questions to members begin; the kind and the last key that is known follow, or nothing.
    private static let question = "kubernetes 1"

    /// Answers a member's question; nil for other questions, and while this node knows nothing.
    package func answer(_ question: [UInt8]) -> [UInt8]? {
        guard question.starts(with: Self.question.utf8), store.knows(kinds) else { return nil }
        let words = String(decoding: question.dropFirst(Self.question.utf8.count), as: UTF8.self).split(separator: " ")
        guard let kind = words.first else { return [(store.isLive(kinds) ? Knowledge.live : .old).rawValue] }
        return watches.first { $0.name == kind }?.page(after: words.dropFirst().joined())
    }

    private func members(_ node: Node) async -> [String: Knowledge] {
        await node.ask?(Array(Self.question.utf8), nil).compactMapValues { $0.first.flatMap(Knowledge.init) } ?? [:]
    }

    /// Gets all objects from a member while the server does not tell them: at the start, and where only this node is cut off.
    private func copyFromMembers(_ node: Node) async {
        guard let ask = node.ask else { return }
        // A server that is silent has a few seconds at the start.
        let patience = ContinuousClock.now + .seconds(3)
        while await Self.pause(store.knows(kinds) ? .seconds(10) : .milliseconds(500)) {
            let isKnown = store.knows(kinds)
            guard !store.isLive(kinds), store.trouble != nil || !isKnown && .now > patience else { continue }
            let useful = await members(node).filter { !isKnown || $0.value == .live }
            guard let member = useful.shuffled().max(by: { $0.value.rawValue < $1.value.rawValue })?.key else {
                continue
            }
            for watch in watches {
                let isCopied = await watch.copy {
                    await ask(Array("\(Self.question) \(watch.name) \($0)".utf8), member)[member]
                }
                if !isCopied { break }
            }
        }
    }
}
