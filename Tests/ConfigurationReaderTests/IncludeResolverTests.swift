import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// In-memory files and environment variables.
struct FakeHost: ConfigurationEnvironment {
    var files: [String: String] = [:]
    var variables: [String: String] = [:]

    func readFile(at path: String) throws(ConfigurationFileReadError) -> [UInt8] {
        if files.keys.contains(where: { $0.hasPrefix(path + "/") }) { throw .directory }
        guard let text = files[path] else { throw .failure("No such file or directory") }
        return Array(text.utf8)
    }

    /// Supports `*` only in the last component, and returns unsorted results like some file systems.
    func paths(matching pattern: String) -> [String] {
        let parts = pattern.split(separator: "*", omittingEmptySubsequences: false)
        return files.keys.filter { path in
            parts.count == 2 && path.hasPrefix(parts[0]) && path.hasSuffix(parts[1])
                && !path.dropFirst(parts[0].count).contains("/")
        }
    }

    func canonicalPath(of path: String) -> String { path.replacing("/./", with: "/") }

    func environmentVariable(_ name: String) -> String? { variables[name] }

    /// Loads one of the files.
    func load(_ path: String, warn: (ConfigurationError) -> Void = { _ in }) throws(ConfigurationErrors)
        -> Configuration
    {
        try Configuration.load(
            yaml: files[path] ?? "",
            file: path,
            environment: self,
            checkRegex: { _ in nil },
            warn: warn
        )
    }

    /// The formatted errors of a file; empty if it loads.
    func failures(of path: String) -> [String] {
        do throws(ConfigurationErrors) {
            _ = try load(path)
            return []
        } catch {
            return error.errors.map(\.description)
        }
    }
}

@Suite struct IncludeResolverTests {
    private static let main = "include: conf.d/*.yaml\nlisteners:\n  web: {address: 0.0.0.0:80, pool: b}\n"

    private static func pool(_ name: String) -> String { "pools:\n  \(name): {backends: [10.0.0.1:80]}\n" }

    private func host(_ files: [String: String]) -> FakeHost {
        FakeHost(files: files.merging(["/etc/apus.yaml": Self.main]) { own, _ in own })
    }

    @Test func filesAreIncludedInNameOrder() throws {
        let host = host([
            "/etc/conf.d/20.yaml": Self.pool("c"), "/etc/conf.d/10.yaml": Self.pool("b"),
            "/etc/conf.d/9.yaml": Self.pool("d"), "/etc/conf.d/notes.txt": "no configuration",
            "/etc/conf.d/00.yaml": "# nothing yet\n", "/etc/conf.d/more/1.yaml": Self.pool("e"),
        ])
        #expect(try host.load("/etc/apus.yaml").pools.map(\.name) == ["b", "c", "d"])
    }

    @Test func anIncludedFileMayIncludeOthersRelativeToItself() throws {
        let host = host([
            "/etc/conf.d/1.yaml": "include: [more/x.yaml, /srv/y.yaml]\n" + Self.pool("b"),
            "/etc/conf.d/2.yaml": Self.pool("c"),
            "/etc/conf.d/more/x.yaml": Self.pool("x"), "/srv/y.yaml": Self.pool("y"),
        ])
        #expect(try host.load("/etc/apus.yaml").pools.map(\.name) == ["b", "x", "y", "c"])
    }

