import Statistics

/// Compares the nodes that have just taken a configuration with those that have not, and with themselves before.
///
/// They are worse when a share of their requests is above what is usual by a margin, and by more than chance explains. The two worst
/// slices of the time are left out, so that one hiccup decides nothing.
struct Comparison {
    /// A kind of request of which there must not be many more.
    private struct Signal {
        let words: String
        /// By how much its share may rise.
        let margin: Double
        /// Whether nothing can be said of it without requests to compare with.
        let needsControl: Bool
        let count: (Outcomes) -> Int
    }

    /// Slices after which it can tell; and slices in a row for which backends are down or a node is unwell.
    private static let slicesMin = 4
    private static let troubleMax = 3
    /// Standard deviations above the limit at which a share is worse: while more requests may come, and when the time is over.
    ///
    /// Above `doubtful` the watch goes on.
    private static let deviations = (worse: 3.5, worseAtLast: 2.0, doubtful: -1.0)

    let watched: Set<String>
    /// Milliseconds of a slice.
    private let sliceTime: UInt64
    private var sliceEnd: UInt64
    /// Of the watched nodes together; the last one is still being filled.
    private var slices = [Outcomes()]
    private(set) var total = Outcomes()
    /// Whether the last call of ``add(_:now:)`` has ended a slice, so that there is something new to judge.
    private(set) var hasNewSlice = false
    /// Of the other nodes, by host.
    private var others: [String: Outcomes] = [:]
    private var last: [String: Standing]
    private var trouble: (slices: Int, text: String) = (0, "")

    /// `standings`: Of the watched nodes, and of those that are compared with them.
    init(watching watched: Set<String>, _ standings: [String: Standing], for time: UInt64, now: UInt64) {
        (self.watched, last) = (watched, standings)
        sliceTime = min(max(time / 20, 1_000), 5_000)
        sliceEnd = now + sliceTime
    }

    /// Adds what has happened since the last call; returns the name of a watched node that has started anew.
    mutating func add(_ standings: [String: Standing], now: UInt64) -> String? {
        for (name, standing) in standings {
            guard let former = last.updateValue(standing, forKey: name) else { continue }
            guard former.life == standing.life else { if watched.contains(name) { return name } else { continue } }
            let added = standing.now.outcomes - former.now.outcomes
            if watched.contains(name) {
                slices[slices.count - 1] = slices[slices.count - 1] + added
                total = total + added
            } else {
                others[standing.host] = others[standing.host, default: Outcomes()] + added
            }
        }
        hasNewSlice = now >= sliceEnd
        guard hasNewSlice else { return nil }
        slices.append(Outcomes())
        sliceEnd = now + sliceTime
        trouble = presentTrouble.map { (trouble.slices + 1, $0) } ?? (0, "")
        return nil
    }

    private var presentTrouble: String? {
        let elsewhere = last.filter { !watched.contains($0.key) }.map(\.value.now.backendsDown).max() ?? 0
        for (name, node) in last.sorted(by: { $0.key < $1.key }) where watched.contains(name) {
            if node.before.isWell, !node.now.isWell { return "\(name) is not ready any more" }
            if node.now.backendsDown > max(elsewhere, node.before.backendsDown) {
                return
                    "backends down at \(name): \(node.now.backendsDown), before \(node.before.backendsDown), on other hosts \(elsewhere)"
            }
        }
        return nil
    }

