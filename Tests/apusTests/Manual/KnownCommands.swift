import ArgumentParser
import FoundationEssentials

@testable import apus

/// The command tree from ArgumentParser's help dump.
struct KnownCommands: Decodable {
    struct Command: Decodable {
        var commandName: String
        var subcommands: [Command]?
        var arguments: [Argument]?

        /// The long options of this command and its documented subcommands, keyed by the command path after `apus`.
        func options(below above: [String]) -> [String: [String]] {
            guard !commandName.hasPrefix("demo-"), commandName != "help" else { return [:] }
            let names = (arguments ?? []).filter(\.shouldDisplay).flatMap { $0.names ?? [] }
            // Every command has help and version.
            let own = names.filter { $0.kind == "long" && $0.name != "help" && $0.name != "version" }.map(\.name)
            let path = above + [commandName]
            return (subcommands ?? []).map { $0.options(below: path) }
                .reduce(into: [path.dropFirst().joined(separator: " "): own]) { $0.merge($1) { own, _ in own } }
        }
    }

    struct Argument: Decodable {
        var shouldDisplay: Bool
        var names: [Name]?

        struct Name: Decodable {
            var kind: String
            var name: String
        }
    }

    var command: Command

    private static var root: Command {
        get throws { try JSONDecoder().decode(KnownCommands.self, from: Data(Apus._dumpHelp().utf8)).command }
    }

    /// The long options of every documented command, keyed by a path such as `node drain`.
    static var options: [String: [String]] {
        get throws {
            var options = try root.options(below: [])
            options[""] = nil
            return options
        }
    }
}
