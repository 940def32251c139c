import ApusConfiguration
import Caching
import Control
import NIOConcurrencyHelpers
import Proxy
import Rollouts

extension RolloutAgent {
    /// Switches the node to a configuration revision, and returns the errors if that fails.
    func activate(_ revision: ConfigurationRevision?, of history: RolloutHistory, _ taskState: inout TaskState) async
        -> [String]
    {
        let (rollout, isCommitted): (Rollout?, Bool) = (history.latestAttempt, revision == history.stableRevision)
        guard let configuration = self.components.rolloutLoader else { return [] }
        var next = RolloutConfigurationLoader.SelectedRevision(revision: revision, isSwitching: true)
        do throws(InvalidConfigurationError) {
            if let validated = taskState.validatedBundle.take(), validated.id == rollout?.id,
                validated.revision == revision
            {
                next.fragment = validated.part
            } else if let revision {
                next.fragment = try await self.fetchConfigurationFiles(of: revision, for: rollout, taskState)
            }
        } catch {
            return error.messages
        }
        let present = configuration.selectedRevision.withLockedValue { $0 }
        let file = self.components.reloader.fileConfiguration
        if isCommitted, let previous = taskState.previouslyServed, previous.hash == revision?.bundleHash {
            next.rollback = .init(
                snapshot: previous.configuration,
                isSnapshotOutdated: present.wasReloaded,
                openListeners: Set(file.listeners.map(\.name))
            )
        }
        configuration.selectedRevision.withLockedValue { [next] in $0 = next }
        self.components.proxy.poolDefinitions.beginChange()
        let outcome = await self.components.reloader.reloadWithoutWaitingForStartup()
        let errors: [String] =
            switch outcome {
            case .applied: []
            case .rejected(let lines), .incomplete(let lines): lines
            case .unavailable(let reason): ["error: \(reason)"]
            }
        (next.rollback, next.isSwitching) = (nil, false)
        next.canServeTraffic = !self.components.reloader.fileConfiguration.hasNoListenersOrSources
        if case .incomplete = outcome {
            var restored = present
            restored.isSwitching = true
            restored.rollback = .init(
                snapshot: file,
                isSnapshotOutdated: false,
                openListeners: Set(file.listeners.map(\.name))
            )
            configuration.selectedRevision.withLockedValue { [restored] in $0 = restored }
            _ = await self.components.reloader.reloadWithoutWaitingForStartup()
        }
        configuration.selectedRevision.withLockedValue { [next] in $0 = errors.isEmpty ? next : present }
        self.components.proxy.poolDefinitions.endChange(
            from: file,
            to: self.components.reloader.fileConfiguration,
            isWatched: !isCommitted,
            isRollback: history.isRollback(from: present.revision, to: revision)
        )
        guard errors.isEmpty else { return errors }
        await self.components.certificates.update()
        taskState.previouslyServed = (present.revision?.bundleHash, file)
        await self.recordActivation(of: revision)
        return []
    }
}
