import Base
import HTTPWire

/// Text in aligned columns, for terminals.
package struct TextTable: Sendable {
    package enum Alignment: Sendable {
        case left
        case right
    }

    private let columns: [(title: String, alignment: Alignment)]
    private var rows: [[String]] = []

    /// Creates a table whose first line holds the column titles.
    package init(_ columns: [(title: String, alignment: Alignment)]) {
        self.columns = columns
    }

    /// Adds a row; missing cells are empty, surplus ones are left out.
    package mutating func add(_ cells: [String]) {
        rows.append(columns.indices.map { $0 < cells.count ? TextSanitizer.sanitize(cells[$0]) : "" })
    }

    /// The lines, two spaces between columns, without trailing spaces.
    package var lines: [String] {
        let all: [[String]] = [columns.map(\.title)] + rows
        let widths: [Int] = columns.indices.map { index in all.reduce(0) { max($0, Self.width(of: $1[index])) } }
        let space: UInt8 = UInt8(ascii: " ")
        var line: [UInt8] = []
        return all.map { row in
            line.removeAll(keepingCapacity: true)
            for (index, cell) in row.enumerated() {
                let padding: Int = widths[index] - Self.width(of: cell)
                let before: Int = columns[index].alignment == .left ? 0 : padding
                line.append(contentsOf: repeatElement(space, count: before))
                line.append(text: cell)
                line.append(contentsOf: repeatElement(space, count: padding - before + 2))
            }
            while line.last == space { line.removeLast() }
            return String(decoding: line, as: UTF8.self)
        }
    }

    /// Counts the characters, without the cost of finding their boundaries in ASCII.
    private static func width(of cell: String) -> Int {
        TextSanitizer.isPrintableASCII(cell) ? cell.utf8.count : cell.count
    }
}