    @Test func errorsNameTheFileAndTheLine() {
        let host = host(["/etc/conf.d/1.yaml": Self.pool("b") + "drain: {notice: 5}\n"])
        #expect(
            host.failures(of: "/etc/apus.yaml") == [
                "/etc/conf.d/1.yaml:3:17: error: drain.notice: must be a duration such as 250ms, 5s, 2m or 1h, got 5; "
                    + "add a unit, such as 5s"
            ]
        )
    }

    @Test func duplicatesAcrossFilesAreReported() {
        let host = host([
            "/etc/conf.d/1.yaml": Self.pool("b") + "node: {name: a}\n",
            "/etc/conf.d/2.yaml": Self.pool("b") + "node: {name: b}\n",
        ])
        #expect(
            host.failures(of: "/etc/apus.yaml") == [
                "/etc/conf.d/2.yaml:2:3: error: pools.b: is already defined at /etc/conf.d/1.yaml:2; "
                    + "give it another name, or keep one",
                "/etc/conf.d/2.yaml:3:1: error: node: is already defined at /etc/conf.d/1.yaml:3; keep one",
            ]
        )
    }

    @Test func aFileIsReadOnce() {
        let circle = host(["/etc/conf.d/1.yaml": "include: /etc/./apus.yaml\n" + Self.pool("b")])
        #expect(
            circle.failures(of: "/etc/apus.yaml") == [
                "/etc/conf.d/1.yaml:1:10: error: include: /etc/./apus.yaml is the main configuration file; "
                    + "include each file once, for example with conf.d/*.yaml"
            ]
        )
        let itself = FakeHost(files: ["apus.yaml": "include: \"*.yaml\"\n" + Sample.minimal])
        #expect(
            itself.failures(of: "apus.yaml") == [
                "apus.yaml:1:10: error: include: apus.yaml is the main configuration file; include each file once, for "
                    + "example with conf.d/*.yaml"
            ]
        )
        let twice = FakeHost(files: ["apus.yaml": "include: [b.yaml, \"b*\"]\n" + Sample.minimal, "b.yaml": ""])
        #expect(
            twice.failures(of: "apus.yaml") == [
                "apus.yaml:1:19: error: include[1]: b.yaml is included already at apus.yaml:1; include each file once, "
                    + "for example with conf.d/*.yaml"
            ]
        )
    }

    @Test func anUnreadableIncludeIsTheOnlyError() {
        func failures(_ include: String, _ files: [String: String] = [:]) -> [String] {
            let main = "include: \(include)\nlisteners:\n  web: {address: 0.0.0.0:80, pool: b}\n"
            return FakeHost(files: files.merging(["apus.yaml": main]) { $1 }).failures(of: "apus.yaml")
        }
        #expect(
            failures("b.yaml") == [
                "apus.yaml:1:10: error: include: b.yaml cannot be read: No such file or directory"
            ]
        )
        #expect(
            failures("conf.d", ["conf.d/b.yaml": Self.pool("b")]) == [
                "apus.yaml:1:10: error: include: conf.d is a directory; write conf.d/*.yaml for the files in it"
            ]
        )
        #expect(
            failures("b.yaml", ["b.yaml": "- pools\n"]) == [
                "b.yaml:1:1: error: must be a mapping with keys such as listeners and pools, got a list"
            ]
        )
        #expect(failures("b.yaml", ["b.yaml": "pools: [\n"]).map { $0.prefix(7) } == ["b.yaml:"])
    }

    @Test func aPatternWithoutFilesIsAWarning() throws {
        var warnings: [String] = []
        let host = FakeHost(files: ["apus.yaml": "include: conf.d/*.yaml\n" + Sample.minimal])
        #expect(try host.load("apus.yaml") { warnings.append($0.description) } == load(Sample.minimal))
        #expect(warnings == ["apus.yaml:1:10: warning: include: no file matches conf.d/*.yaml"])
    }

    @Test func allFilesTogetherHaveALimit() {
        let long = "#" + String(repeating: "x", count: Configuration.maxFileBytes / 2)
        let host = host(["/etc/conf.d/1.yaml": long, "/etc/conf.d/2.yaml": long])
        #expect(
            host.failures(of: "/etc/apus.yaml") == [
                "/etc/conf.d/2.yaml:1:1: error: must be at most 16 MiB together with the configuration files read before it; "
                    + "shorten the file or split it across nodes"
            ]
        )
    }
}
