import ApusConfiguration
import Base
import Control
import Gossip
import Logging
import NIOConcurrencyHelpers
import NIOPosix
import Proxy
import Rollouts

/// Carries out rollouts on this node: validates revisions, serves the one assigned to its host, and reports its status.
final class RolloutAgent: Sendable {
    /// The sampling interval between rollouts, and the number of samples kept as the baseline.
    private static let usual = (interval: Duration.seconds(5), count: 60)
    /// The delay before retrying a revision that failed to apply.
    private static let retryTime = Duration.seconds(10)

    /// State used only by the ``run(_:)`` task.
    private struct WorkerState {
        var written: RolloutHistory?
        var failed: (edition: Revision?, time: ContinuousClock.Instant)?
        var former: SharedConfiguration.Selection?
        /// The files unpacked to validate a rollout, kept until they are served.
        var checked: (id: UInt64, edition: Revision, part: SharedFragment)?
    }

    let name: String
    let shelf: BundleCache
    private let store: RolloutStore?
    private let parts: NodeComponents
    private let questions: MemberRPC
    private let instance: Int
    private let logger: Logger
    private let state: NIOLockedValueBox<(standing: RolloutNodeStatus, counts: [NodeCondition], isCaughtUp: Bool)>
    private let news = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))

    init(_ part: Node.ClusterContext, _ parts: NodeComponents) {
        (self.parts, self.questions, self.instance, self.logger) = (
            parts, part.questions, part.instance ?? 1, part.logger
        )
        self.store = parts.configuration == nil ? nil : RolloutStore(of: part.configuration, node: part.name)
        self.shelf = BundleCache(store: self.store, questions: part.questions)
        let facts = Node.facts(part)
        var standing = RolloutNodeStatus()
        (standing.host, standing.zone, standing.life) = (facts.host, facts.zone, .random(in: 1 ... .max))
        (standing.takesPart, standing.serves) = (
            self.store != nil, parts.configuration?.choice.withLockedValue { $0.edition }
        )
        (self.name, self.state) = (facts.host, NIOLockedValueBox((standing, [], false)))
        if self.store != nil { parts.readiness.sharedConfiguration(isServed: false, "syncing with the cluster") }
    }

    var takesPart: Bool { self.store != nil }

    var standing: RolloutNodeStatus {
        var standing = self.state.withLockedValue { $0.standing }
        guard self.takesPart else { return standing }
        (standing.isReady, standing.listens) = (
            self.parts.readiness.report.ready, !self.parts.reload.file.listeners.isEmpty
        )
        return standing
    }

    func wake() { self.news.continuation.yield() }

    func untilJoined() async { await self.parts.readiness.untilStartToldOrEnding() }

    /// Records that the rollout history was synced from the members, or that none responds.
    func caughtUp() {
        self.state.withLockedValue { $0.isCaughtUp = true }
        self.wake()
    }

    /// Runs until cancelled.
    ///
    /// `machine` returns the current rollout state.
    func run(_ machine: @escaping @Sendable () -> RolloutStateMachine) async {
        await withDiscardingTaskGroup { group in
            group.addTask {
                var work = WorkerState(written: self.parts.configuration?.book)
                for await _ in self.news.stream where self.takesPart && !self.parts.readiness.isEnding {
                    await self.follow(machine, &work)
                }
            }
            var counted = ContinuousClock.now - Self.usual.interval
            while (try? await Task.sleep(for: self.takesPart ? .milliseconds(250) : Self.usual.interval)) != nil {
                let running = machine().book.current.flatMap { $0.state == .running ? $0 : nil }
                let isDue = .now - counted >= Self.usual.interval
                if self.takesPart, isDue || running != nil { await self.count(isUsual: running == nil) }
                guard isDue else { continue }
                counted = .now
                self.shelf.sweep(keeping: Set([running?.edition.hash].compactMap(\.self)))
                self.wake()
            }
        }
    }

    /// Samples the data plane's counters.
    ///
    /// `isBaseline` is true while no rollout is running.
    private func count(isUsual: Bool) async {
        let readiness = self.parts.readiness
        guard !readiness.isEnding else { return }
        let now = NodeCondition(await self.parts.proxy.report(), isWell: readiness.report.ready || readiness.isDraining)
        self.state.withLockedValue { state in
            state.standing.now = now
            guard isUsual else { return }
            state.counts = state.counts.suffix(Self.usual.count - 1) + [now]
            state.standing.before = now
            state.standing.before.outcomes = now.outcomes - state.counts[0].outcomes
        }
    }

    // MARK: Reconciliation

    private func follow(_ machine: () -> RolloutStateMachine, _ work: inout WorkerState) async {
        let (known, present) = (machine(), self.state.withLockedValue { $0 })
        if known.book != work.written, let store = self.store {
            let written: Void? = try? await NIOThreadPool.singleton.runIfActive {
                try store.write(known.book, serving: present.standing.serves)
            }
            if written != nil { work.written = known.book }
        }
        let isResting = work.failed.map { $0.edition == known.wanted && .now - $0.time < Self.retryTime } ?? false
        if known.wanted != present.standing.serves, !isResting {
            let errors = await self.serve(known.wanted, of: known.book.current, &work)
            work.failed = errors.isEmpty ? nil : (known.wanted, .now)
            self.state.withLockedValue { state in
                state.standing.errors = Self.shortened(errors)
                if let running = known.running, running.edition == known.wanted { state.standing.checked = running.id }
            }
        }
        self.tellReadiness(wanted: machine().wanted)
        guard let running = machine().running, running.step == 0, self.standing.checked != running.id else { return }
        let errors = await self.check(running, &work)
        self.state.withLockedValue { ($0.standing.checked, $0.standing.errors) = (running.id, Self.shortened(errors)) }
    }

    private static func shortened(_ errors: [String]) -> [String] {
        errors.prefix(20).map { TextSanitizer.of($0, bytesMax: 600) }
    }

    private func tellReadiness(wanted: Revision?) {
        let (standing, isCaughtUp) = (self.standing, self.state.withLockedValue { $0.isCaughtUp })
        guard isCaughtUp else { return }
        let served =
            standing.serves.map { "serves revision \($0.number)" }
            ?? (standing.listens ? "serves its local file" : "waiting for the first rollout")
        let lack = standing.serves == wanted ? "" : "; cannot serve \(wanted?.number ?? 0) yet, see apus rollout list"
        self.parts.readiness.sharedConfiguration(isServed: lack.isEmpty && standing.listens, served + lack)
    }

    /// The members from which this node first tries to fetch a rollout's bundle.
    private func sources(of rollout: Rollout?) -> [String] {
        guard let rollout else { return [] }
        let (hosts, able, own) = (Set(rollout.hosts), self.questions.others, self.questions.ownName)
        let takers = self.questions.living.filter { hosts.contains($0.facts.host) }.map(\.identity.name)
        let origin = (able + [own]).first { $0 == rollout.origin }
        return BundleDistributionTree.sources(for: own, origin: origin, takers: takers.filter(able.contains))
    }

    private func part(_ edition: Revision, of rollout: Rollout?) async throws(InvalidConfigurationError) -> SharedFragment {
        guard let store = self.store,
            let packed = await self.shelf.find(edition.hash, from: self.sources(of: rollout), patience: .seconds(30))
        else {
            throw InvalidConfigurationError(["error: no member provided the files of revision \(edition.number)"])
        }
        do {
            let part = try await NIOThreadPool.singleton.runIfActive { try store.unpack(packed, hash: edition.hash) }
            self.shelf.noteStored(edition.hash)
            return part
        } catch {
            throw error as? InvalidConfigurationError ?? InvalidConfigurationError(["error: \(error)"])
        }
    }

    private func check(_ rollout: Rollout, _ work: inout WorkerState) async -> [String] {
        let siblings = self.questions.living.filter { $0.facts.host == self.name }.map { Int($0.facts.instance) }
        do throws(InvalidConfigurationError) {
            let part = try await self.part(rollout.edition, of: rollout)
            work.checked = (rollout.id, rollout.edition, part)
            let instances = (siblings + [self.instance]).max() ?? 1
            let errors =
                await self.parts.check?.errors(of: part, beside: self.parts.reload.file, instances: instances) ?? []
            // Show the original file names instead of the stored paths.
            return errors.map { error in part.places.reduce(error) { $0.replacing($1.value, with: $1.key) } }
        } catch {
            return error.lines
        }
    }

    /// Switches the node to a revision, and returns the errors if that fails.
    private func serve(_ edition: Revision?, of rollout: Rollout?, _ work: inout WorkerState) async -> [String] {
        guard let configuration = self.parts.configuration else { return [] }
        var next = SharedConfiguration.Selection(edition: edition)
        do throws(InvalidConfigurationError) {
            if let checked = work.checked.take(), checked.id == rollout?.id, checked.edition == edition {
                next.part = checked.part
            } else if let edition {
                next.part = try await self.part(edition, of: rollout)
            }
        } catch {
            return error.lines
        }
        if work.former?.edition == edition { next.former = work.former?.former }
        var present = configuration.choice.withLockedValue { $0 }
        let file = self.parts.reload.file
        configuration.choice.withLockedValue { [next] in $0 = next }
        let outcome = await self.parts.reload.run()
        let errors: [String] =
            switch outcome {
            case .applied: []
            case .refused(let lines), .incomplete(let lines): lines
            case .unavailable(let reason): ["error: \(reason)"]
            }
        next.former = nil
        configuration.choice.withLockedValue { [next, present] in $0 = errors.isEmpty ? next : present }
        if case .incomplete = outcome { _ = await self.parts.reload.run() }
        guard errors.isEmpty else { return errors }
        present.former = file
        work.former = present
        // Reset the baseline, so traffic under the previous revision does not count for the new one.
        await self.count(isUsual: false)
        self.state.withLockedValue { ($0.standing.serves, $0.counts) = (edition, [$0.standing.now]) }
        self.logger.notice("shared configuration applied", metadata: ["number": "\(edition?.number ?? 0)"])
        return []
    }
}
