package import ApusConfiguration
package import ConfigurationReader
import Discovery
import NIOConcurrencyHelpers
import Rollouts
import Systemd

/// Loads a node's configuration from the host's local file and the shared revision that it should serve.
package final class RolloutConfigurationLoader: Sendable {
    /// A blocking function that loads the host's configuration file merged with a rolled-out fragment.
    package typealias LoadFunction =
        @Sendable (RolloutConfigurationFiles?, LocalMachineInfo) throws(InvalidConfigurationError) -> Configuration

    /// The rolled-out configuration revision selected on this host.
    struct SelectedRevision: Sendable {
        /// The rolled-out revision, or nil if the node uses only its local configuration file.
        var revision: ConfigurationRevision?
        var fragment: RolloutConfigurationFiles?
        /// The rollback state, set while the node switches back to its previous configuration revision.
        var rollback: Rollback?
        /// Whether the node is switching to this revision.
        var isSwitching = false
        /// Whether an operator has reloaded the local configuration file since the node switched to this revision.
        var wasReloaded = false
        /// Whether the most recently loaded configuration has listeners, or may get some from Docker or Kubernetes.
        var canServeTraffic = false
    }

    /// The state that lets a rollback succeed even if the local configuration file is no longer compatible with the
    /// earlier revision.
    struct Rollback: Sendable {
        /// The configuration as last served with the revision that the rollback restores.
        var snapshot: Configuration
        /// Whether the local configuration file has been reloaded since `snapshot` was taken.
        var isSnapshotOutdated: Bool
        var openListeners: Set<String>
    }

    /// The configuration at startup.
    package let initialConfiguration: Configuration
    /// The errors that prevented restoring the previously served revision, if any.
    package let restoreErrors: [String]
    let checkpoint: RolloutCheckpoint
    let loadConfiguration: LoadFunction
    let selectedRevision: NIOLockedValueBox<SelectedRevision>

    /// Restores the committed revision that the node served before it restarted.
    ///
    /// Blocks.
    ///
    /// - Parameters:
    ///   - local: The configuration from the host's file alone.
    ///   - instance: The node's instance number on its host.
    ///   - load: Reads that file again.
    package init(_ local: Configuration, instance: Int?, load: @escaping LoadFunction) {
        let store = RolloutStore(
            of: local,
            node: Node.nodeName(configuredName: local.node.name, instanceNumber: instance)
        )
        let stored = store?.readCheckpoint(movesDamagedFiles: true)
        (self.checkpoint, self.loadConfiguration) = (stored?.checkpoint ?? RolloutCheckpoint(), load)
        var (selection, first, errors) = (SelectedRevision(), local, stored?.problems ?? [])
        for revision in self.checkpoint.revisionsToTryAtStartup where selection.revision == nil {
            do throws(InvalidConfigurationError) {
                let fragment = try store?.configurationFiles(of: revision, isReadOnly: false)
                let restored = try load(fragment, LocalMachineInfo())
                // Check that the restored revision's ports can be bound: a node that exited on a bind error would never
                // receive a revision that fixes the port.
                let bindErrors = RolloutValidator.startupBindErrors(of: restored.listeners)
                guard bindErrors.isEmpty else { throw InvalidConfigurationError(bindErrors) }
                (first, selection) = (restored, SelectedRevision(revision: revision, fragment: fragment))
            } catch {
                errors += error.messages
            }
        }
        selection.canServeTraffic = !first.hasNoListenersOrSources
        (self.selectedRevision, self.initialConfiguration, self.restoreErrors) = (
            NIOLockedValueBox(selection), first, errors
        )
    }

    /// Returns the rolled-out configuration files that a node on this host would start with.
    ///
    /// It blocks on file I/O and changes no file. Unusable files are only reported to `warn`, since a node can fetch
    /// them again from other members.
    package static func storedRolloutFiles(
        for localConfiguration: Configuration,
        instanceCount: Int,
        warn: (String) -> Void
    )
        -> RolloutConfigurationFiles?
    {
        let instances: [Int?] = [nil] + (1...max(1, instanceCount)).map(Optional.some)
        let stored = instances.compactMap {
            RolloutStore(
                of: localConfiguration,
                node: Node.nodeName(configuredName: localConfiguration.node.name, instanceNumber: $0)
            )
        }
        .map { (store: $0, read: $0.readCheckpoint(movesDamagedFiles: false)) }
        for problem in stored.flatMap(\.read.problems) { warn(problem) }
        // Use the latest stored rollout history, since a retired instance may have left an outdated one behind.
        let latest = stored.max {
            ($0.read.checkpoint.history.latestAttempt?.revision.number ?? 0)
                < ($1.read.checkpoint.history.latestAttempt?.revision.number ?? 0)
        }
        for revision in latest?.read.checkpoint.revisionsToTryAtStartup ?? [] {
            do throws(InvalidConfigurationError) {
                return try latest?.store.configurationFiles(of: revision, isReadOnly: true)
            } catch {
                for line in error.messages { warn(line) }
            }
        }
        return nil
    }

    func makeValidator(inheritedSockets: [InheritedSocket], nameResolver: any NameResolver) -> RolloutValidator {
        RolloutValidator(
            loadConfiguration: self.loadConfiguration,
            inheritedSockets: inheritedSockets,
            nameResolver: nameResolver
        )
    }

    /// Returns the configuration to apply on a reload.
    @Sendable package func configurationForReload() throws(InvalidConfigurationError) -> Configuration {
        let selection = self.selectedRevision.withLockedValue { $0 }
        let configuration = try self.configuration(for: selection)
        if configuration.rollouts != nil, configuration.hasNoListenersOrSources, selection.canServeTraffic,
            !selection.isSwitching
        {
            throw InvalidConfigurationError([
                "error: listeners: the host would have no listener left; roll out a listener first, or restore one in the local file"
            ])
        }
        self.selectedRevision.withLockedValue {
            ($0.canServeTraffic, $0.wasReloaded) = (!configuration.hasNoListenersOrSources, !$0.isSwitching)
        }
        return configuration
    }

    private func configuration(for selection: SelectedRevision) throws(InvalidConfigurationError) -> Configuration {
        guard let rollback = selection.rollback else {
            return try self.loadConfiguration(selection.fragment, LocalMachineInfo())
        }
        let loaded: Configuration
        do {
            loaded = try self.loadConfiguration(selection.fragment, LocalMachineInfo())
        } catch {
            guard !rollback.isSnapshotOutdated else { throw error }
            return rollback.snapshot
        }
        // An operator may have moved listeners from the local file into the revision that is being rolled back. Use the
        // pre-rollout snapshot in that case, so that they stay open.
        let (names, open) = (Set(loaded.listeners.map(\.name)), rollback.openListeners)
        var snapshot = rollback.snapshot
        let needsRestart = !ConfigurationReloader.keysRequiringRestart(from: snapshot, to: loaded).isEmpty
        if loaded.hasNoListenersOrSources || needsRestart, !rollback.isSnapshotOutdated { return snapshot }
        snapshot.listeners.removeAll { !names.contains($0.name) && !open.contains($0.name) }
        return snapshot.listeners.allSatisfy { names.contains($0.name) } ? loaded : snapshot
    }
}

extension Configuration {
    /// Whether the configuration has no listeners and cannot get any from Docker or Kubernetes.
    var hasNoListenersOrSources: Bool { self.listeners.isEmpty && self.docker == nil && self.kubernetes == nil }
}
