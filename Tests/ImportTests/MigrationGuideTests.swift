import ApusConfiguration
import ConfigurationReader
import FoundationEssentials
import Testing

@testable import Import

/// Checks the migration guides against the importer.
@Suite("Migration guides") struct MigrationGuideTests {
    /// A guide, with the configuration that wraps its table rows, by the heading of the first column.
    struct Page: Sendable, CustomTestStringConvertible {
        var name: String
        var product: ImportSourceFormat
        var rows: Int
        /// Templates in which `ROW` is replaced with the row's directive.
        var environment: [String: String]
        var testDescription: String { name }
    }

    private static let pages = [
        Page(
            name: "coming-from-nginx.md",
            product: .nginx,
            rows: 57,
            environment: [
                "`upstream`":
                    "upstream web { server 10.0.1.10:8000; ROW } server { location / { proxy_pass http://web; } }",
                "`server`": "server { ROW location / { proxy_pass http://10.0.1.10:8000; } }",
                "static site": "server { ROW }",
                "`http`": "ROW server { location / { add_header A $new; add_header B $site; add_header C $inside; "
                    + "limit_req zone=a; proxy_pass http://10.0.1.10:8000; } }",
                "`location`": "server { location /app/ { ROW proxy_pass http://10.0.1.10:8000; } }",
            ]
        ),
        Page(
            name: "coming-from-haproxy.md",
            product: .haproxy,
            rows: 40,
            environment: [
                "`frontend`": "frontend web\n mode http\n bind :8080\n ROW\n default_backend other\n"
                    + "backend app\n server a 10.0.1.10:8000\nbackend other\n server b 10.0.1.12:8000\n",
                "`backend`":
                    "frontend web\n mode http\n bind :8080\n default_backend app\nbackend app\n mode http\n server b 10.0.1.10:8000\n ROW\n",
            ]
        ),
    ]

    private static func text(of page: Page) throws -> String {
        let root = (0..<3).reduce(URL(filePath: #filePath)) { url, _ in url.deletingLastPathComponent() }
        return try String(contentsOf: root.appending(path: "docs/\(page.name)"), encoding: .utf8)
    }

    @Test("the first example matches the importer's output", arguments: pages)
    func example(page: Page) throws {
        let blocks = try Self.text(of: page).matches(of: /```(nginx|haproxy|yaml)\n((?:(?!```).*\n)*)```/)
        let (original, generated) = (try #require(blocks.first).output.2, try #require(blocks.last).output.2)
        let imported = try Imported(String(original), "/etc/example", from: page.product)
        #expect(imported.yaml == generated.split(separator: "\n").joined(separator: "\n"), "\(imported.yaml)")
        #expect(imported.remarks == [])
    }

    @Test("every table row matches the importer's output", arguments: pages)
    func rows(page: Page) throws {
        var heading = ""
        var count = 0
        for line in try Self.text(of: page).split(separator: "\n") where line.hasPrefix("| ") {
            let cells = line.replacing("\\|", with: "\u{1}").split(separator: "|").map { cell in
                cell.matches(of: /`([^`]*)`/).map { String($0.output.1).replacing("\u{1}", with: "|") }
            }
            if let title = page.environment.keys.first(where: {
                line.hasPrefix("| in a \($0)") || line.hasPrefix("| in an \($0)")
            }) {
                heading = title
                continue
            }
            guard cells.count >= 2, let row = cells[0].first, let around = page.environment[heading] else { continue }
            count += 1
            let maps = ["/a.map": "a.example app\n", "/b.map": "192.0.2.0/24 spam\n", "/c.map": "/a/ one\n"]
            let files = ["/a.pem": "", "/a.key": "", "/a.http": "", "/srv/404.html": ""].merging(maps) { $1 }
            let imported = try Imported(
                around.replacing("ROW", with: row),
                "/etc/example",
                others: files,
                from: page.product
            )
            let generated = try #require(
                try YAMLDocument.read(Array(imported.outcome.generatedYAML.utf8), file: "made")
            )
            for wanted in cells[1] {
                let document = try #require(try YAMLDocument.read(Array(wanted.utf8), file: "wanted"))
                #expect(generated.has(document), "\(row) gives no \(wanted) but \(imported.yaml)")
            }
        }
        #expect(count == page.rows)
    }
}

extension YAMLDocument {
    /// Whether this document or any nested value contains the settings of `other`.
    fileprivate func has(_ other: YAMLDocument) -> Bool {
        if says(other) { return true }
        return switch value {
        case .text: false
        case .list(let elements): elements.contains { $0.has(other) }
        case .mapping(let entries): entries.contains { $0.document.has(other) }
        }
    }

    private func says(_ other: YAMLDocument) -> Bool {
        switch (value, other.value) {
        case (.text(let one), .text(let other)): one == other
        case (.list(let one), .list(let other)): one.count == other.count && zip(one, other).allSatisfy { $0.says($1) }
        case (.mapping, .mapping(let others)):
            others.allSatisfy { entry in self[entry.key]?.says(entry.document) ?? false }
        default: false
        }
    }
}
