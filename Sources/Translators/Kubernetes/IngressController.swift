package import ApusConfiguration
import Base
package import ConfigurationReader
import FoundationEssentials
import Synchronization

/// Watches Ingresses and Gateways, applies their configuration to the node, and writes their status.
package final class IngressController: Sendable {
    private struct State {
        /// The Service ports in use, by the `namespace/name` of each Service that they depend on.
        var portsByService: [String: Set<ServicePort>] = [:]
        /// The Service ports that the latest Kubernetes configuration uses.
        ///
        /// `obsoletePorts` has those that only older pools use.
        var requiredServicePorts = CopyOnWriteShardedTable<TranslatedKubernetesConfig.RefCountedServicePort>()
        var obsoletePorts: Set<ServicePort> = []
        /// The `namespace/name` of each served Ingress.
        ///
        /// Nil until the first configuration is applied.
        var servedIngressKeys: CopyOnWriteShardedTable<String>?
        /// Pending API writes for the active Gateways and routes.
        var pendingAPIWrites: [any PendingAPIWrite] = []
        /// The error from the last failed Kubernetes status or event write, and the time until which it is reported.
        var lastWriteFailure: (text: String, until: ContinuousClock.Instant)?
    }

    /// How often the cache of Kubernetes objects is polled for changes.
    private static let objectCachePollInterval = Duration.milliseconds(50)
    /// After a configuration update, the controller waits this many times as long as the update took, to batch further
    /// changes.
    private static let batchDelayToUpdateTimeRatio = 16
    /// The shortest pause after an update, about half of whose cost is independent of the number of changes.
    private static let minUpdateBatchDelay: Duration = .milliseconds(250)
    private static let maxUpdateBatchDelay = Duration.seconds(5)

    private let sourceSettings: KubernetesSourceSettings
    private let apiClient: KubernetesClient
    private let validators: Validators
    private let objectCache = KubernetesObjectCache()
    private let watches: [any ResourceWatch]
    private let watchedKinds: [String]
    private let state = Mutex(State())
    private let reservations: HostReservationStore

    package init(
        _ source: KubernetesSourceSettings,
        apiClient: KubernetesClient,
        validators: Validators,
        reservationFile: String
    ) {
        reservations = HostReservationStore(path: reservationFile)
        (self.sourceSettings, self.apiClient, self.validators) = (source, apiClient, validators)
        watches = source.makeResourceWatches(updating: objectCache)
        watchedKinds = watches.map(\.kindCacheName)
    }

    /// Whether the initial Kubernetes configuration has been applied, with a description of the sync state.
    package var readiness: (isReady: Bool, detail: String) {
        let problem = objectCache.watchError.map { "the API server \($0)" }
        guard state.withLock({ $0.servedIngressKeys != nil }) else {
            return (false, problem ?? "waiting for the initial sync with the API server")
        }
        return (true, problem.map { "using the last known state; \($0)" } ?? "up to date")
    }

    /// Lists and translates all objects once, for a configuration check.
    package func fetchOnce(for fileConfiguration: Configuration) async -> DynamicConfigSourceState {
        do throws(KubernetesAPIError) {
            for watch in watches { _ = try await watch.listReturningResourceVersion(using: apiClient) }
        } catch {
            return DynamicConfigSourceState(watchError: "the API server \(error.message)")
        }
        var translator = KubernetesObjectTranslator(sourceSettings, checks: validators)
        let listeners = IngressRouteBuilder.Listener.ingressListeners(in: fileConfiguration)
        await reservations.load(isReadOnly: true)
        var state = translator.translate(objectCache.objects, after: takeChanges(for: &translator), for: listeners)
            .fragmentsAndDiagnostics
        state.watchError = apiServerErrorMessage
        return state
    }

    /// Runs the controller until the task is cancelled.
    package func run(for node: NodeCallbacks) async {
        await withTaskGroup(of: Void.self) { group in
            for watch in watches { group.addTask { await watch.run(using: self.apiClient) } }
            group.addTask { await self.runStatusReporter(node) }
            group.addTask { await self.runTranslationLoop(for: node) }
            group.addTask { await self.followReservationsOfMembers(node) }
            group.addTask {
                repeat {
                    await self.reservations.save(reportingTo: node.stateFileProblems)
                } while await Self.sleepUnlessCancelled(for: .milliseconds(500))
            }
            group.addTask { await self.copyObjectsFromMembers(node) }
            while await Self.sleepUnlessCancelled(for: Self.objectCachePollInterval) {
                self.publishChangedBackends(to: node)
            }
        }
    }

    /// Sleeps, and returns false if the task is cancelled.
    private static func sleepUnlessCancelled(for duration: Duration) async -> Bool {
        (try? await Task.sleep(for: duration)) != nil
    }

    // MARK: Routes

    private func runTranslationLoop(for node: NodeCallbacks) async {
        var translator = KubernetesObjectTranslator(sourceSettings, checks: validators)
        var applied: (state: DynamicConfigSourceState, listeners: [IngressRouteBuilder.Listener], mayWrite: Bool)?
        var delay = Self.objectCachePollInterval
        await reservations.load()
        while !objectCache.hasSynced(watchedKinds), await Self.sleepUnlessCancelled(for: delay) {}
        await queryReservations(node)
        while await Self.sleepUnlessCancelled(for: delay) {
            delay = Self.objectCachePollInterval
            guard objectCache.hasSynced(watchedKinds) else { continue }
            let (listeners, problem) = (
                IngressRouteBuilder.Listener.ingressListeners(in: node.fileConfiguration()), self.apiServerErrorMessage
            )
            let mayWrite = areGatewayKindsInSync
            let changes = takeChanges(for: &translator)
            let isSame =
                applied?.listeners == listeners && applied?.state.watchError == problem && applied?.mayWrite == mayWrite
            guard !changes.isEmpty || !isSame else { continue }
            let began = ContinuousClock.now
            let outcome = translator.translate(objectCache.objects, after: changes, for: listeners)
            reservations.publish(translator.hostReservations)
            var added = outcome.fragmentsAndDiagnostics
            added.watchError = problem
            // Give service discovery the endpoints before the new pools are applied. Old pools keep their backends
            // until they are removed.
            publishBackendsForNewPorts(outcome.servicePorts, to: node)
            if added == applied?.state ? true : await node.applySourceState(added) {
                let isFirst = state.withLock { state in
                    defer {
                        (state.servedIngressKeys, state.pendingAPIWrites) = (
                            outcome.servedIngressKeys, mayWrite ? outcome.pendingAPIWrites : []
                        )
                    }
                    return state.servedIngressKeys == nil
                }
                removeUnusedBackendLists(node)
                applied = (added, listeners, mayWrite)
                if !isFirst {
                    let pause: Duration = (.now - began) * Self.batchDelayToUpdateTimeRatio
                    delay = min(max(pause, Self.minUpdateBatchDelay), Self.maxUpdateBatchDelay)
                }
            } else {
                (applied, delay) = (nil, .seconds(1))
            }
        }
    }

    /// Returns the changes since the last call, including those that time and other members have caused.
    private func takeChanges(for translator: inout KubernetesObjectTranslator) -> KubernetesObjectChanges {
        var changes: KubernetesObjectChanges = objectCache.update { $0.takeChanges() }
        let now: Int = Int(Date().timeIntervalSince1970)
        if let received = reservations.takeReceived() { translator.adopt(received, at: now, &changes) }
        translator.advanceTime(to: now, &changes)
        return changes
    }

    private var apiServerErrorMessage: String? {
        if let problem = objectCache.watchError { return "the API server \(problem); using the last known state" }
        if let (text, until) = state.withLock({ $0.lastWriteFailure }), until > .now {
            return "the API server \(text); Apus cannot update resource statuses or record Events"
        }
        // A cluster without Gateway API is normal, but missing RBAC permissions are an error.
        let forbidden = listErrorsByRequiredGatewayKind.filter { $0.value.status == 403 }.min { $0.key < $1.key }
        return forbidden.map { "the API server \($0.value.message); Gateways are not kept up to date" }
    }

    /// The list errors of the Gateway API resource kinds that HTTP routing depends on, such as Gateway and HTTPRoute.
    ///
    /// Errors for the other kinds, such as TCPRoute, appear in each Gateway's status instead.
    private var listErrorsByRequiredGatewayKind: [String: KubernetesAPIError] {
        objectCache.errorsByUnavailableKind.filter { !GatewayAPI.kindsNotRequiredForHTTP.contains($0.key) }
    }

    /// Whether the Gateway API resource kinds that HTTP routing depends on are in sync with the API server.
    ///
    /// With an incomplete cache, Apus would write wrong statuses and delete the Services of existing Gateways.
    private var areGatewayKindsInSync: Bool {
        // Releases of Gateway API before 1.1 have no GRPCRoute.
        sourceSettings.gateways != nil && objectCache.hasLiveWatches(watchedKinds)
            && listErrorsByRequiredGatewayKind.allSatisfy {
                $0.key == GRPCRoute.resource.name && $0.value.status == 404
            }
    }

    // MARK: Backends

    /// Passes the endpoints of newly referenced Service ports to service discovery as backend lists.
    private func publishBackendsForNewPorts(
        _ ports: CopyOnWriteShardedTable<TranslatedKubernetesConfig.RefCountedServicePort>,
        to node: NodeCallbacks
    ) {
        state.withLock { state in
            var lists: [String: [BackendListEntry]?] = [:]
            let objects = objectCache.objects
            for name in ports.names(differingFrom: state.requiredServicePorts) {
                guard let port = ports[name]?.port else {
                    if let former = state.requiredServicePorts[name] { state.obsoletePorts.insert(former.port) }
                    continue
                }
                state.obsoletePorts.remove(port)
                guard state.portsByService[port.serviceKey]?.contains(port) != true else { continue }
                for service in port.referencedServiceKeys { state.portsByService[service, default: []].insert(port) }
                lists[name] = port.backends(in: objects, using: sourceSettings)
            }
            state.requiredServicePorts = ports
            if !lists.isEmpty { node.supplyBackendLists(lists) }
        }
    }

    /// Removes the backend lists that no active pool needs.
    private func removeUnusedBackendLists(_ node: NodeCallbacks) {
        state.withLock { state in
            var lists: [String: [BackendListEntry]?] = [:]
            for port in state.obsoletePorts {
                for service in port.referencedServiceKeys {
                    state.portsByService[service]?.remove(port)
                    if state.portsByService[service]?.isEmpty == true { state.portsByService[service] = nil }
                }
                lists[port.backendListName] = .some(nil)
            }
            state.obsoletePorts = []
            if !lists.isEmpty { node.supplyBackendLists(lists) }
        }
    }

    /// Sends updated backend lists to service discovery, only for the Services whose endpoints changed.
    private func publishChangedBackends(to node: NodeCallbacks) {
        // Publish while holding the lock, so that an older backend list cannot replace a newer one.
        state.withLock { state in
            let lists = objectCache.update { [ports = state.portsByService] objects in
                defer { objects.servicesWithBackendChanges = [] }
                let changed = objects.servicesWithBackendChanges.flatMap { ports[$0] ?? [] }
                return changed.map { ($0.backendListName, Optional($0.backends(in: objects, using: sourceSettings))) }
            }
            if !lists.isEmpty { node.supplyBackendLists(Dictionary(lists) { $1 }) }
        }
    }

    // MARK: Reports

    private func runStatusReporter(_ node: NodeCallbacks) async {
        var reporter = IngressStatusReporter(sourceSettings)
        while await Self.sleepUnlessCancelled(for: .seconds(1)) {
            guard objectCache.hasLiveWatches(watchedKinds),
                case (let served?, let writes) = state.withLock({ ($0.servedIngressKeys, $0.pendingAPIWrites) })
            else { continue }
            let due = reporter.dueWrites(
                ingressKeys: Array(served),
                pendingWrites: writes,
                diagnostics: node.diagnostics(),
                in: objectCache.objects
            )
            guard !due.isEmpty else { continue }
            // Of the Apus cluster members that are in sync with the API server, only the one whose name sorts first
            // writes statuses. Two writers during a network partition are harmless.
            guard await !queryMemberSyncStates(node).contains(where: { $0.value == .live && $0.key < node.memberName })
            else {
                _ = await Self.sleepUnlessCancelled(for: .seconds(4))
                continue
            }
            for report in due.prefix(500) where !Task.isCancelled {
                let failure = await reporter.send(report, using: apiClient)
                if let failure {
                    state.withLock {
                        $0.lastWriteFailure = (
                            failure.message, .now + IngressStatusReporter.failedWriteRetryInterval * 2
                        )
                    }
                    // Skip the remaining writes only if the API server as a whole is failing, not if it rejected one
                    // object.
                    if [nil, 401, 429, 503].contains(failure.status) { break }
                }
                if let gateway = report.owningGateway {
                    objectCache.update { $0.recordServiceWrite(forGateway: gateway, error: failure?.message) }
                }
            }
        }
    }
}

