import Certificates
import Gossip
import Routing
import TestSupport
import Testing

@testable import Backends
@testable import Proxy

/// `docs/errors.md` against the reasons that logs, answers and metrics can have.
@Suite("The page of errors") struct ErrorPageTests {
    /// A row of a table: the names in its first cell, and the text of all cells.
    private struct Row {
        var names: [String]
        var cells: [String]
    }

    /// The rows of all tables under a heading.
    private static func rows(under heading: String) throws -> [Row] {
        let root = #filePath.split(separator: "/").dropLast(4).joined(separator: "/")
        let page = try #require(TemporaryFolder.content(of: "/\(root)/docs/errors.md"))
        let sections = String(decoding: page, as: UTF8.self).split(separator: "\n## ")
        let section = try #require(sections.first { $0.hasPrefix("\(heading)\n") })
        return section.split(separator: "\n").filter { $0.hasPrefix("| `") }.map { line in
            let cells = line.split(separator: " | ").map(String.init)
            // What stands between two backticks has an odd index.
            let pieces = cells[0].split(separator: "`", omittingEmptySubsequences: false).enumerated()
            return Row(names: pieces.filter { $0.offset % 2 == 1 }.map { String($0.element) }, cells: cells)
        }
    }

    /// That the tables under a heading name these, each once.
    private static func expect(_ names: [String], under heading: String) throws {
        let named = try rows(under: heading).flatMap(\.names)
        #expect(named.sorted() == names.sorted(), "\(heading)")
    }

    @Test("has each reason of a request once, with its status") func requests() throws {
        let causes = ["client", "configuration", "backends", "node"]
        let rows = try causes.flatMap { try Self.rows(under: "Caused by the \($0)") }
        let told = rows.map { row in "\(row.names.joined()) \(row.cells[1])" }
        let known = AnswerReason.allCases.map { reason in
            "\(reason.name) \(reason.status == 0 ? "–" : "\(reason.status)")"
        }
        #expect(told.sorted() == known.sorted())
        #expect(rows.allSatisfy { $0.cells.count == 4 })
    }

    @Test("has each reason of a failed handshake") func handshakes() throws {
        try Self.expect(HandshakeFailure.allCases.map { "\($0.name)" }, under: "TLS handshakes")
    }

    @Test("has each end of a session of UDP, and each loss") func datagrams() throws {
        try Self.expect(
            SessionEnd.allCases.map { "\($0.name)" } + DatagramLoss.allCases.map { "\($0.name)" },
            under: "UDP"
        )
    }

    @Test("has each result of a sticky request") func stickiness() throws {
        try Self.expect(StickySession.Result.allCases.map { "\($0.name)" }, under: "Sticky sessions")
    }

    @Test("has each fault of a packet") func packets() throws {
        let others = ["failed", "timeout", "refused"]
        try Self.expect(PacketFault.allCases.map(\.name) + others, under: "Traffic between nodes")
    }
}
