import Backends
import Base
import Cluster
import Control
import Discovery
import Gossip
import Logging
import NIOCore
import Proxy
import Statistics

/// Sets, lists and removes operators' backend overrides, such as weights and drains, for the admin API.
struct BackendOverrideAdmin: Sendable {
    let cluster: ClusterService
    let discovery: Discovery
    let proxy: ProxyServer
    let logger: Logger

    /// Executes an admin command that sets or clears a backend's weight or drain override.
    func apply(_ command: BackendOverrideCommand) async -> AdminCommandOutcome {
        let (subject, value) = (command.overrideSubject, command.weightOrDrainFlag)
        // An override of a configured backend that resolves to several addresses applies to all of them.
        let backends = await self.proxy.report(ofBackend: command.backend, inPool: command.pool)
        let exists: Bool = backends?.contains { $0.isNamed(command.backend) } == true
        // A reset by address clears only an override of that address; the caller can then try the backend's name.
        let isOwnName: Bool =
            backends?.contains { [$0.name, $0.configuredEntryName].contains(command.backend) } == true
        var isKnown: Bool = value == nil ? isOwnName : exists
        // An override can be cleared even if its backend no longer exists.
        if !isKnown, value == nil {
            isKnown = await self.cluster.overrides().contains {
                $0.subject == subject || $0.currentSubjects.contains(subject)
            }
        }
        guard isKnown else {
            return .notFound(
                backends == nil
                    ? "no pool is named \(command.pool)"
                    : "pool \(command.pool) has no backend named \(command.backend)"
            )
        }
        let origin = self.discovery.origin(ofBackend: command.backend, inPool: command.pool)
        let expiry = command.overrideExpiry(now: WallClock.unixMilliseconds, origin: origin)
        if value != nil { await self.makeRoom() }

        var renamed: RenamedOverrides = await RenamedOverrides(changing: subject, in: self.cluster)
        if exists { await renamed.vacateSubject() }
        let targets: [BackendOverride.Target] = value == nil ? [] : await self.targets(of: subject)
        guard await self.cluster.setOverride(subject, value: value, expiry: expiry, targets: targets) else {
            return .unavailable("the node is starting or shutting down, or has too many overrides")
        }

        // A repeated drain leaves the first one, which members that still have the old names may depend on.
        if command.change != .drain(true) || command.expiresAfter != nil { await renamed.clearFormerNames() }
        if value == nil || subject.property == .weight, let backend = backends?.first {
            await self.clearAddressOverrides(of: backend, replacedBy: subject)
        }
        return await self.cluster.waitUntilOverridesSaved(.override).map { .notPersisted($0) } ?? .done
    }

    private func targets(of subject: BackendOverride.Subject) async -> [BackendOverride.Target] {
        (try? await self.proxy.controlLoop.submit { self.proxy.clusterBridge.targets(of: subject) }.get()) ?? []
    }

    /// Clears what was set for the sole address of a hostname, which would outrank a command for that hostname.
    private func clearAddressOverrides(of backend: BackendReport, replacedBy subject: BackendOverride.Subject) async {
        guard backend.name == subject.backend else { return }
        let replaced: [BackendOverride.Subject] = backend.resolvedAddresses.filter { $0 != subject.backend }.map {
            BackendOverride.Subject(pool: subject.pool, backend: $0, property: subject.property)
        }
        for other in await self.cluster.overrides() where other.currentSubjects.contains(where: replaced.contains) {
            _ = await self.cluster.setOverride(other.subject, value: nil)
        }
    }

