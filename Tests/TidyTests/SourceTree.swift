import FoundationEssentials

/// The repository's files as the tidy tests read them.
struct SourceTree: Sendable {
    /// One text file.
    struct File: Sendable {
        /// The path from the repository root, such as `Sources/DataPlane/Proxy/Router.swift`.
        let path: String
        let text: String
        /// The scanned Swift source; empty for other files.
        let swift: SwiftText

        /// The module or test target; in `Sources`, a module's directory is inside that of its group.
        var target: String {
            let depth = path.hasPrefix("Sources/Support/C/") ? 3 : path.hasPrefix("Sources/") ? 2 : 1
            return path.split(separator: "/").dropFirst(depth).first.map(String.init) ?? ""
        }
        /// The last component of the path.
        var name: String { path.split(separator: "/").last.map(String.init) ?? path }
    }

    /// Swift files below `Sources`.
    let sources: [File]
    /// Swift files below `Tests`.
    let tests: [File]
    /// Every text file that the repository holds, Swift files included.
    let all: [File]
    /// The entries of the repository root.
    let topLevel: [String]

    /// The repository that these tests were compiled from.
    static let repository = SourceTree(root: root)

    /// Names that Git ignores.
    private static let ignored: Set<String> = ["Package.resolved", "__pycache__"]

    private init(root: String) {
        let manager = FileManager.default
        topLevel = ((try? manager.contentsOfDirectory(atPath: root)) ?? [])
            .filter { !Self.ignored.contains($0) }
            .sorted()
        let directories = ["Sources", "Tests", "Integration", "Packaging", "debian", "docs", ".ci"]
            .flatMap { Self.files(in: $0, root: root) }
        let singles = ["Package.swift", "README.md", ".swift-format", ".gitignore"]
        all = (directories + singles).compactMap { path in
            guard let data = manager.contents(atPath: root + "/" + path), let text = String(data: data, encoding: .utf8)
            else { return nil }
            return File(path: path, text: text, swift: SwiftText(path.hasSuffix(".swift") ? text : ""))
        }
        sources = all.filter { $0.path.hasPrefix("Sources/") && $0.path.hasSuffix(".swift") }
        tests = all.filter { $0.path.hasPrefix("Tests/") && $0.path.hasSuffix(".swift") }
    }

    /// The repository root: three components above this file, with symlinks resolved.
    private static var root: String {
        var url = URL(filePath: #filePath).resolvingSymlinksInPath()
        for _ in 0..<3 { url.deleteLastPathComponent() }
        let path = url.path
        return path.count > 1 && path.hasSuffix("/") ? String(path.dropLast()) : path
    }

    private static func files(in directory: String, root: String) -> [String] {
        let names = ((try? FileManager.default.contentsOfDirectory(atPath: root + "/" + directory)) ?? []).sorted()
        return names.filter { !ignored.contains($0) }.flatMap { name -> [String] in
            let path = directory + "/" + name
            var isDirectory = false
            _ = FileManager.default.fileExists(atPath: root + "/" + path, isDirectory: &isDirectory)
            return isDirectory ? files(in: path, root: root) : [path]
        }
    }
}
