/// One node's part in rollouts: what it knows, whom it asks, and as their leader when the next step begins; without I/O.
///
/// The first living node by name leads. Others lead too when they do not hear of it, which does no harm, since a rollout only ever
/// gets further. Times are milliseconds of the node's monotonic clock.
package struct RolloutMachine: Sendable {
    package struct Refusal: Error, Equatable {
        package var text: String
    }

    /// How long nodes have to check a configuration or to load it, how long one may be silent in a step, and a leader.
    private static let patience: (check: UInt64, step: UInt64, leader: UInt64) = (300_000, 20_000, 5_000)
    /// How many times its time a step is watched where requests are few, or leave a doubt.
    private static let watchFactor: UInt64 = 10

    /// The step that this node leads.
    private struct Course {
        let id: UInt64
        let step: Int
        var began: UInt64
        /// When all nodes of the step were last there, and had taken it.
        var whole: UInt64
        var comparison: Comparison?
    }

    package private(set) var book: RolloutBook
    /// What the rollout waits for, while this node leads it.
    package private(set) var progress: String?
    private let host: String
    /// When a leader before this node has last asked, or the rollout was first heard of.
    private var led: UInt64 = 0
    private var course: Course?

    package init(host: String, book: RolloutBook, now: UInt64) { (self.host, self.book, led) = (host, book, now) }

    /// What this node has to serve.
    package var wanted: Edition? { book.current?.edition(for: host) }

    /// The rollout that this node's host has a step in, while that runs.
    package var running: Rollout? {
        book.current.flatMap { $0.state == .running && $0.hosts.contains(host) ? $0 : nil }
    }

    /// Takes in a member's book; `isLeading`: Whether that leads, and comes before this node.
    package mutating func hear(_ other: RolloutBook, isLeading: Bool = false, now: UInt64) {
        let former = book.current?.id
        book.merge(other.rollouts)
        if isLeading || book.current?.id != former { led = now }
    }

    /// Whether this node leads; `living`: The hosts of the living nodes by their names, itself included.
    package func leads(as name: String, among living: [String: String], now: UInt64) -> Bool {
        guard let hosts = running?.hosts else { return false }
        let before = living.count { $0.key < name && hosts.contains($0.value) }
        return before == 0 || now - min(led, now) > Self.patience.leader * UInt64(min(before, 3))
    }

    // MARK: Operators

    /// Begins a rollout to the hosts of the nodes that take part.
    ///
    /// - Parameters:
    ///   - draft: With its ID, hash, wish, origin and the time.
    ///   - standings: Of all living nodes, whose books this node has.
    ///   - now: The time.
    /// - Throws: Why none can begin.
    package mutating func begin(_ draft: Rollout, _ standings: [String: Standing], now: UInt64) throws(Refusal) {
        let nodes = standings.values.filter(\.takesPart)
        if let current = book.current, current.state == .running,
            nodes.contains(where: { current.hosts.contains($0.host) })
        {
            throw Refusal(
                text:
                    "rollout \(current.edition.number) by \(current.wish.by) is running; wait for it, or end it by apus rollout back"
            )
        }
        guard !nodes.isEmpty else {
            throw Refusal(text: "no host takes rollouts; write rollout: true into their own files")
        }
        var rollout = draft
        rollout.edition.number = (book.current?.edition.number ?? 0) + 1
        (rollout.base, rollout.steps) = (book.settled, Self.steps(for: nodes))
        // A host without listeners gets no requests, and harms nobody.
        if !nodes.contains(where: \.listens) { (rollout.wish.watch, rollout.wish.requests) = (0, 0) }
        book.merge([rollout])
        led = now
    }

    /// One host with usual traffic, then one of each further zone, then the others in three parts.
    private static func steps(for nodes: [Standing]) -> [Rollout.Step] {
        let hosts = Dictionary(grouping: nodes, by: \.host)
        func requests(_ host: String) -> Int { hosts[host, default: []].reduce(0) { $0 + $1.before.outcomes.requests } }
        var rest = hosts.keys.sorted { (requests($0), $0) < (requests($1), $1) }
        let ready = rest.filter { hosts[$0, default: []].allSatisfy(\.isReady) }
        let candidates = [ready.filter { requests($0) > 0 }, ready, rest].first { !$0.isEmpty } ?? rest
        let first = candidates[(candidates.count - 1) / 2]
        var zones: Set<String?> = [hosts[first]?.first?.zone]
        rest.removeAll { $0 == first }
        let second = rest.filter { zones.insert(hosts[$0]?.first?.zone).inserted }
        rest.removeAll(where: second.contains)
        let size = max(1, (rest.count + 2) / 3)
        let parts = stride(from: 0, to: rest.count, by: size).map { Array(rest.dropFirst($0).prefix(size)) }
        return ([[first], second] + parts).filter { !$0.isEmpty }.map { Rollout.Step($0.sorted()) }
    }

    /// Ends the running rollout, so that hosts go back; false where none runs.
    package mutating func takeBack(by operatorName: String, clock: UInt64) -> Bool {
        guard let current = book.current, current.state == .running else { return false }
        end(current, as: .rejected, ["taken back by \(operatorName)"], clock: clock)
        return true
    }

    private mutating func end(_ rollout: Rollout, as state: Rollout.State, _ reasons: [String], clock: UInt64) {
        var ended = rollout
        (ended.state, ended.reasons, ended.times.ended) = (state, Array(reasons.prefix(30)), clock)
        book.merge([ended])
        (course, progress) = (nil, nil)
    }

    // MARK: Leading

    /// Another node leads.
    package mutating func follow() { (course, progress) = (nil, nil) }

    /// Goes on with the running rollout by what the nodes have just answered.
    ///
    /// - Parameters:
    ///   - standings: By name, this node's included.
    ///   - living: See ``leads(as:among:now:)``.
    ///   - now: The time.
    ///   - clock: Milliseconds since 1970, for people.
    package mutating func lead(_ standings: [String: Standing], living: [String: String], now: UInt64, clock: UInt64) {
        guard let rollout = running else { return follow() }
        var course =
            self.course.flatMap { $0.id == rollout.id && $0.step == rollout.step ? $0 : nil }
            ?? Course(id: rollout.id, step: rollout.step, began: now, whole: now)
        let hosts = rollout.step == 0 ? rollout.hosts : rollout.steps.prefix(rollout.step).last?.hosts ?? []
        let nodes = Set(living.filter { hosts.contains($0.value) && standings[$0.key]?.takesPart != false }.keys)
        let errors = Self.errors(
            of: standings.filter { $0.value.checked == rollout.id && rollout.hosts.contains($0.value.host) }
        )
        let verdict: Verdict
        if rollout.step == 0 {
            let missing = nodes.filter { standings[$0]?.checked != rollout.id }.sorted()
            // The others have a moment, so that the operator gets all errors at once.
            let isLate = now - course.began > (errors.isEmpty ? Self.patience.check : Self.patience.leader)
            verdict =
                if !missing.isEmpty, !isLate {
                    .wait("waiting for the checks of \(Self.listed(missing))")
                } else if !errors.isEmpty {
                    .end(.rejected, errors)
                } else {
                    missing.isEmpty ? .pass : .end(.abandoned, ["no check in time by \(Self.listed(missing))"])
                }
        } else {
            verdict =
                errors.isEmpty ? Self.watch(rollout, nodes, standings, &course, now: now) : .end(.rejected, errors)
        }
        (self.course, progress) = (course, nil)
        switch verdict {
        case .wait(let text): progress = text
        case .end(let state, let reasons): end(rollout, as: state, reasons, clock: clock)
        case .pass where rollout.step >= rollout.steps.count: end(rollout, as: .done, [], clock: clock)
        case .pass:
            var next = rollout
            next.steps[rollout.step].began = clock
            next.step += 1
            book.merge([next])
        }
    }

    private enum Verdict {
        case wait(String)
        case pass
        case end(Rollout.State, [String])
    }

    /// Each error once, behind the names of the nodes that have it.
    private static func errors(of standings: [String: Standing]) -> [String] {
        var (order, names): ([String], [String: [String]]) = ([], [:])
        for (name, standing) in standings.sorted(by: { $0.key < $1.key }) {
            for error in standing.errors {
                if names[error] == nil { order.append(error) }
                names[error, default: []].append(name)
            }
        }
        return order.map { "\(listed(names[$0] ?? [])): \($0)" }
    }

    /// The first of some names, and how many more there are.
    private static func listed(_ names: [String]) -> String {
        names.prefix(6).joined(separator: ", ") + (names.count > 6 ? " and \(names.count - 6) more" : "")
    }

    /// `nodes`: The living ones of the step's hosts.
    private static func watch(
        _ rollout: Rollout,
        _ nodes: Set<String>,
        _ standings: [String: Standing],
        _ course: inout Course,
        now: UInt64
    ) -> Verdict {
        let isFirst = rollout.step == 1
        let hosts = listed(rollout.steps.prefix(rollout.step).last?.hosts ?? [])
        let watched = course.comparison?.watched ?? nodes
        let serving = Set(watched.filter { standings[$0]?.serves == rollout.edition })
        let isWhole = serving == watched && !(isFirst && watched.isEmpty)
        if isWhole { course.whole = now }
        // A reload with large maps takes its time.
        let isLoading = course.comparison == nil && !watched.isEmpty && watched.allSatisfy { standings[$0] != nil }
        if !isWhole, now - course.whole <= (isLoading ? patience.check : patience.step) {
            return .wait("waiting for \(hosts)")
        }
        // A later host that is away gets the configuration when it is back, unless that may be why it is away.
        if !isWhole, isFirst || course.comparison != nil {
            return .end(.abandoned, ["\(hosts) fell silent, or did not take it"])
        }
        let compared = standings.filter {
            watched.contains($0.key) ? serving.contains($0.key) : $0.value.serves != rollout.edition
        }
        let time = isFirst ? rollout.wish.watch : rollout.wish.watch / 6
        if course.comparison == nil {
            (course.comparison, course.began) = (Comparison(watching: serving, compared, for: time, now: now), now)
        }
        if let name = course.comparison?.add(compared, now: now) {
            return .end(.rejected, ["\(name) has started anew with it"])
        }
        guard time > 0, let comparison = course.comparison else { return .pass }
        let (elapsed, requests) = (now - course.began, comparison.total.requests)
        let lacksRequests = isFirst && requests < rollout.wish.requests
        let isDue = elapsed >= time && !lacksRequests
        let isLast = comparison.hasNewSlice && elapsed >= watchFactor * max(time, 2_000)
        if comparison.hasNewSlice {
            let (findings, isInDoubt) = comparison.judge(isDue: isDue, isLast: isLast)
            guard findings.isEmpty else { return .end(.rejected, findings.map { "\(hosts): \($0)" }) }
            if isDue, !isInDoubt { return .pass }
        }
        guard isLast else {
            let wanted = lacksRequests ? " of \(rollout.wish.requests)" : ""
            return .wait("watching \(hosts): \(elapsed / 1_000) of \(time / 1_000) s, \(requests)\(wanted) requests")
        }
        let remedy = "send it more, or name fewer by --requests"
        return lacksRequests
            ? .end(
                .abandoned,
                ["\(hosts) had \(requests) requests in \(elapsed / 1_000) s, too few to judge; \(remedy)"]
            ) : .pass
    }
}