    /// Clears the oldest drains and weights of backends that no longer exist, if the table is nearly full.
    ///
    /// It clears several, so that a member that misses some of these changes has room too.
    private func makeRoom() async {
        let batchSize: Int = 8
        let active: [BackendOverride] = await self.cluster.overrides().filter { $0.kind == .override }
        guard active.count + batchSize > GossipSettings().maxOverrides else { return }
        let present: Set<[String]> = Set(
            await self.proxy.report().pools.flatMap { pool in pool.backends.map { [pool.name, $0.name] } }
        )
        let candidates: [BackendOverride] =
            active
            .filter { !$0.currentSubjects.contains { present.contains([$0.pool, $0.backend]) } }
            .sorted { $0.isPermanent == $1.isPermanent ? $0.time < $1.time : $1.isPermanent }
        var cleared: Int = 0
        for candidate in candidates where cleared < batchSize {
            let subject: BackendOverride.Subject = candidate.currentSubjects[0]
            // An override may also name a backend by its address, or by a host name with several addresses.
            guard await self.proxy.report(ofBackend: subject.backend, inPool: subject.pool)?.isEmpty != false,
                await self.cluster.setOverride(candidate.subject, value: nil)
            else { continue }
            cleared += 1
            self.logger.notice(
                "override removed to make room: the backend no longer exists",
                metadata: ["pool": "\(subject.pool)", "backend": "\(subject.backend)"]
            )
        }
    }

    func report(where isIncluded: (BackendOverride.Subject) -> Bool = { _ in true }) async -> [BackendOverrideReport] {
        let now = WallClock.unixMilliseconds
        return await self.cluster.overrides().underCurrentNames.filter { isIncluded($0.subject) }.map {
            backendOverride in
            let subject = backendOverride.subject
            let isListed = self.discovery.origin(ofBackend: subject.backend, inPool: subject.pool) == .list
            let isAddition =
                subject.property == .presence && backendOverride.value != BackendOverride.removedFromPoolValue
            return BackendOverrideReport(
                backendOverride,
                endsWithAddress: isListed && !isAddition && !backendOverride.isPermanent,
                now: now
            )
        }
    }

    /// Removes all overrides of a backend.
    func removeOverrides(pool: String, backend: String) async -> AdminCommandOutcome {
        func isSelected(_ subject: BackendOverride.Subject) -> Bool {
            subject.pool == pool && subject.backend == backend
        }
        let active: [BackendOverride] = await self.cluster.overrides()
        let current: [BackendOverride] = active.filter { $0.currentSubjects.contains(where: isSelected) }
        let subjects: [BackendOverride.Subject] =
            current.isEmpty ? active.map(\.subject).filter(isSelected) : current.map(\.subject)
        guard !subjects.isEmpty else {
            return .notFound("\(pool)/\(backend) has no overrides; see apus overrides")
        }
        for subject in subjects {
            guard await self.cluster.setOverride(subject, value: nil) else {
                return .unavailable("the node is starting or shutting down")
            }
        }
        for kind in Set(subjects.map(\.property.kind)) {
            if let reason = await self.cluster.waitUntilOverridesSaved(kind) { return .notPersisted(reason) }
        }
        return .done
    }
}

extension [BackendOverride] {
    /// The newest override of each backend and property, sorted by the names that the backends have now.
    fileprivate var underCurrentNames: [BackendOverride] {
        var newest: [BackendOverride.Subject: BackendOverride] = [:]
        for var backendOverride in self {
            for subject in backendOverride.currentSubjects where newest[subject]?.supersedes(backendOverride) != true {
                backendOverride.subject = subject
                newest[subject] = backendOverride
            }
        }
        return newest.values.sorted { $0.subject < $1.subject }
    }
}

extension BackendOverrideReport {
    fileprivate init(_ backendOverride: BackendOverride, endsWithAddress: Bool, now: UInt64) {
        self.init()
        (self.pool, self.backend, self.originNode) = (
            backendOverride.subject.pool, backendOverride.subject.backend, backendOverride.originNodeName
        )
        switch backendOverride.subject.property {
        case .weight: (self.change, self.weight) = (.weight, backendOverride.value.map { Int($0) })
        case .drain: self.change = .drain
        case .presence where backendOverride.value == BackendOverride.removedFromPoolValue: self.change = .removed
        case .presence: (self.change, self.weight) = (.added, backendOverride.value.map { Int($0) })
        }
        self.createdAt = Double(backendOverride.time.milliseconds) / 1_000
        self.secondsUntilExpiry = backendOverride.remainingMilliseconds(at: now).map { Double($0) / 1_000 }
        self.expiresWhenBackendLeavesPool = endsWithAddress
    }
}
