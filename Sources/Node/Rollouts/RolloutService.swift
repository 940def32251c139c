import ApusConfiguration
import Base
import Control
import Gossip
import Logging
import NIOConcurrencyHelpers
import Rollouts
import ServiceLifecycle
import Statistics

/// Syncs the rollout history with other members, drives a rollout while this node is the leader, and executes commands.
///
/// A node whose host does not use rollouts relays them without storing anything.
final class RolloutService: Service {
    private static let topic = MemberRPC.Topic("rollouts")
    /// The sync intervals during a rollout and between rollouts.
    private static let intervals = (running: Duration.milliseconds(500), settled: Duration.seconds(5))

    /// The payload of both requests and responses.
    private struct Message: Packable, Sendable {
        var book = RolloutHistory()
        /// The sender's name, if it is the leader.
        var leader: String?
        var standing: RolloutNodeStatus?

        mutating func pack(_ packer: inout Packer) {
            self.book.pack(&packer)
            packer.text(&self.leader)
            packer.optional(&self.standing)
        }
    }

    private let host: RolloutAgent
    private let questions: MemberRPC
    private let logger: Logger
    private let machine: NIOLockedValueBox<RolloutStateMachine>
    private let lastReport = NIOLockedValueBox<(time: ContinuousClock.Instant, report: RolloutsDocument)?>(nil)
    private let commands = AsyncSerialQueue()

    private static var now: UInt64 { StatisticsSampler.now.nanoseconds / 1_000_000 }

    init(_ host: RolloutAgent, book: RolloutHistory, questions: MemberRPC, logger: Logger) {
        (self.host, self.questions, self.logger) = (host, questions, logger)
        self.machine = NIOLockedValueBox(RolloutStateMachine(host: host.name, book: book, now: Self.now))
        questions.answer(Self.topic) { (message: Message) in
            let isLeading = message.leader.map { $0 < questions.ownName } ?? false
            self.change { $0.hear(message.book, isLeading: isLeading, now: Self.now) }
            return Message(book: self.book, standing: self.standing)
        }
    }

    private var book: RolloutHistory { self.machine.withLockedValue { $0.book } }

    private var standing: RolloutNodeStatus {
        var standing = self.host.standing
        standing.progress = self.machine.withLockedValue { $0.progress }
        return standing
    }

    /// Mutates the state machine, and wakes the agent if the current rollout changed.
    private func change(_ change: (inout RolloutStateMachine) -> Void) {
        let (before, after) = self.machine.withLockedValue { machine in
            let before = machine.book.current
            change(&machine)
            return (before, machine.book.current)
        }
        guard let after, after.id != before?.id || after.step != before?.step || after.state != before?.state else {
            return
        }
        self.host.wake()
        if after.state != .running, before?.state == .running {
            self.logger.log(
                level: after.state == .done ? .notice : .warning,
                "rollout ended",
                metadata: ["number": "\(after.edition.number)", "state": "\(after.state.rawValue)"]
            )
        }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask { await self.host.run { self.machine.withLockedValue { $0 } } }
                if self.host.takesPart { await self.catchUp() }
                var last = ContinuousClock.now
                while (try? await Task.sleep(
                    for: self.book.current == nil && !self.host.takesPart
                        ? Self.intervals.settled : Self.intervals.running
                )) != nil {
                    guard self.book.current?.state == .running || .now - last >= Self.intervals.settled else {
                        continue
                    }
                    last = .now
                    await self.exchange()
                }
            }
        }
    }

    /// Fetches the rollout history at startup.
    ///
    /// If no member responds, the local history applies.
    private func catchUp() async {
        await self.host.untilJoined()
        for _ in 0..<50 {
            let isKnown = self.questions.living.allSatisfy { $0.protocolNumber != nil }
            if isKnown, self.questions.others.isEmpty { break }
            if isKnown, await self.ask(nil).count > 1 { break }
            guard (try? await Task.sleep(for: .milliseconds(100))) != nil else { return }
        }
        self.host.caughtUp()
    }

    /// Maps each live node that supports rollouts to its host.
    private var living: [String: String] {
        let able = Set(self.questions.others)
        let others = self.questions.living.filter { able.contains($0.identity.name) }.map {
            ($0.identity.name, $0.facts.host)
        }
        return Dictionary(others + [(self.questions.ownName, self.host.name)]) { _, own in own }
    }

    private func exchange() async {
        let (name, living) = (self.questions.ownName, self.living)
        guard self.host.takesPart, self.machine.withLockedValue({ $0.leads(as: name, among: living, now: Self.now) })
        else {
            self.change { $0.follow() }
            if self.host.takesPart || self.book.current != nil {
                _ = await self.ask(self.questions.others.randomElement().map { [$0] } ?? [])
            }
            return
        }
        let (standings, before) = (await self.ask(nil, leader: name), self.book)
        self.change { $0.lead(standings, living: living, now: Self.now, clock: WallClock.milliseconds) }
        if self.book != before { _ = await self.ask(nil, leader: name) }
    }

    /// Exchanges histories with the named members, or all.
    ///
    /// Returns their statuses and this node's.
    private func ask(_ names: [String]?, leader: String? = nil) async -> [String: RolloutNodeStatus] {
        let answers = await self.questions.ask(
            Self.topic,
            Message(book: self.book, leader: leader),
            of: names,
            for: Message.self
        )
        self.change { machine in for answer in answers.values { machine.hear(answer.book, now: Self.now) } }
        return answers.compactMapValues(\.standing).merging([self.questions.ownName: self.standing]) { _, own in own }
    }

    /// The redacted report for the dashboard, at most a second old.
    ///
    /// Nil before the first rollout.
    func summary() async -> RolloutsDocument? {
        guard self.book.current != nil else { return nil }
        let last = self.lastReport.withLockedValue {
            $0.flatMap { .now - $0.time < .milliseconds(900) ? $0.report : nil }
        }
        if let last { return last.withoutTexts }
        return await self.report().withoutTexts
    }
}

