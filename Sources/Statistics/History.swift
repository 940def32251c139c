/// The traffic of a node during the last 15 minutes, in steps of five seconds.
///
/// A step is kept as few bytes: a thousand backends take some 8 KB, and those without traffic none. Steps have the same numbers on
/// all nodes, by the wall clock, so that those of several can be added.
package struct History: Sendable {
    /// Seconds of a step.
    package static let stepSeconds = 5
    package static let stepsMax = 180

    /// The number of the last step that is over at a time, in milliseconds since 1970.
    ///
    /// It is 0 where none is over, since a host without a clock of its own begins there.
    package static func lastStep(at milliseconds: UInt64) -> UInt64 {
        max(1, milliseconds / (UInt64(stepSeconds) * 1_000)) - 1
    }

    /// By how many steps one clock is ahead of another, in milliseconds since 1970.
    ///
    /// Steps end when the clocks say so. Each counts as the step of the other clock during which it ends, or ended up to a second
    /// before, so that it has been noted when the other one is over.
    package static func steps(from own: UInt64, to other: UInt64) -> Int64 {
        let difference = Double(other) - Double(own) - 1_000
        return Int64((difference / Double(stepSeconds * 1_000)).rounded(.up))
    }

    /// The steps in a row that have a subject.
    private struct Stay: Sendable {
        /// What steps call it; later stays have higher numbers.
        let number: Int
        /// Of its subject.
        let hash: Int
        let first: UInt64
        /// The first step without it; `UInt64.max` while it lasts.
        var end = UInt64.max
    }

    private struct Step: Sendable {
        var number: UInt64
        /// A ``TallyRow`` in its packed form.
        var bytes: [UInt8]
    }

    private var steps: [Step] = []
    /// In the order of their numbers.
    private var stays: [Stay] = []
    private var nextStay = 0
    /// The subjects of the stays of the node and of pools, by the stays' numbers.
    private var heads: [Int: TallySubject] = [:]
    /// The subjects that were noted last, and the numbers of their stays.
    private var present: (subjects: SubjectList, stays: [Int])?

    package init() {}

    /// The number of the last step; nil without one.
    package var last: UInt64? { steps.last?.number }

    /// Bytes that the steps and their subjects take.
    var byteCount: Int { steps.reduce(stays.count * MemoryLayout<Stay>.stride) { $0 + $1.bytes.count } }

    /// Adds the traffic of a step.
    ///
    /// - Parameters:
    ///   - tallies: The traffic per minute.
    ///   - subjects: The subjects of the tallies, in the same order.
    ///   - number: The step's number; a step that exists already is not changed.
    package mutating func add(_ tallies: some Sequence<Tally>, of subjects: SubjectList, step number: UInt64) {
        // Steps of the future would stay for ever after the wall clock was set back.
        if let last, last > number { removeSteps(after: number) }
        guard last != number else { return }
        if steps.count >= Self.stepsMax { steps.removeFirst(steps.count - Self.stepsMax + 1) }
        let numbers = present.flatMap { $0.subjects === subjects ? $0.stays : nil } ?? note(subjects, at: number)
        present = (subjects, numbers)
        let row = TallyRow(entries: zip(numbers, tallies).filter { $0.1 != Tally() }.sorted { $0.0 < $1.0 })
        steps.append(Step(number: number, bytes: Packer.bytes(row)))
        let oldest = steps[0].number
        removeStays { $0.end <= oldest }
    }

    /// Ends the stays of subjects that are gone, and begins those of new ones; returns the numbers of all that are there.
    private mutating func note(_ subjects: SubjectList, at step: UInt64) -> [Int] {
        var lasting = [Int: Int](minimumCapacity: subjects.recorded)
        for index in stays.indices where stays[index].end == .max { lasting[stays[index].hash] = index }
        let numbers = subjects.hashes.prefix(subjects.recorded).enumerated().map { place, hash in
            if let index = lasting.removeValue(forKey: hash) { return stays[index].number }
            defer { nextStay += 1 }
            stays.append(Stay(number: nextStay, hash: hash, first: step))
            if place < subjects.heads.count { heads[nextStay] = subjects.heads[place] }
            return nextStay
        }
        for index in lasting.values { stays[index].end = step }
        return numbers
    }

    private mutating func removeSteps(after number: UInt64) {
        steps.removeAll { $0.number > number }
        let end = last.map { $0 + 1 } ?? 0
        removeStays { $0.first >= end }
        for index in stays.indices { stays[index].end = min(stays[index].end, end) }
        present = nil
    }

    private mutating func removeStays(where isOver: (Stay) -> Bool) {
        for stay in stays where isOver(stay) { heads[stay.number] = nil }
        stays.removeAll(where: isOver)
    }

    /// The courses of the node and each of its pools, or that of one backend.
    ///
    /// - Parameters:
    ///   - backend: The backend; nil for node and pools.
    ///   - number: The last step that is known already.
    ///   - shift: How many steps later they count, for a node with another clock.
    /// - Returns: The steps after that one.
    package func courses(of backend: TallySubject?, after number: UInt64, shift: Int64 = 0) -> Courses {
        let hash = backend?.hashValue
        let wanted = stays.compactMap { stay in
            (backend == nil ? heads[stay.number] : stay.hash == hash ? backend : nil).map { (stay: stay, subject: $0) }
        }
        var indices: [TallySubject: Int] = [:]
        var courses = Courses()
        for step in steps {
            let place = Int64(clamping: step.number) &+ shift
            guard place > 0, place > Int64(clamping: number) else { continue }
            let there = wanted.filter { $0.stay.first <= step.number && step.number < $0.stay.end }
            guard let last = there.last else { continue }
            var entries = TallyRow.entries(in: step.bytes, through: last.stay.number)[...]
            for (stay, subject) in there {
                if indices[subject] == nil {
                    indices[subject] = courses.list.count
                    courses.list.append(TrafficCourse(subject))
                }
                entries = entries.drop { $0.stay < stay.number }
                let tally = entries.first.flatMap { $0.stay == stay.number ? $0.tally : nil } ?? Tally()
                courses.list[indices[subject] ?? 0].points.append(.init(step: UInt64(place), tally: tally))
            }
        }
        return courses
    }
}

/// The tallies of a step that have any traffic, in the order of their stays.
private struct TallyRow: Packable {
    var entries: [(stay: Int, tally: Tally)] = []
    /// Nothing is read behind this stay.
    var lastWanted = Int.max

    mutating func pack(_ packer: inout Packer) {
        var (count, stay) = (entries.count, 0)
        packer.number(&count)
        for index in 0..<count {
            var (distance, tally) = packer.isReading ? (0, Tally()) : (entries[index].stay - stay, entries[index].tally)
            packer.number(&distance)
            stay += distance
            guard stay <= lastWanted else { return }
            tally.pack(&packer)
            if packer.isReading { entries.append((stay, tally)) }
        }
    }

    static func entries(in bytes: [UInt8], through stay: Int) -> [(stay: Int, tally: Tally)] {
        var row = TallyRow(lastWanted: stay)
        return Packer.read(bytes, into: &row) ? row.entries : []
    }
}
