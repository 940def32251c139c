/// Lists of routes' indices, each ascending.
struct RouteLists: Sendable {
    /// The indices of all lists, one list behind another.
    private var indices: [Int] = []
    private var ranges: [Range<Int>] = []

    /// How many indices all lists have together.
    var count: Int { self.indices.count }

    /// Adds a list, and returns its number.
    mutating func add(_ list: [Int]) -> Int {
        let start = self.indices.count
        self.indices += list
        self.ranges.append(start..<self.indices.count)
        return self.ranges.count - 1
    }

    /// Some of the lists, gone through as if they were one.
    struct Walk {
        /// What is left of a list.
        struct Rest {
            var start: Int
            let end: Int
        }

        /// What is left of each list; only the first ``count`` are there.
        private let rests: UnsafeMutableBufferPointer<Rest>
        private var count = 0
        private var last = -1

        /// A walk through no list yet; `memory`: Has room for all that will be added.
        init(in memory: UnsafeMutableBufferPointer<Rest>) { self.rests = memory }

        /// Adds the list of a number, before the first step.
        mutating func add(_ list: Int, of lists: RouteLists) {
            let range = lists.ranges[list]
            guard !range.isEmpty else { return }
            self.rests.initializeElement(at: self.count, to: Rest(start: range.lowerBound, end: range.upperBound))
            self.count += 1
        }

        /// The next index, which comes once even if several lists have it; nil at the end.
        mutating func next(of lists: RouteLists) -> Int? {
            var next = Int.max
            for list in 0..<self.count {
                var start = self.rests[list].start
                let end = self.rests[list].end
                while start < end, lists.indices[start] <= self.last { start += 1 }
                self.rests[list].start = start
                if start < end { next = min(next, lists.indices[start]) }
            }
            guard next < Int.max else { return nil }
            self.last = next
            return next
        }
    }
}
