import Testing

/// Which modules may import which.
@Suite struct DependencyTests {
    private let tree = SourceTree.repository

    @Test("modules import only what Package.swift names for them")
    func importsAreDeclared() throws {
        let manifest = try #require(tree.all.first { $0.path == "Package.swift" })
        var declared: [String: Set<String>] = [:]
        // Each product list is on one line, such as `let logging = products(["Logging"], of: "swift-log")`.
        let lists = manifest.text.split(separator: "\n").filter { $0.hasPrefix("let ") && $0.contains("= products(") }
        // A target's first quoted string is its name; the rest are its dependencies and paths.
        for target in manifest.text.split(separator: "arget(").dropFirst() {
            let (texts, words) = (Self.quoted(in: target), target.split { !$0.isLetter })
            let products = lists.filter { words.contains($0.split(separator: " ")[1]) }.flatMap(Self.quoted)
            guard let name = texts.first else { continue }
            declared[name == "ApusConfiguration" ? "Configuration" : name] = Set(texts + products)
        }
        let wrong = tree.sources.flatMap { file in
            Imports.modules(of: file.swift)
                .filter { !Self.system.contains($0.name) && declared[file.target]?.contains($0.name) != true }
                .map { "\(file.path):\($0.line): \(file.target) must not import \($0.name)" }
        }
        #expect(wrong == [])
    }

    /// No request needs the reader, and the data plane would wait for it in each build.
    @Test("the data plane does not depend on the configuration reader")
    func dataPlaneNeedsNoReader() {
        var imports: [String: Set<String>] = [:]
        for file in tree.sources {
            imports[file.target, default: []].formUnion(Imports.modules(of: file.swift).map(\.name))
        }

        var reached: Set<String> = []
        var waiting = ["Proxy"]
        while let module = waiting.popLast() {
            guard reached.insert(module).inserted else { continue }
            waiting += imports[module == "ApusConfiguration" ? "Configuration" : module] ?? []
        }
        #expect(reached.contains("ApusConfiguration"))
        #expect(reached.filter { imports[$0]?.contains("ConfigurationReader") == true } == [])
    }

    /// The script runs the optimized modules whole, and selects the tests of the others by their files.
    @Test("simulate.sh finds every shortened test")
    func shortenedTestsRunInFull() throws {
        let script = try #require(tree.all.first { $0.path == "Integration/simulate.sh" })
        let list = try #require(script.text.split(separator: "\n").first { $0.hasPrefix("OPTIMIZED=") })
        let whole = list.dropFirst("OPTIMIZED=".count).split(separator: ",").flatMap { ["\($0)", "\($0)Tests"] }
        let shortened = tree.tests.filter { file in
            !whole.contains(file.target) && ["checkProperty(", "Simulations."].contains { file.text.contains($0) }
        }
        let helpers = shortened.filter { !$0.text.contains("@Test") }.map(\.path)
        #expect(
            helpers.sorted() == ["Tests/Support/Fuzzing/PropertyCheck.swift", "Tests/TestTraits/Simulations.swift"]
        )
    }

    private static func quoted(in text: Substring) -> [String] {
        text.split(separator: "\"", omittingEmptySubsequences: false).enumerated()
            .filter { !$0.offset.isMultiple(of: 2) }.map { String($0.element) }
    }

    /// Toolchain and system modules, which need no manifest entry.
    ///
    /// `CNIOLinux` comes with NIOCore, and Swift may attribute the C socket structs to it instead of to Glibc.
    private static let system: Set<String> = [
        "Swift", "Synchronization", "_StringProcessing", "FoundationEssentials", "Glibc", "Musl", "Dispatch",
        "CNIOLinux",
    ]

    @Test("pure modules import no system or I/O modules")
    func pureModulesStayPure() {
        let others = Set(tree.sources.map(\.target)).subtracting(PureModules.foundations)
        let wrong = tree.sources.filter { PureModules.names.contains($0.target) }.flatMap { file in
            Imports.modules(of: file.swift).filter {
                PureModules.forbidden.contains($0.name) || others.contains($0.name) || $0.name.hasPrefix("NIO")
            }
            .map { "\(file.path):\($0.line): \(file.target) must not import \($0.name)" }
        }
        #expect(wrong == [])
        let missing = PureModules.names.subtracting(tree.sources.map(\.target))
        #expect(missing == [], "there are no such modules")
    }

    @Test("a replaceable C library is imported in only one directory", arguments: ["CYAML", "CAres"])
    func adaptersAreOneDirectory(library: String) {
        let files = tree.sources.filter { Imports.modules(of: $0.swift).contains { $0.name == library } }
        let directories = Set(files.map { $0.path.split(separator: "/").dropLast().joined(separator: "/") })
        #expect(directories.count == 1, "\(library) is imported by \(files.map(\.path))")
    }
}

/// Modules that do no I/O and read no clock: they get time, randomness and identity as parameters.
enum PureModules {
    static let names: Set<String> = [
        "HTTPWire", "Multiplexing", "Encoders", "Balancing", "Health", "Statistics", "Tracing", "Cryptography",
        "Auth", "Caching", "FastCGI",
        "Gossip", "ClusterLimits", "Configuration", "ConfigurationReader", "Import", "SharedTables", "Rollouts",
    ]
    /// The modules that pure ones may import.
    static let foundations: Set<String> = [
        "Base", "Cryptography", "HTTPWire", "Configuration", "Statistics", "Balancing", "Gossip", "FastCGI",
        "ConfigurationReader",
    ]
    static let forbidden: Set<String> = ["Glibc", "Musl", "Foundation", "Dispatch", "Logging", "CLinux", "CSystemd"]
}

/// The import declarations of a file.
enum Imports {
    struct Module: Equatable {
        /// The module, without a submodule or a symbol.
        var name: String
        /// Line, from 1.
        var line: Int
    }

    /// Imports in the file's order, whatever attributes, access and kind they carry.
    static func modules(of text: SwiftText) -> [Module] {
        text.code.enumerated().compactMap { index, line in
            guard Words.occurs("import", in: line) else { return nil }
            let words = line.split(whereSeparator: \.isWhitespace)
            guard let position = words.firstIndex(of: "import"), position + 1 < words.count,
                words[..<position].allSatisfy({ $0.hasPrefix("@") || accessWords.contains(String($0)) })
            else { return nil }
            let rest = words[(position + 1)...].filter { !kindWords.contains(String($0)) }
            guard let name = rest.first?.split(separator: ".").first else { return nil }
            return Module(name: String(name), line: index + 1)
        }
    }

    private static let accessWords: Set<String> = ["public", "package", "internal", "fileprivate", "private"]
    private static let kindWords: Set<String> = [
        "struct", "class", "enum", "protocol", "typealias", "func", "let", "var",
    ]
}
