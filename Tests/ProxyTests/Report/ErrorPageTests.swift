import Certificates
import Gossip
import Routing
import TLS
import TestSupport
import TestTraits
import Testing

@testable import Backends
@testable import Proxy

/// Checks `docs/errors.md` against the reasons that can appear in logs, responses and metrics.
@Suite("The error reference", .sockets) struct ErrorPageTests {
    /// A row of a table: the names in its first cell, and the text of all cells.
    private struct Row {
        var names: [String]
        var cells: [String]
    }

    /// The rows of all tables under a heading.
    private static func rows(under heading: String) throws -> [Row] {
        let root = #filePath.split(separator: "/").dropLast(4).joined(separator: "/")
        let page = try #require(TemporaryDirectory.content(of: "/\(root)/docs/errors.md"))
        let sections = String(decoding: page, as: UTF8.self).split(separator: "\n## ")
        let section = try #require(sections.first { $0.hasPrefix("\(heading)\n") })
        return section.split(separator: "\n").filter { $0.hasPrefix("| `") }.map { line in
            let cells = line.split(separator: " | ").map(String.init)
            // Text between backticks has an odd index.
            let segments = cells[0].split(separator: "`", omittingEmptySubsequences: false).enumerated()
            return Row(names: segments.filter { $0.offset % 2 == 1 }.map { String($0.element) }, cells: cells)
        }
    }

    /// Expects the tables under a heading to list each name exactly once.
    private static func expect(_ names: [String], under heading: String) throws {
        let named = try rows(under: heading).flatMap(\.names)
        #expect(named.sorted() == names.sorted(), "\(heading)")
    }

    @Test("lists each request error once, with its status") func requests() throws {
        let causes = ["client", "configuration", "backends", "node"]
        let rows = try causes.flatMap { try Self.rows(under: "Caused by the \($0)") }
        let documented = rows.map { row in "\(row.names.joined()) \(row.cells[1])" }
        let known = LocalResponseReason.allCases.map { reason in
            "\(reason.name) \(reason.status == 0 ? "–" : "\(reason.status)")"
        }
        #expect(documented.sorted() == known.sorted())
        #expect(rows.allSatisfy { $0.cells.count == 4 })
    }

    @Test("lists each handshake failure") func handshakes() throws {
        try Self.expect(TLSHandshakeFailure.allCases.map { "\($0.name)" }, under: "TLS handshakes")
    }

    @Test("lists each UDP session end reason and drop reason") func datagrams() throws {
        try Self.expect(
            UDPSessionEndReason.allCases.map { "\($0.name)" } + DatagramDropReason.allCases.map { "\($0.name)" },
            under: "UDP"
        )
    }

    @Test("lists each sticky session result") func stickiness() throws {
        try Self.expect(StickySession.Result.allCases.map { "\($0.name)" }, under: "Sticky sessions")
    }

    @Test("lists each packet error") func packets() throws {
        let others = ["failed", "timeout", "refused"]
        try Self.expect(PacketDropReason.allCases.map(\.name) + others, under: "Traffic between nodes")
    }
}
