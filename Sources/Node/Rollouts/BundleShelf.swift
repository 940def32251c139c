import Base
import Control
import NIOConcurrencyHelpers
import NIOPosix
import Rollouts
import Statistics

/// Holds packed bundles while they pass between an operator, the members and the disk.
///
/// A node gives out what it has got so far, and no more than 32 MiB a second: so a large bundle spreads from node to node, and gossip,
/// which has the same event loop, goes on.
final class BundleShelf: Sendable {
    private static let topic = MemberQuestions.Topic("bundle")
    private static let partSize = 256 << 10
    /// Bundles that are held at a time, and for how long after their last use.
    private static let limits = (count: 4, time: Duration.seconds(30))

    private struct Part: Packable, Sendable {
        var hash = ""
        var offset = 0
        var bytes: [UInt8] = []
        /// In an answer: whether the bundle ends with these bytes.
        var isLast = false

        mutating func pack(_ packer: inout Packer) {
            packer.text(&self.hash)
            packer.number(&self.offset)
            packer.data(&self.bytes)
            packer.flag(&self.isLast)
        }
    }

    private struct Held {
        var bytes: [UInt8] = []
        var isWhole = false
        var used = ContinuousClock.now
    }

    private struct State {
        var held: [String: Held] = [:]
        var allowance = EventAllowance(burst: 16, perSecond: 128)
        var isReading = false
    }

    private let store: RolloutStore?
    private let questions: MemberQuestions
    private let state = NIOLockedValueBox(State())

    init(store: RolloutStore?, questions: MemberQuestions) {
        (self.store, self.questions) = (store, questions)
        questions.answer(Self.topic) { (asked: Part) in self.part(asked) }
    }

    /// Lets go of the bundles that nobody has used for a while, but for these.
    func sweep(keeping hashes: Set<String>) {
        self.state.withLockedValue {
            $0.held = $0.held.filter { hashes.contains($0.key) || .now - $0.value.used < Self.limits.time }
        }
    }

    /// Adds the next bytes of a bundle; those that it has already change nothing.
    func add(_ bytes: [UInt8], at offset: Int, of hash: String) throws(RolloutRefusal) {
        let refusal = self.state.withLockedValue { state -> String? in
            if state.held[hash] == nil, state.held.count >= Self.limits.count {
                guard let oldest = state.held.filter(\.value.isWhole).min(by: { $0.value.used < $1.value.used }) else {
                    return "other files are on their way; try again in a minute"
                }
                state.held[oldest.key] = nil
            }
            var held = state.held.removeValue(forKey: hash) ?? Held()
            defer { state.held[hash] = held }
            held.used = .now
            guard offset >= 0, offset <= held.bytes.count else { return "a part of the files is missing; try again" }
            guard offset + bytes.count <= ConfigurationBundle.packedSizeMax else { return "the files are too large" }
            if !held.isWhole { held.bytes += bytes.dropFirst(held.bytes.count - offset) }
            return nil
        }
        if let refusal { throw RolloutRefusal(refusal) }
    }

    /// A bundle that this node has, in memory or on its disk; bytes that have not its hash are dropped.
    func own(_ hash: String, isComplete: Bool = true) async -> [UInt8]? {
        let held = self.state.withLockedValue { $0.held[hash] }
        var bytes = held?.isWhole == true ? held?.bytes : nil
        if bytes == nil {
            bytes = try? await NIOThreadPool.singleton.runIfActive { [store] in
                if let held, ConfigurationBundle.hash(of: held.bytes) == hash {
                    held.bytes
                } else {
                    store?.readBundle(hash)
                }
            }
        }
        self.state.withLockedValue { [bytes] state in
            if bytes != nil || isComplete { state.held[hash] = bytes.map { Held(bytes: $0, isWhole: true) } }
        }
        return bytes
    }

    /// A bundle from wherever it is; nil when no member has given a byte of it for so long.
    ///
    /// `origin`: The member that is asked first.
    func find(_ hash: String, from origin: String?, patience: Duration) async -> [UInt8]? {
        if let own = await self.own(hash, isComplete: false) { return own }
        var (source, progress) = (origin, ContinuousClock.now)
        while .now - progress < patience, !Task.isCancelled {
            let offset = self.state.withLockedValue { $0.held[hash]?.bytes.count } ?? 0
            let name = source ?? ""
            let part = await self.questions.ask(
                Self.topic,
                Part(hash: hash, offset: offset),
                of: [name],
                for: Part.self
            )[name]
            if let part, !part.bytes.isEmpty || part.isLast, (try? self.add(part.bytes, at: offset, of: hash)) != nil {
                if !part.isLast { progress = .now } else if let whole = await self.own(hash) { return whole }
            } else {
                source = Int.random(in: 0..<4) == 0 ? origin : self.questions.others.randomElement()
                try? await Task.sleep(for: .milliseconds(50))
            }
        }
        return nil
    }

    /// Answers a member; without bytes where this node has none now, or is busy.
    private func part(_ asked: Part) -> Part {
        let (part, mayRead) = self.state.withLockedValue { state -> (Part, Bool) in
            guard let held = state.held[asked.hash] else {
                defer { state.isReading = true }
                return (Part(), !state.isReading)
            }
            guard held.bytes.count > asked.offset || held.isWhole, state.allowance.allow(at: Observer.now) else {
                return (Part(), false)
            }
            state.held[asked.hash]?.used = .now
            let bytes = Array(held.bytes.dropFirst(asked.offset).prefix(Self.partSize))
            return (Part(bytes: bytes, isLast: held.isWhole && asked.offset >= held.bytes.count - bytes.count), false)
        }
        if mayRead {
            Task {
                _ = await self.own(asked.hash, isComplete: false)
                self.state.withLockedValue { $0.isReading = false }
            }
        }
        return part
    }
}
