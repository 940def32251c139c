import FoundationEssentials

/// README, the pages under `docs`, and the manual pages of the package.
enum Manual {
    /// The repository root.
    static let root = (0..<4).reduce(URL(filePath: #filePath)) { url, _ in url.deletingLastPathComponent() }

    /// The source of a page, such as `apus.1`.
    static func text(of page: String) throws -> String {
        try String(contentsOf: root.appending(path: "Packaging/man/\(page)"), encoding: .utf8)
    }

    /// The repository-relative paths of the README and all pages under `docs`.
    static let pages: [String] = {
        let names = (try? FileManager.default.subpathsOfDirectory(atPath: root.appending(path: "docs").path())) ?? []
        return ["README.md"] + names.filter { $0.hasSuffix(".md") }.sorted().map { "docs/\($0)" }
    }()

    /// The contents of a repository file, or empty if it is missing.
    static func source(of path: String) -> String {
        (try? String(contentsOf: root.appending(path: path), encoding: .utf8)) ?? ""
    }
}