// MARK: Members

extension IngressController {
    /// Whether a cluster member's Kubernetes objects are in sync with the API server.
    private enum MemberSyncState: UInt8 {
        /// The Apus cluster member has only the Kubernetes objects from its last successful sync.
        case stale = 1
        case live = 2
    }

    /// The prefix that marks a query to another Apus cluster member for its Kubernetes objects.
    ///
    /// It may be followed by a resource kind and, for pagination, the last object key received.
    private static let clusterMemberQueryPrefix = "kubernetes 1"
    /// The word that replaces the resource kind in a query for host reservations.
    private static let reservationsQuery: String = "host-reservations"

    /// Responds to another Apus cluster member's query for cached Kubernetes objects.
    ///
    /// Returns nil for unrelated queries, or before the first sync with the API server.
    package func respondToMemberQuery(_ query: [UInt8]) -> [UInt8]? {
        guard query.starts(with: Self.clusterMemberQueryPrefix.utf8), objectCache.hasSynced(watchedKinds) else {
            return nil
        }
        let words = String(decoding: query.dropFirst(Self.clusterMemberQueryPrefix.utf8.count), as: UTF8.self).split(
            separator: " "
        )
        guard let kind = words.first else {
            return [(objectCache.hasLiveWatches(watchedKinds) ? MemberSyncState.live : .stale).rawValue]
        }
        if kind == Self.reservationsQuery {
            return reservations.response(isInSync: objectCache.hasLiveWatches(watchedKinds))
        }
        return watches.first { $0.kindCacheName == kind }?.encodeClusterSyncPage(afterKey: words.dropFirst().joined())
    }

