import Cluster
import Gossip

/// The overrides that are stored under other names than their backends have now, while a command changes one subject.
struct RenamedOverrides {
    private let subject: BackendOverride.Subject
    private let cluster: ClusterService
    private var remaining: [BackendOverride.Subject: BackendOverride] = [:]

    init(changing subject: BackendOverride.Subject, in cluster: ClusterService) async {
        self.subject = subject
        self.cluster = cluster
        for backendOverride in await cluster.overrides()
        where backendOverride.currentSubjects != [backendOverride.subject] {
            self.remaining[backendOverride.subject] = backendOverride
        }
    }

    /// Saves an override that is stored under the command's names, but has followed its server to others.
    mutating func vacateSubject() async { await self.storeUnderCurrentNames(self.subject) }

    /// Clears the overrides that apply to the command's backend under its former names.
    mutating func clearFormerNames() async {
        for former in self.remaining.values where former.currentSubjects.contains(self.subject) {
            await self.storeUnderCurrentNames(former.subject)
            let isUnchanged: Bool = await self.cluster.overrides().contains {
                $0.subject == former.subject && $0.time == former.time
            }
            if isUnchanged { await self.cluster.setOverride(former.subject, value: nil) }
        }
    }

    /// Copies an override to each of its backends other than the command's.
    private mutating func storeUnderCurrentNames(_ stored: BackendOverride.Subject) async {
        guard let renamed = self.remaining.removeValue(forKey: stored) else { return }
        for (current, target) in zip(renamed.currentSubjects, renamed.targets) where current != self.subject {
            // That name may in turn hold the override of a third server.
            await self.storeUnderCurrentNames(current)
            await self.cluster.setOverride(current, value: renamed.value, expiry: renamed.expiry, targets: [target])
        }
    }
}
