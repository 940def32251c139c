/// Sorted lists of route indices.
struct RouteIndexLists: Sendable {
    /// The route indices of all lists, stored back to back.
    private var indices: [Int] = []
    private var ranges: [Range<Int>] = []

    /// The total length of all lists.
    var count: Int { self.indices.count }

    /// Stores a list of route indices and returns the index of the new list.
    mutating func add(_ list: [Int]) -> Int {
        let start = self.indices.count
        self.indices += list
        self.ranges.append(start..<self.indices.count)
        return self.ranges.count - 1
    }

    /// Merges several sorted lists of route indices into one ascending sequence.
    struct MergeIterator {
        /// The unread range of one list.
        struct Cursor {
            var start: Int
            let end: Int
        }

        /// One cursor per list; only the first ``count`` are initialized.
        private let cursors: UnsafeMutableBufferPointer<Cursor>
        private var count = 0
        private var lastRouteIndex = -1

        /// Creates an empty iterator.
        ///
        /// `memory` must have room for every list that will be added.
        init(in memory: UnsafeMutableBufferPointer<Cursor>) { self.cursors = memory }

        /// Adds a list.
        ///
        /// Must be called before iteration starts.
        mutating func add(_ list: Int, of lists: RouteIndexLists) {
            let range = lists.ranges[list]
            guard !range.isEmpty else { return }
            self.cursors.initializeElement(at: self.count, to: Cursor(start: range.lowerBound, end: range.upperBound))
            self.count += 1
        }

        /// Returns the next route index without duplicates, or nil at the end.
        mutating func next(of lists: RouteIndexLists) -> Int? {
            var next = Int.max
            for list in 0..<self.count {
                var start = self.cursors[list].start
                let end = self.cursors[list].end
                while start < end, lists.indices[start] <= self.lastRouteIndex { start += 1 }
                self.cursors[list].start = start
                if start < end { next = min(next, lists.indices[start]) }
            }
            guard next < Int.max else { return nil }
            self.lastRouteIndex = next
            return next
        }
    }
}
