import ApusConfiguration
import Base
import Control
import Glibc
import Gossip
import Logging
import NIOConcurrencyHelpers
import Synchronization

/// Applies an operator's command to drain this Apus instance or all instances on its host.
///
/// A host drain is recorded as a marker file in the state directory, which all instances poll.
final class NodeDrainController: Sendable {
    private static let pollMicroseconds: UInt32 = 100_000

    private struct State {
        var isInstanceDrained = false
        var hostDrainedAt: ContinuousClock.Instant?
    }

    private let hostDrainMarker: FileBackedFlag
    private let readiness: NodeReadiness
    private let logger: Logger
    private let problems: StateFileProblems
    private let state = NIOLockedValueBox(State())
    private let isWatching: Synchronization.Atomic<Bool> = Atomic(false)
    /// Keeps an outdated state of the marker from being applied last.
    private let markerLock: NIOLock = NIOLock()
    /// Serializes the commands' blocking file operations.
    private let queue: BlockingQueue = BlockingQueue(maxThreads: 1)

    /// Reads the host's drain marker file, so that an instance that starts on a drained host never reports ready.
    init(_ context: Node.ClusterContext, readiness: NodeReadiness) {
        let name = "drained-\(PercentEncoding.encode(Node.memberMetadata(context).host))"
        self.hostDrainMarker = FileBackedFlag(directory: context.configuration.node.stateDirectory, name: name)
        (self.readiness, self.logger, self.problems) = (readiness, context.logger, context.directory.problems)
        self.readHostDrainMarker()
    }

    /// When this node noticed the host's drain, or nil if the host is not drained.
    var hostDrainedAt: ContinuousClock.Instant? { self.state.withLockedValue { $0.hostDrainedAt } }

    func setInstanceDrained(_ isDrained: Bool) { self.update { $0.isInstanceDrained = isDrained } }

    func setHostDrained(_ isDrained: Bool) async -> AdminCommandOutcome {
        let outcome: AdminCommandOutcome? = try? await self.queue.run {
            do {
                try self.hostDrainMarker.setExists(isDrained)
            } catch {
                self.problems.record("\(self.hostDrainMarker.path): \(error)", for: self.hostDrainMarker.path) {
                    self.probeDirectory()
                }
                return .unavailable(
                    "cannot change \(self.hostDrainMarker.path) (\(error)); make node.state_directory a writable directory"
                )
            }
            self.problems.record(nil, for: self.hostDrainMarker.path)
            self.readHostDrainMarker()
            return .done
        }
        return outcome ?? .unavailable(BlockingQueue.Unavailable().description)
    }

    /// Ends the problem of a failed command once a marker can be saved; the command itself is never repeated.
    private func probeDirectory() {
        let marker: FileBackedFlag = self.hostDrainMarker
        let probe: FileBackedFlag = FileBackedFlag(directory: marker.directory, name: ".\(marker.name).new")
        guard (try? probe.setExists(true)) != nil, (try? probe.setExists(false)) != nil else { return }
        self.problems.record(nil, for: marker.path)
    }

    /// Starts polling the marker file, which another instance may change, unless that has been done.
    ///
    /// The thread keeps its own time: it may block on the disk, and waking it for each poll would double the cost.
    func watchHostDrain() {
        guard !self.isWatching.exchange(true, ordering: .relaxed) else { return }
        let error: CInt = DetachedThread.start {
            while self.isWatching.load(ordering: .relaxed) {
                self.readHostDrainMarker()
                usleep(Self.pollMicroseconds)
            }
        }
        if error != 0 { self.stopWatching() }
    }

    func stopWatching() { self.isWatching.store(false, ordering: .relaxed) }

    private func readHostDrainMarker() {
        self.markerLock.lock()
        defer { self.markerLock.unlock() }
        let isDrained = self.hostDrainMarker.exists
        guard isDrained != (self.hostDrainedAt != nil) else { return }
        self.update { $0.hostDrainedAt = isDrained ? .now : nil }
        // The change would otherwise also wait for the next tick.
        Ticker.pollNow()
        self.logger.notice(
            isDrained ? "the host is drained; to undo this, run 'apus node undrain --host'" : "the host is undrained"
        )
    }

    private func update(_ change: (inout State) -> Void) {
        self.state.withLockedValue { state in
            change(&state)
            self.readiness.setOperatorDrain(state.isInstanceDrained || state.hostDrainedAt != nil)
        }
    }
}
