import NIOCore

/// The scheduled tasks of one event loop; adding and cancelling one is cheap, however many there are.
///
/// A binary heap, ordered by time. A cancelled task leaves its entry in the heap until its time comes, or until such entries are
/// more than half of all.
struct ScheduledTaskQueue {
    /// The heap entry of a task.
    private struct Entry {
        var deadline: NIODeadline
        var id: UInt64

        /// Orders entries by deadline, then by insertion.
        func isBefore(_ other: Entry) -> Bool {
            self.deadline == other.deadline ? self.id < other.id : self.deadline < other.deadline
        }
    }

    /// The number of cancelled tasks that may stay in the heap without triggering a compaction.
    private static let maxCancelledEntries = 64

    private var heap: [Entry] = []
    private var tasksByID: [UInt64: () -> Void] = [:]

    var isEmpty: Bool { self.tasksByID.isEmpty }

    /// A lower bound on the next task's deadline, or nil if there are no tasks.
    var nextDeadline: NIODeadline? { self.tasksByID.isEmpty ? nil : self.heap.first?.deadline }

    /// Adds a task.
    ///
    /// `id` must be higher than all earlier ones.
    mutating func add(_ id: UInt64, at deadline: NIODeadline, _ task: @escaping () -> Void) {
        self.tasksByID[id] = task
        self.heap.append(Entry(deadline: deadline, id: id))
        self.siftUp(from: self.heap.count - 1)
    }

    /// Cancels a task; does nothing when it is not in the queue.
    mutating func remove(_ id: UInt64) {
        guard self.tasksByID.removeValue(forKey: id) != nil else { return }
        guard self.heap.count - self.tasksByID.count > max(Self.maxCancelledEntries, self.heap.count / 2) else {
            return
        }
        let tasksByID = self.tasksByID
        self.heap = self.heap.filter { tasksByID[$0.id] != nil }.sorted { $0.isBefore($1) }
    }

    /// Removes and returns the next task that is due; nil when there is none.
    mutating func takeDue(now: NIODeadline) -> (() -> Void)? {
        while let first = self.heap.first, first.deadline <= now {
            self.dropFirst()
            if let task = self.tasksByID.removeValue(forKey: first.id) { return task }
        }
        return nil
    }

    private mutating func dropFirst() {
        let last = self.heap.removeLast()
        guard !self.heap.isEmpty else { return }
        self.heap[0] = last
        self.siftDown()
    }

    private mutating func siftUp(from start: Int) {
        var index = start
        while index > 0, self.heap[index].isBefore(self.heap[(index - 1) / 2]) {
            self.heap.swapAt(index, (index - 1) / 2)
            index = (index - 1) / 2
        }
    }

    private mutating func siftDown() {
        var index = 0
        while true {
            let (left, right) = (2 * index + 1, 2 * index + 2)
            guard left < self.heap.count else { return }
            let child = right < self.heap.count && self.heap[right].isBefore(self.heap[left]) ? right : left
            guard self.heap[child].isBefore(self.heap[index]) else { return }
            self.heap.swapAt(index, child)
            index = child
        }
    }
}
