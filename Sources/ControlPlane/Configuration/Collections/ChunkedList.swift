/// A list whose copies share all unchanged chunks.
///
/// Changing an element of a copy, or finding that change in a diff, costs one chunk rather than the whole list.
package struct ChunkedList<Element: Equatable & Sendable>: RandomAccessCollection, MutableCollection, Equatable,
    Sendable, ExpressibleByArrayLiteral
{
    private static var chunkSize: Int { 64 }

    /// The elements in fixed-size chunks; all but the last chunk are full, and none is empty.
    private var chunks: [[Element]] = []

    package init(_ elements: some Sequence<Element>) {
        for element in elements { append(element) }
    }

    package init(arrayLiteral elements: Element...) { self.init(elements) }

    package var startIndex: Int { 0 }
    package private(set) var endIndex: Int = 0

    package subscript(index: Int) -> Element {
        get { chunks[index / Self.chunkSize][index % Self.chunkSize] }
        _modify { yield &chunks[index / Self.chunkSize][index % Self.chunkSize] }
    }

    /// Replaces the element at an index, or appends it if the index is `endIndex`.
    package mutating func setOrAppend(_ element: Element, at index: Int) {
        if index == endIndex { append(element) } else { self[index] = element }
    }

    private mutating func append(_ element: Element) {
        if endIndex % Self.chunkSize == 0 { chunks.append([]) }
        chunks[chunks.count - 1].append(element)
        endIndex += 1
    }

    /// Keeps only the first `count` elements.
    package mutating func truncate(to count: Int) {
        while endIndex > count {
            chunks[chunks.count - 1].removeLast()
            if chunks[chunks.count - 1].isEmpty { chunks.removeLast() }
            endIndex -= 1
        }
    }

    /// Returns, in ascending order, the indices where `other` has a different element or none.
    package func indices(differingFrom other: Self) -> [Int] {
        var found: [Int] = []
        for (number, chunk) in chunks.enumerated() {
            let former = number < other.chunks.count ? other.chunks[number] : []
            // Skipping unchanged chunks is cheap, because arrays that share storage compare by pointer.
            guard chunk != former else { continue }
            for index in chunk.indices where index >= former.count || chunk[index] != former[index] {
                found.append(number * Self.chunkSize + index)
            }
        }
        return found
    }
}

/// A diff between two lists: the new length and the changed elements.
package struct ListPatch<Element: Sendable>: Sendable {
    package let newCount: Int
    /// The replaced and appended elements, sorted by index.
    package let changes: [(index: Int, element: Element)]

    package init(newCount: Int, indices: [Int], elements: [Element]) {
        (self.newCount, changes) = (newCount, zip(indices, elements).map { ($0, $1) })
    }

    /// Creates a patch that replaces every element of a list.
    package init(all elements: [Element]) {
        self.init(newCount: elements.count, indices: Array(elements.indices), elements: elements)
    }

    /// Returns a patch with the same indices and transformed elements, for a list derived from this one.
    package func map<Other>(_ transform: (Element) -> Other) -> ListPatch<Other> {
        ListPatch<Other>(
            newCount: newCount,
            indices: changes.map(\.index),
            elements: changes.map { transform($0.element) }
        )
    }

    /// Returns the elements of `list` that applying the patch would overwrite or remove, even if they only move to another index.
    package func replacedElements<Other>(in list: [Other]) -> [Other] {
        changes.filter { $0.index < list.count }.map { list[$0.index] } + list.dropFirst(newCount)
    }

    package func apply(to list: inout [Element]) {
        list.removeLast(max(0, list.count - newCount))
        for (index, element) in changes {
            if index < list.count { list[index] = element } else { list.append(element) }
        }
    }
}
