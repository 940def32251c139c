extension Array {
    /// The index of the first element for which a condition holds, or else the count; a binary search.
    ///
    /// The condition has to hold for all elements behind that one.
    @inlinable
    package func partitionPoint(where holds: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if holds(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
