import Testing

@Suite("Layout of the repository")
struct LayoutTests {
    private let tree = SourceTree.repository

    @Test("the repository is found where these tests were compiled")
    func repositoryIsFound() {
        #expect(tree.topLevel.contains("Package.swift"))
        #expect(tree.sources.count > 5)
        #expect(tree.tests.contains { $0.path == "Tests/TidyTests/LayoutTests.swift" })
    }

    @Test("the top level holds the architecture's entries and dot files only")
    func topLevelHoldsAllowedEntriesOnly() {
        let allowed: Set<String> = [
            "Package.swift", "Sources", "Tests", "Packaging", "debian", "Integration", "docs", "README.md", "LICENSE",
        ]
        #expect(tree.topLevel.filter { !$0.hasPrefix(".") && !allowed.contains($0) } == [])
    }

    @Test("every Swift file holds code")
    func noFileIsDead() {
        let dead = (tree.sources + tree.tests).filter { file in
            file.name.hasPrefix("Placeholder")
                || file.swift.code.allSatisfy { $0.allSatisfy(\.isWhitespace) }
        }
        #expect(dead.map(\.path) == [])
    }

    @Test("every source file is used by another")
    func noFileIsUnused() {
        // A file with top-level code is an entry point.
        let candidates = tree.sources.filter { $0.name != "main.swift" }
        #expect(DeadFiles.unused(in: candidates).map(\.path) == [])
    }

    @Test("top-level type names are unique")
    func typesHaveNamesOfTheirOwn() {
        var files: [String: [String]] = [:]
        for file in tree.sources {
            for name in Self.types(atTopOf: file.swift) { files[name, default: []].append(file.path) }
        }
        #expect(files.count > 500)
        #expect(files.filter { $0.value.count > 1 } == [:])
    }

    static func types(atTopOf text: SwiftText) -> [String] {
        let keywords: Set<Substring> = ["struct", "class", "enum", "actor", "protocol", "typealias"]
        return text.code.filter { $0.first?.isWhitespace == false }.compactMap { line in
            let words = line.split { !$0.isLetter && !$0.isNumber && $0 != "_" }
            guard let keyword = words.firstIndex(where: keywords.contains), keyword + 1 < words.count else {
                return nil
            }
            return words[..<keyword].contains("extension") ? nil : String(words[keyword + 1])
        }
    }

    @Test("every test target is for a module")
    func testsMirrorSources() {
        let modules = Set(tree.all.filter { $0.path.hasPrefix("Sources/") }.map(\.target))
        let others: Set<String> = [
            "TidyTests", "ProtocolTests", "Simulation", "Support", "Generators", "TestTraits", "Harness", "Fuzz",
        ]
        let strays = Set(tree.tests.map(\.target)).subtracting(others).filter { target in
            !(target.hasSuffix("Tests") && modules.contains(String(target.dropLast("Tests".count))))
        }
        #expect(strays.sorted() == [])
    }
}
