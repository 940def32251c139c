import ApusConfiguration
import Control
import Discovery
import Logging
import NIOConcurrencyHelpers
import NIOPosix
import Proxy
import Routing
import Statistics
import Systemd

/// Applies a new configuration to the running node, whole or not at all.
final class Reload: Sendable {
    /// Reasons of a refusal that are logged, at most.
    private static let loggedMax = 100
    /// A thread of its own for reading configurations: a long one takes time, in which other threads have requests to serve.
    private static let reader = {
        let thread = NIOThreadPool(numberOfThreads: 1)
        thread.start()
        return thread
    }()

    private let proxy: ProxyServer
    private let discovery: Discovery
    private let readiness: Readiness
    private let logger: Logger
    private let load: @Sendable () throws(BadConfiguration) -> Configuration
    private let readKeys: @Sendable () throws -> @Sendable () -> Void
    private let present: NIOLockedValueBox<JoinedConfiguration>
    /// What is wrong with what others than the file add, for reports.
    private let faults: NIOLockedValueBox<[OriginFault]>
    private let unused = NIOLockedValueBox<UnusedContainers?>(nil)
    /// By source, why its last change was not applied.
    private let refusals = NIOLockedValueBox<[PartSource: String]>([:])
    private let line = SingleFile()

    /// What a reload works with.
    ///
    /// `load`: Reads the configuration anew. `readKeys`: Reads the cluster's keys anew; the returned function puts them in
    /// force.
    init(
        of proxy: ProxyServer,
        discovery: Discovery,
        readiness: Readiness,
        configuration: JoinedConfiguration,
        faults: NIOLockedValueBox<[OriginFault]>,
        logger: Logger,
        load: @escaping @Sendable () throws(BadConfiguration) -> Configuration,
        readKeys: @escaping @Sendable () throws -> @Sendable () -> Void
    ) {
        self.proxy = proxy
        self.discovery = discovery
        self.readiness = readiness
        self.logger = logger
        self.load = load
        self.readKeys = readKeys
        self.present = NIOLockedValueBox(configuration)
        self.faults = faults
        self.report(configuration.faults, known: [])
    }

    /// How the node ends, as of the configuration in force.
    var drain: Configuration.Drain { self.present.withLockedValue { $0.file.drain } }

    /// Where certificates come from, as of the configuration in force.
    var certificates: Certificates? { self.present.withLockedValue { $0.file.certificates } }

    /// Whose containers add to the configuration in force; nil for nobody's.
    var docker: DockerSource? { self.present.withLockedValue { $0.file.docker } }

    /// The configuration in force, as the file has it.
    var file: Configuration { self.present.withLockedValue { $0.file } }

    /// The configuration in force, with all that is added to the file's.
    var whole: Configuration { self.present.withLockedValue { $0.whole } }

    /// All that is wrong with what others than the file add.
    var allFaults: [PartFault] { self.present.withLockedValue { $0.faults } }

    /// Reads the configuration and applies it; whatever is wrong changes nothing, is logged and returned.
    ///
    /// Of several calls at a time each waits for those before it, so that each finds the file as it is after the call.
    func run() async -> ReloadOutcome {
        // Until it has started, the node has not told the service manager that it is ready, and a reload must not. It waits
        // here and not in the queue of reloads, in which the start has to wait too.
        await self.readiness.untilStartToldOrEnding()
        let outcome = await self.line.run { await self.runAlone() } ?? .unavailable("too many reloads are waiting")
        if case .unavailable(let reason) = outcome {
            self.logger.error("reload refused", metadata: ["reason": "\(reason)"])
        }
        return outcome
    }

    private func runAlone() async -> ReloadOutcome {
        // A node that ends would open listeners again.
        guard !self.readiness.isEnding else { return .unavailable("the node is ending") }
        ServiceManager.reloading()
        // A rotated access log is let go of even if the rest of the reload fails.
        self.proxy.reopenAccessLog()
        let outcome: ReloadOutcome
        do {
            if let failure = try await self.apply() {
                self.logger.error("reloaded, but for a listener", metadata: ["reason": "\(failure)"])
                outcome = .incomplete(["error: a listener is not open: \(failure)"])
            } else {
                self.logger.notice("reloaded")
                outcome = .applied
            }
        } catch let bad as BadConfiguration {
            outcome = .refused(bad.lines)
            self.report(bad.lines)
        } catch {
            outcome = .refused(["error: \(error)"])
            self.report(["\(error)"])
        }
        // Whatever came of it, the reload is over.
        CheckedMaps.shared.forget()
        ServiceManager.ready(status: "the last reload \(outcome.summary)")
        return outcome
    }

    /// Finds the backends of the configuration that the node starts with, before anybody needs them.
    func findBackends() async {
        let found = await self.discovery.apply(self.present.withLockedValue { $0.whole })
        await self.proxy.change(Array(found.pools))
    }

    /// Has the data plane use the backends that were found since; while a reload is under way, that comes first.
    func changeBackends() async {
        // When too many callers wait already, the changes are left for the next call.
        _ = await self.line.run { await self.proxy.change(self.discovery.takeChanges()) }
    }

    private func report(_ reasons: [String]) {
        self.logger.error(
            "reload refused; going on with the present configuration",
            metadata: ["reasons": "\(reasons.count)"]
        )
        for reason in reasons.prefix(Self.loggedMax) { self.logger.error("\(reason)") }
    }