    private func queryMemberSyncStates(_ node: NodeCallbacks) async -> [String: MemberSyncState] {
        await node.queryMembers?(Array(Self.clusterMemberQueryPrefix.utf8), nil).compactMapValues {
            $0.first.flatMap(MemberSyncState.init)
        } ?? [:]
    }

    /// Asks the members for their host reservations, and returns whether any responded.
    @discardableResult
    private func queryReservations(_ node: NodeCallbacks) async -> Bool {
        guard sourceSettings.hostExclusivity != .shared, let queryMembers = node.queryMembers else { return false }
        let query: [UInt8] = Array("\(Self.clusterMemberQueryPrefix) \(Self.reservationsQuery)".utf8)
        return reservations.receive(await queryMembers(query, nil), ownName: node.memberName)
    }

    private func followReservationsOfMembers(_ node: NodeCallbacks) async {
        // A new node may join the cluster only after its first translation, and is ready from then on.
        for _ in 0..<50 {
            guard await Self.sleepUnlessCancelled(for: .milliseconds(200)), await !queryReservations(node) else {
                break
            }
        }
        while await Self.sleepUnlessCancelled(for: .seconds(10)) { await queryReservations(node) }
    }

    /// Copies Kubernetes objects from another cluster member if this node cannot reach the API server.
    private func copyObjectsFromMembers(_ node: NodeCallbacks) async {
        guard let queryMembers = node.queryMembers else { return }
        // Give an unresponsive API server a few seconds at startup.
        let deadline = ContinuousClock.now + .seconds(3)
        while await Self.sleepUnlessCancelled(
            for: objectCache.hasSynced(watchedKinds) ? .seconds(10) : .milliseconds(500)
        ) {
            let isKnown = objectCache.hasSynced(watchedKinds)
            guard !objectCache.hasLiveWatches(watchedKinds),
                objectCache.watchError != nil || !isKnown && .now > deadline
            else {
                continue
            }
            let useful = await queryMemberSyncStates(node).filter { !isKnown || $0.value == .live }
            guard let member = useful.shuffled().max(by: { $0.value.rawValue < $1.value.rawValue })?.key else {
                continue
            }
            for watch in watches {
                let isCopied = await watch.copyObjectsFromClusterMember { key in
                    let query = Array("\(Self.clusterMemberQueryPrefix) \(watch.kindCacheName) \(key)".utf8)
                    if let page = await queryMembers(query, member)[member] { return page }
                    // Members ignore queries for resource kinds that they do not watch, such as TCPRoute.
                    // If the member is reachable but ignores a second query too, treat the list as empty.
                    guard key.isEmpty, GatewayAPI.kindsNotRequiredForHTTP.contains(watch.kindCacheName),
                        !objectCache.hasSynced([watch.kindCacheName]),
                        await queryMemberSyncStates(node)[member] != nil
                    else { return nil }
                    return await queryMembers(query, member)[member] ?? Array("[]".utf8)
                }
                if !isCopied { break }
            }
        }
    }
}