    /// In what the watched nodes are worse, with figures, and whether they may be so in what more time has to tell.
    ///
    /// `isDue`: Whether the watch has had its time, so that few slices have to do. `isLast`: Whether it cannot go on.
    func judge(isDue: Bool, isLast: Bool) -> (findings: [String], isInDoubt: Bool) {
        if trouble.slices >= Self.troubleMax { return ([trouble.text], false) }
        guard slices.count > Self.slicesMin || isDue else { return ([], true) }
        let before = (own: sum(ofWatched: true), others: sum(ofWatched: false))
        let now = (own: total, others: others.values.reduce(Outcomes(), +))
        let signals: [Signal] = [
            Signal(words: "failed", margin: 0.005, needsControl: false) { $0.failures },
            Signal(words: "were refused", margin: 0.02, needsControl: true) { $0.refusals },
            Self.slowness(among: [before.own, now.others]),
        ]
        let deviations = signals.map { deviation(by: $0, before: before, others: now.others) }
        let worse = isLast ? Self.deviations.worseAtLast : Self.deviations.worse
        var found = zip(signals, deviations).filter { $1 > worse }.map { signal, _ in
            func share(_ all: Outcomes) -> String {
                all.requests == 0 ? "no requests" : Self.percent(Self.share(signal, all))
            }
            return "\(signal.count(now.own)) of \(now.own.requests) requests \(signal.words), \(share(now.own)); "
                + "on other hosts \(share(now.others)), and before \(share(before.own))"
        }
        let reasons = now.own.reasons.sorted { ($0.value, $1.key) > ($1.value, $0.key) }.prefix(4)
        if !found.isEmpty, !reasons.isEmpty {
            found.append("by reason: " + reasons.map { "\($0.key) \($0.value)" }.joined(separator: ", "))
        }
        // Requests that do not arrive fail in no count.
        let expected =
            before.others.requests < 100
            ? 0 : Double(now.others.requests) * Double(before.own.requests) / Double(before.others.requests)
        if expected >= 200, Double(now.own.requests) < expected / 10 {
            found.append(
                "\(now.own.requests) requests came, where its former part of the traffic is \(Int(min(expected, 1e15)))"
            )
        }
        return (found, presentTrouble != nil || deviations.contains { $0 > Self.deviations.doubtful })
    }

    private func sum(ofWatched isWatched: Bool) -> Outcomes {
        last.filter { watched.contains($0.key) == isWatched }.reduce(Outcomes()) { $0 + $1.value.before.outcomes }
    }

    /// By how many standard deviations the watched nodes are above the limit for a kind of request.
    private func deviation(by signal: Signal, before: (own: Outcomes, others: Outcomes), others: Outcomes) -> Double {
        let control = before.own.requests + others.requests
        guard control >= 50 || !signal.needsControl, signal.count(total) >= 3 else { return -.infinity }
        let own = Self.certainShare(signal, before.own)
        let usualGap = max(0, own - Self.share(signal, before.others))
        let worstHost = self.others.values.map { Self.certainShare(signal, $0) }.max() ?? 0
        let usual = min(1, max(own, Self.share(signal, others) + usualGap, worstHost))
        let limit = usual * 1.25 + signal.margin + 2 * (usual * (1 - usual) / Double(max(1, control))).squareRoot()
        let kept = slices.map { (found: Double(signal.count($0)), allowed: limit * Double($0.requests)) }
            .sorted { $0.found - $0.allowed < $1.found - $1.allowed }.dropLast(slices.count > Self.slicesMin ? 2 : 0)
        // Twice the root of a count of rare events has a standard deviation of one.
        return 2 * (kept.reduce(0) { $0 + $1.found }.squareRoot() - kept.reduce(0) { $0 + $1.allowed }.squareRoot())
    }

    /// A share less one standard deviation, so that a few failures among few requests do not become what is usual.
    private static func certainShare(_ signal: Signal, _ all: Outcomes) -> Double {
        let root = max(0, Double(signal.count(all)).squareRoot() - 0.5)
        return min(1, root * root / Double(max(1, all.requests)))
    }

    /// Requests that take more than twice as long as nine in ten usually do, and 25 ms at least.
    private static func slowness(among controls: [Outcomes]) -> Signal {
        let usual = controls.map { control -> Int in
            var rest = control.durations.reduce(0, +) * 9 / 10
            return control.durations.firstIndex { count in
                rest -= count
                return rest <= 0
            } ?? 0
        }
        let lowest = Tally.bounds.firstIndex(of: 25_000) ?? 0
        let bound = min(max((usual.max() ?? 0) + 1, lowest), Tally.bounds.count - 1)
        return Signal(words: "took more than \(Tally.bounds[bound] / 1_000) ms", margin: 0.1, needsControl: true) {
            $0.durations.dropFirst(bound + 1).reduce(0, +)
        }
    }

    private static func share(_ signal: Signal, _ all: Outcomes) -> Double {
        all.requests == 0 ? 0 : min(1, Double(signal.count(all)) / Double(all.requests))
    }

    private static func percent(_ share: Double) -> String {
        let tenths = Int((share * 1_000).rounded())
        return "\(tenths / 10).\(tenths % 10) %"
    }
}
