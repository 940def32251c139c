import ApusConfiguration
import ArgumentParser
import ConfigurationReader
import FoundationEssentials
import TestTraits
import Testing

@testable import apus

/// The examples of README and of the pages under `docs`.
@Suite("Examples in the manual's pages", .sockets, DedicatedThreadsTrait.cpuBound)
struct DocumentationExampleTests {
    /// A fenced code block or an inline command.
    struct Example: CustomTestStringConvertible, Sendable {
        var page: String
        var text: String

        var testDescription: String { "\(page): \(text.prefix(60))" }
    }

    /// Returns the fenced code blocks in a language.
    private static func examples(in language: String) -> [Example] {
        Manual.pages.flatMap { page -> [Example] in
            Manual.source(of: page).components(separatedBy: "\n```\(language)\n").dropFirst().compactMap { rest in
                rest.firstRange(of: "```").map { Example(page: page, text: String(rest[..<$0.lowerBound])) }
            }
        }
    }

    /// All Apus configurations, excluding Prometheus ones, which have `scrape_configs`.
    ///
    /// The examples in the references may omit sections; the manual check completes them and runs `apus check`.
    private static let configurations = examples(in: "yaml").filter {
        !$0.text.contains("scrape_configs:") && !$0.text.hasPrefix(includedFileMark)
            && !$0.page.hasPrefix("docs/reference/")
    }
    /// The start of an example that is loaded only by its page's `include`.
    private static let includedFileMark = "# conf.d/"
    private static let includedFiles = examples(in: "yaml").filter { $0.text.hasPrefix(includedFileMark) }

    /// All shell command lines.
    private static let commands = examples(in: "sh").flatMap { example in
        example.text.split(separator: "\n").map { Example(page: example.page, text: String($0)) }
    }

    /// The words of a line up to a comment, a pipe or a redirection.
    private static func words(_ line: String) -> [String] {
        let ends: Set<Substring> = ["|", "#", "&&", "||"]
        return line.split(separator: " ").prefix { !ends.contains($0) && !$0.hasPrefix(">") && !$0.hasPrefix("2>") }
            .map { $0.filter { $0 != "'" && $0 != "\"" } }
    }

    @Test("examples are found") func found() {
        #expect(Manual.pages.count > 10)
        #expect(Self.configurations.count > 20)
        #expect(Self.commands.count > 20)
    }

    @Test("each example configuration is valid", arguments: configurations)
    func configuration(_ example: Example) {
        let included = Self.includedFiles.first { $0.page == example.page }
        #expect(throws: Never.self) {
            try Configuration.load(
                yaml: example.text,
                file: example.page,
                environment: ExampleFiles(included: included?.text),
                checkRegex: { _ in nil }
            )
        }
    }

    /// An environment in which every secret file of the examples exists, and an included file if the page has one.
    private struct ExampleFiles: ConfigurationEnvironment {
        let included: String?

        func readFile(at path: String) throws(ConfigurationFileReadError) -> [UInt8] {
            if let included, path.hasSuffix("/included.yaml") { return Array(included.utf8) }
            return path.hasSuffix(".secret")
                ? Array("secret".utf8) : try EmptyConfigurationEnvironment().readFile(at: path)
        }

        func paths(matching pattern: String) -> [String] { included == nil ? [] : ["/conf.d/included.yaml"] }
        func canonicalPath(of path: String) -> String { path }
        func environmentVariable(_ name: String) -> String? { nil }
    }

    /// The index of the `apus` executable in a command line, where a container may have the same name.
    private static func program(in words: [String]) -> Int? {
        // In a helm command, `apus` is the release name.
        guard words.first != "helm" else { return nil }
        return words.lastIndex(of: "apus") ?? (words.first?.hasSuffix("/apus") == true ? 0 : nil)
    }

    /// The commands that run `apus`.
    private static let programCommands = commands.filter { program(in: words($0.text)) != nil }

    @Test("each apus command line parses", arguments: programCommands)
    func command(_ example: Example) throws {
        let words = Self.words(example.text)
        let program = try #require(Self.program(in: words))
        let arguments = CheckCommand.translateNginxAndHAProxyFlags(in: Array(words[(program + 1)...]))
        #expect(throws: Never.self) { try Apus.parseAsRoot(arguments) }
    }

    /// The commands that run a repository script.
    private static let scriptCommands = commands.filter { words($0.text).first?.hasSuffix(".sh") == true }

    @Test("each script exists and supports the options used", arguments: scriptCommands)
    func script(_ example: Example) throws {
        let words = Self.words(example.text)
        let path = try #require(words.first).replacing("./", with: "")
        let script = Manual.root.appending(path: path)
        #expect(FileManager.default.isExecutableFile(atPath: script.path()))
        let text = try String(contentsOf: script, encoding: .utf8)
        for option in words.dropFirst() where option.hasPrefix("--") { #expect(text.contains(option)) }
    }
}
