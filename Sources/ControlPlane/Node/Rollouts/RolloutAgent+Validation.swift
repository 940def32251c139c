import ApusConfiguration
import Base
import ConfigurationReader
import Control
import Gossip
import Rollouts

extension RolloutAgent {
    func fetchConfigurationFiles(
        of revision: ConfigurationRevision,
        for rollout: Rollout?,
        _ taskState: TaskState
    )
        async throws(InvalidConfigurationError)
        -> RolloutConfigurationFiles
    {
        guard let store = self.store,
            let packed = await self.bundleCache.fetchBundle(
                hash: revision.bundleHash,
                preferredMembers: self.rpc.membersToFetchBundleFrom(for: rollout, localHost: self.hostName),
                timeout: .seconds(30),
                hasOtherWork: taskState.hasOtherWork
            )
        else {
            throw InvalidConfigurationError(["error: no member provided the files of revision \(revision.number)"])
        }
        do {
            let part = try await BlockingQueue.stateDirectory.run {
                try store.unpackBundle(packed, hash: revision.bundleHash)
            }
            self.bundleCache.markSavedToDisk(bundleHash: revision.bundleHash)
            return part
        } catch {
            throw error as? InvalidConfigurationError ?? InvalidConfigurationError(["error: \(error)"])
        }
    }

    func validationErrors(for rollout: Rollout, _ taskState: inout TaskState) async -> [String] {
        let siblings = self.rpc.liveMembers.filter { $0.metadata.host == self.hostName }.map {
            Int($0.metadata.instance)
        }
        do throws(InvalidConfigurationError) {
            let part =
                if let fetched = taskState.validatedBundle, fetched.id == rollout.id { fetched.part } else {
                    try await self.fetchConfigurationFiles(of: rollout.revision, for: rollout, taskState)
                }
            taskState.validatedBundle = (rollout.id, rollout.revision, part)
            let instances = (siblings + [self.instanceNumber]).max() ?? 1
            let errors =
                await self.components.rolloutValidator?.errors(
                    in: part,
                    activeConfiguration: self.components.reloader.fileConfiguration,
                    highestInstance: instances,
                    poolErrors: self.components.reloader.emptiedPoolErrors
                ) ?? []
            // Show the original file names instead of the stored paths.
            return errors.map { error in
                part.localPathsByRelativePath.reduce(error) { $0.replacing($1.value, with: $1.key) }
            }
        } catch {
            return error.messages
        }
    }

}
