/// A double-buffered list of pending work, which is drained all at once while more is appended.
///
/// Storage is recycled, so a busy loop does not allocate.
struct DoubleBufferedList<Element> {
    /// The largest capacity that is kept for reuse.
    private static var maxRecycledCapacity: Int { 1_024 }

    private var pendingElements: [Element] = []
    /// An empty array whose storage is reused for the next batch of elements.
    private var spareStorage: [Element] = []

    var isEmpty: Bool { self.pendingElements.isEmpty }

    mutating func append(_ element: Element) { self.pendingElements.append(element) }

    /// Removes and returns all elements in order.
    ///
    /// The array should be recycled afterwards.
    mutating func takeAll() -> [Element] {
        guard !self.pendingElements.isEmpty else { return [] }
        let taken = self.pendingElements
        self.pendingElements = self.spareStorage
        self.spareStorage = []
        return taken
    }

    /// Keeps a drained array's storage for reuse.
    mutating func recycle(_ list: consuming [Element]) {
        guard 1...Self.maxRecycledCapacity ~= list.capacity else { return }
        list.removeAll(keepingCapacity: true)
        self.spareStorage = list
    }
}