    /// Returns what kept a listener closed, when the rest is in force.
    private func apply() async throws -> (any Error)? {
        let present = self.present.withLockedValue { $0 }
        let next = try await Self.reader.runIfActive { [load = self.load] in present.with(try load()) }
        let configuration = next.file
        let fixed = Self.fixedKeys(from: present.file, to: configuration)
        guard fixed.isEmpty else {
            throw BadConfiguration(fixed.map { "error: \($0): cannot change in a running node; restart it" })
        }
        let useKeys = try self.readKeys()
        let useAccessLog = try await self.proxy.openAccessLog(for: configuration)
        let failure = try await self.serve(next, cause: .file)
        useKeys()
        await useAccessLog()
        Node.apply(configuration.log)
        return failure
    }

    /// Has the data plane work by another configuration; returns what kept a listener closed, when the rest is in force.
    private func serve(_ next: JoinedConfiguration, cause: ReloadCause) async throws -> (any Error)? {
        var failure: (any Error)?
        do {
            try await self.proxy.reload(await self.discovery.apply(next.whole), cause: cause)
        } catch let incomplete as IncompleteReload {
            failure = incomplete.reason
        } catch {
            // The former pools stay in use, so backends are looked up for these again.
            await self.findBackends()
            throw error
        }
        self.keep(next)
        return failure
    }

    private func keep(_ next: JoinedConfiguration) {
        let known = self.present.withLockedValue { present in
            defer { present = next }
            return present.faults
        }
        if next.faults != known { self.report(next.faults, known: Set(known)) }
    }

    /// Keys that changed and cannot be changed in a running node.
    static func fixedKeys(from old: Configuration, to new: Configuration) -> [String] {
        var keys: [String] = []
        if old.node != new.node { keys.append("node") }
        if old.cluster != new.cluster { keys.append("cluster") }
        if old.health != new.health { keys.append("health") }
        if old.admin != new.admin || old.adminAccess != new.adminAccess { keys.append("admin") }
        if old.metrics != new.metrics { keys.append("metrics") }
        if old.kubernetes != new.kubernetes { keys.append("kubernetes") }
        if old.rollouts != new.rollouts { keys.append("rollout") }
        return keys
    }
}

// MARK: What objects outside of the file add

/// What containers add and could not be applied.
private struct UnusedContainers {
    var state: SourceState
    var source: DockerSource
}

extension Reload {
    /// Uses what containers add, in place of what they added before; the file is not read.
    func use(_ containers: SourceState, of source: DockerSource) async {
        await self.readiness.untilStartToldOrEnding()
        while await self.line.run({ await self.useAlone(containers, of: source) }) == nil {
            // Too many wait already.
            guard (try? await Task.sleep(for: .milliseconds(100))) != nil else { return }
        }
    }

    /// Tries again what could not be applied: a file that the configuration names may have been missing for a moment.
    func useAgain() async {
        guard self.unused.withLockedValue({ $0 }) != nil else { return }
        _ = await self.line.run {
            guard let unused = self.unused.withLockedValue({ $0 }) else { return }
            await self.useAlone(unused.state, of: unused.source)
        }
    }

    /// Uses what Ingresses add, in place of what they added before; false where that has to be tried again.
    func use(ingresses: SourceState) async -> Bool {
        await self.readiness.untilStartToldOrEnding()
        return await self.line.run { await self.useAlone(.kubernetes) { $0.with(ingresses: ingresses) } } ?? false
    }

    private func useAlone(_ containers: SourceState, of source: DockerSource) async {
        let isUsed = await self.useAlone(.docker) { $0.with(containers, of: source) }
        self.unused.withLockedValue { $0 = isUsed ? nil : UnusedContainers(state: containers, source: source) }
    }

    /// Applies the change of a source; false, with the reason in the log, where all stays as it is.
    private func useAlone(
        _ source: PartSource,
        _ change: @escaping @Sendable (JoinedConfiguration) -> JoinedConfiguration
    ) async -> Bool {
        guard !self.readiness.isEnding else { return true }
        let present = self.present.withLockedValue { $0 }
        do {
            let next = try await Self.reader.runIfActive { change(present) }
            if next.hasOnlyOtherBackends(than: present) {
                self.keep(next)
                if next.whole.pools != present.whole.pools { await self.findBackends() }
            } else {
                let failure = try await self.serve(next, cause: .source)
                if let failure { self.logger.error("a listener is not open", metadata: ["reason": "\(failure)"]) }
            }
            self.refusals.withLockedValue { $0[source] = nil }
            return true
        } catch {
            guard self.refusals.withLockedValue({ $0.updateValue("\(error)", forKey: source) }) != "\(error)" else {
                return false
            }
            self.logger.error(
                "changes of \(source.objects) are not applied; will try again",
                metadata: ["reason": "\(error)"]
            )
            return false
        }
    }

    private func report(_ faults: [PartFault], known: Set<PartFault>) {
        self.faults.withLockedValue { $0 = faults.prefix(Self.loggedMax).map { OriginFault($0) } }
        for fault in faults.filter({ !known.contains($0) }).prefix(Self.loggedMax) {
            self.logger.log(level: fault.isWarning ? .warning : .error, "\(fault)")
        }
    }
}

extension OriginFault {
    fileprivate init(_ fault: PartFault) {
        let place = fault.path.isEmpty ? "" : "\(fault.path): "
        self.init(origin: fault.origin, level: fault.isWarning ? "warning" : "error", text: place + fault.message)
    }
}
