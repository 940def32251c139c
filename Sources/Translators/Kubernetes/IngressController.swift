package import ApusConfiguration
import FoundationEssentials
import Synchronization

/// Watches Ingresses and Gateways, applies their configuration to the node, and writes their status.
package final class IngressController: Sendable {
    /// Callbacks through which the controller reads and updates the running Apus node.
    package struct NodeCallbacks: Sendable {
        /// Returns the node's active configuration as loaded from its configuration file.
        package var fileConfiguration: @Sendable () -> Configuration
        /// Passes Kubernetes endpoints to service discovery as named backend lists.
        ///
        /// Each list replaces the previous one of that name, and a nil value removes it.
        package var supplyBackendLists: @Sendable ([String: [BackendListEntry]?]) -> Void
        /// Applies routes, pools and certificates.
        ///
        /// Returns false if the call must be retried.
        package var applySourceState: @Sendable (DynamicConfigSourceState) async -> Bool
        /// Returns the errors in the active configuration fragments.
        package var diagnostics: @Sendable () -> [DynamicConfigDiagnostic]
        /// Sends a query to one Apus cluster member, or to all, and returns the responses by member name.
        ///
        /// Nil unless cluster traffic is encrypted, because responses may contain Kubernetes Secrets.
        package var queryMembers: (@Sendable (_ query: [UInt8], _ member: String?) async -> [String: [UInt8]])?
        /// This node's name in the Apus cluster.
        package var memberName: String

        package init(
            memberName: String,
            fileConfiguration: @escaping @Sendable () -> Configuration,
            supplyBackendLists: @escaping @Sendable ([String: [BackendListEntry]?]) -> Void,
            applySourceState: @escaping @Sendable (DynamicConfigSourceState) async -> Bool,
            diagnostics: @escaping @Sendable () -> [DynamicConfigDiagnostic]
        ) {
            (
                self.memberName, self.fileConfiguration, self.supplyBackendLists, self.applySourceState,
                self.diagnostics
            ) = (
                memberName, fileConfiguration, supplyBackendLists, applySourceState, diagnostics
            )
        }
    }

    /// Regex and certificate validators, injected because this module does not depend on the modules that implement
    /// them.
    package struct Validators: Sendable {
        /// Returns the error in a PCRE2 regex, if any.
        var checkRegex: @Sendable (String) -> String?
        /// Returns the names that a certificate covers, or nil if it is unusable.
        var certificateHostnames: @Sendable (InMemoryCertificate) -> [String]?
        var isCABundleUsable: @Sendable (_ pem: [UInt8]) -> Bool
        /// Returns the time in Unix seconds at which the next CRL of a client certificate policy expires, if any.
        var nextCRLExpiry: @Sendable (ClientCertificatePolicy) -> Int?
        /// Returns the last Unix second before a certificate becomes valid or expires, if any.
        var nextValidityChange: @Sendable (InMemoryCertificate) -> Int?

        package init(
            checkRegex: @escaping @Sendable (String) -> String?,
            certificateHostnames: @escaping @Sendable (InMemoryCertificate) -> [String]?,
            isCABundleUsable: @escaping @Sendable ([UInt8]) -> Bool,
            nextCRLExpiry: @escaping @Sendable (ClientCertificatePolicy) -> Int?,
            nextValidityChange: @escaping @Sendable (InMemoryCertificate) -> Int?
        ) {
            (self.checkRegex, self.certificateHostnames) = (checkRegex, certificateHostnames)
            (self.isCABundleUsable, self.nextCRLExpiry) = (isCABundleUsable, nextCRLExpiry)
            self.nextValidityChange = nextValidityChange
        }
    }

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

    package init(_ source: KubernetesSourceSettings, apiClient: KubernetesClient, validators: Validators) {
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
        var state = translator.translate(objectCache.objects, after: KubernetesObjectChanges(), for: listeners)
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
        while await Self.sleepUnlessCancelled(for: delay) {
            delay = Self.objectCachePollInterval
            guard objectCache.hasSynced(watchedKinds) else { continue }
            let (listeners, problem) = (
                IngressRouteBuilder.Listener.ingressListeners(in: node.fileConfiguration()), self.apiServerErrorMessage
            )
            let mayWrite = areGatewayKindsInSync
            var changes = objectCache.update { $0.takeChanges() }
            translator.addCertificateValidityChanges(at: Int(Date().timeIntervalSince1970), to: &changes)
            let isSame =
                applied?.listeners == listeners && applied?.state.watchError == problem && applied?.mayWrite == mayWrite
            guard !changes.isEmpty || !isSame else { continue }
            let began = ContinuousClock.now
            let outcome = translator.translate(objectCache.objects, after: changes, for: listeners)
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
        return watches.first { $0.kindCacheName == kind }?.encodeClusterSyncPage(afterKey: words.dropFirst().joined())
    }

    private func queryMemberSyncStates(_ node: NodeCallbacks) async -> [String: MemberSyncState] {
        await node.queryMembers?(Array(Self.clusterMemberQueryPrefix.utf8), nil).compactMapValues {
            $0.first.flatMap(MemberSyncState.init)
        } ?? [:]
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