extension RolloutService: RolloutAdmin {
    func report() async -> RolloutsDocument {
        let (standings, able) = (await self.ask(nil), Set(self.questions.others))
        let all =
            self.questions.living.map { ($0.identity.name, $0.facts.host) } + [(self.questions.ownName, self.host.name)]
        let members = all.sorted { $0.0 < $1.0 }.map { name, host -> RolloutsDocument.Member in
            guard let standing = standings[name] else {
                return .init(name: name, host: host, part: able.contains(name) ? .silent : .earlier)
            }
            let errors = standing.serves == self.book.current?.edition(for: host) ? nil : standing.errors
            return .init(
                name: name,
                host: host,
                part: standing.takesPart ? .takes : .own,
                serves: standing.serves?.number,
                errors: errors
            )
        }
        let progress = standings.sorted { $0.key < $1.key }.compactMap(\.value.progress).first
        let report = RolloutsDocument(self.book, members: members, progress: progress)
        self.lastReport.withLockedValue { $0 = (.now, report) }
        return report
    }

    func receive(_ part: [UInt8], at offset: Int, of hash: String) throws(RolloutCommandError) {
        try self.host.shelf.add(part, at: offset, of: hash)
    }

    func bundle(_ number: Int?) async throws(RolloutCommandError) -> [UInt8] {
        if self.book.current == nil { _ = await self.ask(nil) }
        guard let edition = number.map(self.book.edition) ?? self.book.settled else {
            throw RolloutCommandError(
                number.map { "no rollout has the number \($0); see apus rollout list" }
                    ?? "no shared configuration is served"
            )
        }
        guard let bytes = await self.host.shelf.find(edition.hash, from: [], patience: .seconds(3)) else {
            throw RolloutCommandError("no live member has the files of revision \(edition.number)")
        }
        return bytes
    }

    func begin(_ subject: RolloutTarget, _ wish: Rollout.Options) async throws(RolloutCommandError) -> UInt64 {
        let outcome = await self.commands.run { () -> Result<UInt64, RolloutCommandError> in
            do throws(RolloutCommandError) { return .success(try await self.beginAlone(subject, wish)) } catch {
                return .failure(error)
            }
        }
        return try (outcome ?? .failure(RolloutCommandError("too many commands are waiting"))).get()
    }

    private func beginAlone(_ subject: RolloutTarget, _ wish: Rollout.Options) async throws(RolloutCommandError) -> UInt64 {
        let standings = await self.ask(nil)
        var draft = Rollout()
        switch subject {
        case .bundle(let hash):
            guard await self.host.shelf.own(hash) != nil else {
                throw RolloutCommandError("the upload is incomplete; try again")
            }
            draft.edition.hash = hash
        case .earlier(let number):
            var isEnded = false
            if number == nil { self.change { isEnded = $0.takeBack(by: wish.by, clock: WallClock.milliseconds) } }
            if isEnded { return await self.announce() }
            guard let wanted = number ?? self.book.previous?.number else {
                throw RolloutCommandError("there is no earlier revision to roll back to")
            }
            draft.edition.hash = ConfigurationBundle.hash(of: try await self.bundle(wanted))
            draft.wish.note = "back to \(wanted)"
        }
        // A rollback must work during an outage. An unresponsive node catches up afterwards.
        let silent = self.questions.others.filter { standings[$0] == nil }
        if case .bundle = subject, !silent.isEmpty {
            throw RolloutCommandError(
                "\(silent.joined(separator: ", ")) did not respond and may be starting or failing; try again"
            )
        }
        let note = [draft.wish.note, wish.note].filter { !$0.isEmpty }.joined(separator: ": ")
        (draft.id, draft.wish, draft.origin) = (.random(in: 1 ... .max), wish, self.questions.ownName)
        (draft.wish.note, draft.times.began) = (note, WallClock.milliseconds)
        var refusal: String?
        self.change { machine in
            do throws(RolloutStateMachine.Refusal) { try machine.begin(draft, standings, now: Self.now) } catch {
                refusal = error.text
            }
        }
        if let refusal { throw RolloutCommandError(refusal) }
        _ = await self.announce()
        return draft.id
    }

    /// Sends the current rollout to all members and returns its ID.
    private func announce() async -> UInt64 {
        let id = self.book.current?.id ?? 0
        _ = await self.ask(nil)
        return id
    }
}
