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

/// Applies a new configuration to the running node atomically.
final class ConfigurationReloader: Sendable {
    /// The maximum number of errors logged for a rejected configuration.
    private static let loggedMax = 100
    /// A dedicated thread for parsing, so that a large configuration does not stall threads that serve requests.
    private static let reader = {
        let thread = NIOThreadPool(numberOfThreads: 1)
        thread.start()
        return thread
    }()

    private let proxy: ProxyServer
    private let discovery: Discovery
    private let readiness: Readiness
    private let logger: Logger
    private let load: @Sendable () throws(InvalidConfigurationError) -> Configuration
    private let readKeys: @Sendable () throws -> @Sendable () -> Void
    private let present: NIOLockedValueBox<MergedConfiguration>
    /// The errors of dynamic sources, shared with the reports.
    private let faults: NIOLockedValueBox<[OriginDiagnostic]>
    private let unused = NIOLockedValueBox<PendingContainerUpdate?>(nil)
    /// The reason each source's last change was rejected.
    private let refusals = NIOLockedValueBox<[FragmentSource: String]>([:])
    private let line = AsyncSerialQueue()

    /// Creates a reloader.
    ///
    /// `load` reads the configuration again. `readKeys` reads the cluster's keys again and returns a closure that
    /// activates them.
    init(
        of proxy: ProxyServer,
        discovery: Discovery,
        readiness: Readiness,
        configuration: MergedConfiguration,
        faults: NIOLockedValueBox<[OriginDiagnostic]>,
        logger: Logger,
        load: @escaping @Sendable () throws(InvalidConfigurationError) -> Configuration,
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

    /// The active shutdown settings.
    var drain: Configuration.Drain { self.present.withLockedValue { $0.file.drain } }

    /// The active ACME settings.
    var certificates: ACMESettings? { self.present.withLockedValue { $0.file.certificates } }

    /// The active Docker source, if any.
    var docker: DockerSource? { self.present.withLockedValue { $0.file.docker } }

    /// The active configuration from the file alone.
    var file: Configuration { self.present.withLockedValue { $0.file } }

    /// The active configuration, merged with all dynamic sources.
    var whole: Configuration { self.present.withLockedValue { $0.whole } }

    /// All errors of dynamic sources.
    var allFaults: [FragmentError] { self.present.withLockedValue { $0.faults } }

    /// Reloads the configuration.
    ///
    /// Errors change nothing, and are logged and returned.
    ///
    /// Concurrent calls are serialized, so each one reads the file after the call was made.
    func run() async -> ReloadOutcome {
        // A reload must not report readiness to systemd before startup has. Wait outside the reload queue, because
        // startup uses that queue too.
        await self.readiness.untilStartToldOrEnding()
        let outcome = await self.line.run { await self.runAlone() } ?? .unavailable("too many reloads are waiting")
        if case .unavailable(let reason) = outcome {
            self.logger.error("reload rejected", metadata: ["reason": "\(reason)"])
        }
        return outcome
    }

    private func runAlone() async -> ReloadOutcome {
        // A reload during shutdown would reopen the listeners.
        guard !self.readiness.isEnding else { return .unavailable("the node is shutting down") }
        ServiceManager.reloading()
        // Reopen a rotated access log even if the rest of the reload fails.
        self.proxy.reopenAccessLog()
        let outcome: ReloadOutcome
        do {
            if let failure = try await self.apply() {
                self.logger.error("reloaded, except for a listener", metadata: ["reason": "\(failure)"])
                outcome = .incomplete(["error: a listener is not open: \(failure)"])
            } else {
                self.logger.notice("reloaded")
                outcome = .applied
            }
        } catch let bad as InvalidConfigurationError {
            outcome = .refused(bad.lines)
            self.report(bad.lines)
        } catch {
            outcome = .refused(["error: \(error)"])
            self.report(["\(error)"])
        }
        // Runs on both success and failure.
        ValidatedMapCache.shared.forget()
        ServiceManager.ready(status: "the last reload \(outcome.summary)")
        return outcome
    }

    /// Resolves the backends of the active configuration and passes them to the data plane.
    func findBackends() async {
        let found = await self.discovery.apply(self.present.withLockedValue { $0.whole })
        await self.proxy.change(Array(found.pools))
    }

    /// Applies newly discovered backend changes to the data plane, after any reload in progress.
    func changeBackends() async {
        // If the queue is full, the changes are left for the next call.
        _ = await self.line.run { await self.proxy.change(self.discovery.takeChanges()) }
    }

    private func report(_ reasons: [String]) {
        self.logger.error(
            "reload rejected; keeping the current configuration",
            metadata: ["reasons": "\(reasons.count)"]
        )
        for reason in reasons.prefix(Self.loggedMax) { self.logger.error("\(reason)") }
    }

    /// Loads and applies the configuration.
    ///
    /// Returns an error if everything except a listener was applied.
    private func apply() async throws -> (any Error)? {
        let present = self.present.withLockedValue { $0 }
        let next = try await Self.reader.runIfActive { [load = self.load] in present.with(try load()) }
        let configuration = next.file
        let fixed = Self.fixedKeys(from: present.file, to: configuration)
        guard fixed.isEmpty else {
            throw InvalidConfigurationError(fixed.map { "error: \($0): cannot change in a running node; restart it" })
        }
        let useKeys = try self.readKeys()
        let useAccessLog = try await self.proxy.openAccessLog(for: configuration)
        let failure = try await self.serve(next, cause: .file)
        useKeys()
        await useAccessLog()
        Node.apply(configuration.log)
        return failure
    }

    /// Switches the data plane to a configuration.
    ///
    /// Returns an error if everything except a listener was applied.
    private func serve(_ next: MergedConfiguration, cause: ReloadCause) async throws -> (any Error)? {
        var failure: (any Error)?
        do {
            try await self.proxy.reload(await self.discovery.apply(next.whole), cause: cause)
        } catch let incomplete as IncompleteReload {
            failure = incomplete.reason
        } catch {
            // The previous pools stay in use, so point discovery back at them.
            await self.findBackends()
            throw error
        }
        self.keep(next)
        return failure
    }

    private func keep(_ next: MergedConfiguration) {
        let known = self.present.withLockedValue { present in
            defer { present = next }
            return present.faults
        }
        if next.faults != known { self.report(next.faults, known: Set(known)) }
    }

    /// Returns the changed keys that require a restart.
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

// MARK: Dynamic sources

/// A container update that could not be applied.
private struct PendingContainerUpdate {
    var state: SourceState
    var source: DockerSource
}

extension ConfigurationReloader {
    /// Replaces the configuration from containers without reading the file.
    func use(_ containers: SourceState, of source: DockerSource) async {
        await self.readiness.untilStartToldOrEnding()
        while await self.line.run({ await self.useAlone(containers, of: source) }) == nil {
            // The queue is full.
            guard (try? await Task.sleep(for: .milliseconds(100))) != nil else { return }
        }
    }

    /// Retries a failed container update, since a referenced file may have been missing only briefly.
    func useAgain() async {
        guard self.unused.withLockedValue({ $0 }) != nil else { return }
        _ = await self.line.run {
            guard let unused = self.unused.withLockedValue({ $0 }) else { return }
            await self.useAlone(unused.state, of: unused.source)
        }
    }

    /// Replaces the configuration from Ingresses.
    ///
    /// Returns false if the update must be retried.
    func use(ingresses: SourceState) async -> Bool {
        await self.readiness.untilStartToldOrEnding()
        return await self.line.run { await self.useAlone(.kubernetes) { $0.with(ingresses: ingresses) } } ?? false
    }

    private func useAlone(_ containers: SourceState, of source: DockerSource) async {
        let isUsed = await self.useAlone(.docker) { $0.with(containers, of: source) }
        self.unused.withLockedValue { $0 = isUsed ? nil : PendingContainerUpdate(state: containers, source: source) }
    }

    /// Applies a change from one source.
    ///
    /// If it is rejected, logs the reason and returns false.
    private func useAlone(
        _ source: FragmentSource,
        _ change: @escaping @Sendable (MergedConfiguration) -> MergedConfiguration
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

    private func report(_ faults: [FragmentError], known: Set<FragmentError>) {
        self.faults.withLockedValue { $0 = faults.prefix(Self.loggedMax).map { OriginDiagnostic($0) } }
        for fault in faults.filter({ !known.contains($0) }).prefix(Self.loggedMax) {
            self.logger.log(level: fault.isWarning ? .warning : .error, "\(fault)")
        }
    }
}

extension OriginDiagnostic {
    fileprivate init(_ fault: FragmentError) {
        let place = fault.path.isEmpty ? "" : "\(fault.path): "
        self.init(origin: fault.origin, level: fault.isWarning ? "warning" : "error", text: place + fault.message)
    }
}
