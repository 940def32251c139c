import ApusConfiguration
import ArgumentParser
import FoundationEssentials
import Testing

@testable import apus

/// The examples of README and of the pages under `docs`.
@Suite("Examples in the manual's pages")
struct PageExampleTests {
    /// A piece of a page between two fences, or a command within a sentence.
    struct Example: CustomTestStringConvertible, Sendable {
        var page: String
        var text: String

        var testDescription: String { "\(page): \(text.prefix(60))" }
    }

    /// What stands between "```" with this language and "```".
    private static func examples(in language: String) -> [Example] {
        Manual.pages.flatMap { page -> [Example] in
            Manual.source(of: page).components(separatedBy: "\n```\(language)\n").dropFirst().compactMap { rest in
                rest.firstRange(of: "```").map { Example(page: page, text: String(rest[..<$0.lowerBound])) }
            }
        }
    }

    /// All configurations of Apus: what Prometheus reads has `scrape_configs`.
    private static let configurations = examples(in: "yaml").filter { !$0.text.contains("scrape_configs:") }

    /// All lines that somebody is to type.
    private static let commands = examples(in: "sh").flatMap { example in
        example.text.split(separator: "\n").map { Example(page: example.page, text: String($0)) }
    }

    /// The words of a line up to a comment, a pipe or a redirection.
    private static func words(_ line: String) -> [String] {
        let ends: Set<Substring> = ["|", "#", "&&"]
        return line.split(separator: " ").prefix { !ends.contains($0) && !$0.hasPrefix(">") }
            .map { $0.filter { $0 != "'" && $0 != "\"" } }
    }

    @Test("are found") func found() {
        #expect(Manual.pages.count > 10)
        #expect(Self.configurations.count > 20)
        #expect(Self.commands.count > 20)
    }

    @Test("each configuration can be used as it is", arguments: configurations)
    func configuration(_ example: Example) {
        #expect(throws: Never.self) {
            try Configuration.load(
                yaml: example.text,
                file: example.page,
                surroundings: SecretFiles(),
                checkRegex: { _ in nil }
            )
        }
    }

    /// A host that has each file of a secret that an example names.
    private struct SecretFiles: Surroundings {
        func bytes(of path: String) throws(UnreadableFile) -> [UInt8] {
            path.hasSuffix(".secret") ? Array("secret".utf8) : try NoSurroundings().bytes(of: path)
        }

        func paths(matching pattern: String) -> [String] { [] }
        func identity(of path: String) -> String { path }
        func variable(_ name: String) -> String? { nil }
    }

    /// Where the program's name is among words; a container may have it, too.
    private static func program(in words: [String]) -> Int? {
        // There it is the name of a release.
        guard words.first != "helm" else { return nil }
        return words.lastIndex(of: "apus") ?? (words.first?.hasSuffix("/apus") == true ? 0 : nil)
    }

    /// Those that run the program.
    private static let programCommands = commands.filter { program(in: words($0.text)) != nil }

    @Test("each command of Apus is one", arguments: programCommands)
    func command(_ example: Example) throws {
        let words = Self.words(example.text)
        let program = try #require(Self.program(in: words))
        let arguments = CheckCommand.arguments(from: Array(words[(program + 1)...]))
        #expect(throws: Never.self) { try Apus.parseAsRoot(arguments) }
    }

    /// Those that run a script of the repository.
    private static let scriptCommands = commands.filter { words($0.text).first?.hasSuffix(".sh") == true }

    @Test("each script is there and has the options", arguments: scriptCommands)
    func script(_ example: Example) throws {
        let words = Self.words(example.text)
        let path = try #require(words.first).replacing("./", with: "")
        let script = Manual.root.appending(path: path)
        #expect(FileManager.default.isExecutableFile(atPath: script.path()))
        let text = try String(contentsOf: script, encoding: .utf8)
        for option in words.dropFirst() where option.hasPrefix("--") { #expect(text.contains(option)) }
    }
}
