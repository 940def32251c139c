/// Sorted lists of route indices, each holding the candidate routes for a host pattern or path.
struct CandidateRouteLists: Sendable {
    /// The route indices of all lists, stored back to back.
    private var concatenatedRouteIndices: [Int] = []
    private var rangesByList: [Range<Int>] = []

    /// The total number of route indices in all lists.
    var count: Int { self.concatenatedRouteIndices.count }

    /// Stores a list of route indices and returns the index of the new list.
    mutating func addList(_ routeIndices: [Int]) -> Int {
        let start = self.concatenatedRouteIndices.count
        self.concatenatedRouteIndices += routeIndices
        self.rangesByList.append(start..<self.concatenatedRouteIndices.count)
        return self.rangesByList.count - 1
    }

    /// Merges several sorted lists of route indices into one ascending sequence.
    struct MergeIterator {
        /// The part of one candidate route list that has not been visited yet.
        struct Cursor {
            var start: Int
            let end: Int
        }

        /// The read position in each route list being merged; only the first ``count`` are initialized.
        private let cursors: UnsafeMutableBufferPointer<Cursor>
        private var count = 0
        private var lastRouteIndex = -1

        /// Creates an empty iterator.
        ///
        /// `memory` must have room for every list that will be added.
        init(in memory: UnsafeMutableBufferPointer<Cursor>) { self.cursors = memory }

        /// Adds a list of route indices to the merging iterator.
        ///
        /// Must be called before iteration starts.
        mutating func add(_ list: Int, of lists: CandidateRouteLists) {
            let range = lists.rangesByList[list]
            guard !range.isEmpty else { return }
            self.cursors.initializeElement(at: self.count, to: Cursor(start: range.lowerBound, end: range.upperBound))
            self.count += 1
        }

        /// Returns the next route index without duplicates, or nil at the end.
        mutating func next(of lists: CandidateRouteLists) -> Int? {
            var next = Int.max
            for list in 0..<self.count {
                var start = self.cursors[list].start
                let end = self.cursors[list].end
                while start < end, lists.concatenatedRouteIndices[start] <= self.lastRouteIndex { start += 1 }
                self.cursors[list].start = start
                if start < end { next = min(next, lists.concatenatedRouteIndices[start]) }
            }
            guard next < Int.max else { return nil }
            self.lastRouteIndex = next
            return next
        }
    }
}
