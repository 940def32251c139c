import Base

/// An array of ``TrafficStats`` stored in serialized form, which takes a tenth of the memory.
///
/// A node may have tens of thousands of them.
package struct PackedTrafficStats: Sequence, Sendable {
    private var writer = BinaryPacker([], isDecoding: false)

    package struct Iterator: IteratorProtocol {
        fileprivate var reader: BinaryPacker

        /// The byte offset of the next element; see ``PackedTrafficStats/subscript(at:)``.
        var position: Int { reader.readOffset }

        package mutating func next() -> TrafficStats? {
            guard reader.readOffset < reader.bytes.count else { return nil }
            var counters = TrafficStats()
            counters.pack(&reader)
            return counters
        }
    }

    init() {}

    package init(_ elements: some Sequence<TrafficStats>) {
        for counters in elements { append(counters) }
    }

    init(joining lists: [PackedTrafficStats]) {
        writer = BinaryPacker(Array(joining: lists.map(\.writer.bytes)), isDecoding: false)
    }

    mutating func append(_ counters: consuming TrafficStats) { counters.pack(&writer) }

    package func makeIterator() -> Iterator { Iterator(reader: BinaryPacker(writer.bytes, isDecoding: true)) }

    /// Decodes the traffic statistics at a byte offset obtained from an iterator's `position`.
    subscript(at position: Int) -> TrafficStats {
        var rest = Iterator(reader: BinaryPacker(writer.bytes, isDecoding: true, readOffset: position))
        return rest.next() ?? TrafficStats()
    }
}
