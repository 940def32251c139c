/// What the demo does, in which order and how long.
struct DemoScript: Equatable {
    /// An act and its time.
    struct Slot: Equatable {
        var act: DemoAct
        var length: Duration
    }

    /// The most important last to go.
    private static let importance: [DemoAct] = [.comparison, .drain, .weight, .kill]
    /// What is done again and again when there is time.
    private static let cycle: [DemoAct] = [.weight, .drain, .kill]
    private static let leadMin = Duration.milliseconds(500)
    private static let lead = Duration.seconds(3)

    /// Traffic alone, before the first act.
    var lead: Duration
    /// The acts, one after the other.
    var slots: [Slot]
    var omitted: [DemoAct]
    /// Whether it begins again at its end.
    var repeats: Bool

    /// Lays the acts out.
    ///
    /// `seconds`: All the time there is; nil for a demo that goes on until somebody ends it.
    init(seconds: Int?) {
        guard let seconds else {
            lead = Self.lead
            slots = DemoAct.allCases.map { Slot(act: $0, length: $0.length) }
            omitted = []
            repeats = true
            return
        }
        repeats = false
        let all = Duration.seconds(seconds)
        var acts: [DemoAct] = []
        var least = Self.leadMin
        for act in Self.importance where least + act.lengthMin <= all {
            acts.append(act)
            least += act.lengthMin
        }
        omitted = DemoAct.allCases.filter { !acts.contains($0) }
        acts = DemoAct.allCases.filter(acts.contains)
        // The time beyond what all acts need at least is given to them in proportion to what they want beyond that.
        let wanted = acts.reduce(Self.lead) { $0 + $1.length }
        let part = min(1, (all - least) / max(wanted - least, .nanoseconds(1)))
        func between(_ low: Duration, _ high: Duration) -> Duration { low + (high - low) * part }
        lead = between(Self.leadMin, Self.lead)
        slots = acts.map { Slot(act: $0, length: between($0.lengthMin, $0.length)) }
        fill(all)
    }

    /// Uses time that is left beyond what every act wants: the cycle again, then a longer comparison.
    private mutating func fill(_ all: Duration) {
        var left = all - slots.reduce(lead) { $0 + $1.length }
        let again = Self.cycle.map { Slot(act: $0, length: $0.length) }
        let length = again.reduce(Duration.zero) { $0 + $1.length }
        while omitted.isEmpty, left >= length {
            slots.insert(contentsOf: again, at: 0)
            left -= length
        }
        if slots.isEmpty {
            lead = all
        } else if left > .zero {
            slots[slots.count - 1].length += left
        }
    }
}
