/// A list whose copies share all chunks that were not changed.
///
/// To change an element of a copy, and to find that change again by a comparison, costs one chunk and not the whole list.
package struct ChunkedList<Element: Equatable & Sendable>: RandomAccessCollection, MutableCollection, Equatable,
    Sendable, ExpressibleByArrayLiteral
{
    private static var chunkSize: Int { 64 }

    /// All but the last are full, and none is empty.
    private var chunks: [[Element]] = []

    package init(_ elements: some Sequence<Element>) {
        for element in elements { append(element) }
    }

    package init(arrayLiteral elements: Element...) { self.init(elements) }

    package var startIndex: Int { 0 }
    package var endIndex: Int { chunks.last.map { (chunks.count - 1) * Self.chunkSize + $0.count } ?? 0 }

    package subscript(index: Int) -> Element {
        get { chunks[index / Self.chunkSize][index % Self.chunkSize] }
        _modify { yield &chunks[index / Self.chunkSize][index % Self.chunkSize] }
    }

    /// Replaces the element at an index; appends it where that is the end.
    package mutating func put(_ element: Element, at index: Int) {
        if index == endIndex { append(element) } else { self[index] = element }
    }

    private mutating func append(_ element: Element) {
        if endIndex % Self.chunkSize == 0 { chunks.append([]) }
        chunks[chunks.count - 1].append(element)
    }

    /// Removes all but the first so many elements.
    package mutating func shorten(to count: Int) {
        while endIndex > count {
            chunks[chunks.count - 1].removeLast()
            if chunks[chunks.count - 1].isEmpty { chunks.removeLast() }
        }
    }

    /// Its indices at which another list has another element, or none; ascending.
    package func indices(differingFrom other: Self) -> [Int] {
        var found: [Int] = []
        for (number, chunk) in chunks.enumerated() {
            let former = number < other.chunks.count ? other.chunks[number] : []
            // Arrays that share their memory are compared by a pointer.
            guard chunk != former else { continue }
            for index in chunk.indices where index >= former.count || chunk[index] != former[index] {
                found.append(number * Self.chunkSize + index)
            }
        }
        return found
    }
}

/// What makes one list of another: the new length, and the elements that differ.
package struct ListPatch<Element: Sendable>: Sendable {
    package let count: Int
    /// Ascending; all indices beyond the former list are among them.
    package let changes: [(index: Int, element: Element)]

    package init(count: Int, indices: [Int], elements: [Element]) {
        (self.count, changes) = (count, zip(indices, elements).map { ($0, $1) })
    }

    /// Replaces a list as a whole.
    package init(all elements: [Element]) {
        self.init(count: elements.count, indices: Array(elements.indices), elements: elements)
    }

    /// The same for a list that has one element for each of this one's.
    package func map<Other>(_ transform: (Element) -> Other) -> ListPatch<Other> {
        ListPatch<Other>(count: count, indices: changes.map(\.index), elements: changes.map { transform($0.element) })
    }

    /// The elements of a list that it replaces or cuts off; they may come again at other indices.
    package func displaced<Other>(in list: [Other]) -> [Other] {
        changes.filter { $0.index < list.count }.map { list[$0.index] } + list.dropFirst(count)
    }

    package func apply(to list: inout [Element]) {
        list.removeLast(max(0, list.count - count))
        for (index, element) in changes {
            if index < list.count { list[index] = element } else { list.append(element) }
        }
    }
}
