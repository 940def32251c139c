/// A priority queue of events by virtual time.
///
/// Simultaneous events keep their insertion order.
struct SimulationEventQueue {
    private struct Entry {
        var at: Int64
        var number: Int
        var slot: Int

        func isBefore(_ other: Entry) -> Bool { at == other.at ? number < other.number : at < other.at }
    }

    private var heap: [Entry] = []
    private var events: [SimulationEvent?] = []
    private var free: [Int] = []
    private var added = 0

    /// When the next event is due, in microseconds.
    var next: Int64? { heap.first?.at }
    var count: Int { heap.count }

    mutating func add(_ event: SimulationEvent, at time: Int64) {
        added += 1
        let slot: Int
        if let reused = free.popLast() {
            slot = reused
            events[slot] = event
        } else {
            slot = events.count
            events.append(event)
        }
        let entry = Entry(at: time, number: added, slot: slot)
        heap.append(entry)
        var hole = heap.count - 1
        while hole > 0 {
            let parent = (hole - 1) / 2
            guard entry.isBefore(heap[parent]) else { break }
            heap[hole] = heap[parent]
            hole = parent
        }
        heap[hole] = entry
    }

    /// Removes and returns the earliest event.
    mutating func take() -> SimulationEvent? {
        guard let last = heap.popLast() else { return nil }
        guard let first = heap.first else { return release(last.slot) }
        let count = heap.count
        var hole = 0
        while true {
            var child = 2 * hole + 1
            guard child < count else { break }
            if child + 1 < count, heap[child + 1].isBefore(heap[child]) { child += 1 }
            guard heap[child].isBefore(last) else { break }
            heap[hole] = heap[child]
            hole = child
        }
        heap[hole] = last
        return release(first.slot)
    }

    private mutating func release(_ slot: Int) -> SimulationEvent? {
        defer { events[slot] = nil }
        free.append(slot)
        return events[slot]
    }
}
