import ApusConfiguration
import ArgumentParser
import ConfigurationReader

/// Suggests the Apus command for a mistyped or renamed one, or for one from nginx, HAProxy, Envoy or Caddy.
enum CommandHint {
    private static let hints: [(spellings: [String], hint: String)] = [
        (
            ["validate", "test", "configtest", "--mode validate", "-t", "-T", "run -t"],
            "to validate a configuration, run 'apus check FILE'"
        ),
        (["-s reload", "-s reopen"], "to reload the configuration and reopen the access log, run 'apus reload'"),
        (["-s stop", "-s quit", "stop"], "to stop a node, send it SIGTERM, or run 'systemctl stop apus@1'"),
        (
            ["start", "serve", "reverse-proxy"],
            "to start a node, run 'apus run FILE' or 'apus run --listen :8080 --to HOST:PORT'"
        ),
        (["-v", "-V", "-vv"], "to print the version, run 'apus version'"),
        (["completion", "completions"], "to print shell completions, run 'apus --generate-completion-script SHELL'"),
        (["page"], "'apus page' is now 'apus dashboard'"),
        (["decisions take-back", "overrides take-back"], "'take-back' is now 'apus overrides remove'"),
        (["decisions"], "'apus decisions' is now 'apus overrides'"),
    ]

    /// Returns nil unless the arguments are another proxy's command, or a mistyped or renamed one.
    static func hint(for arguments: [String]) -> String? {
        // Without a subcommand, options come in any order, as in `-c FILE -s reload`.
        let hasOnlyOptions: Bool = arguments.first.map { $0.hasPrefix("-") && $0 != "---completion" } ?? false
        func matches(_ spelling: String) -> Bool {
            let words: [String] = spelling.split(separator: " ").map(String.init)
            return hasOnlyOptions && spelling.hasPrefix("-") ? arguments.contains(words) : arguments.starts(with: words)
        }
        return hints.first { $0.spellings.contains(where: matches) }?.hint
            ?? spellingHint(for: arguments[...], of: Apus.self, path: "apus")
    }

    /// Follows the arguments through the subcommands, and suggests the closest name for the first unknown one.
    private static func spellingHint(
        for arguments: ArraySlice<String>,
        of command: any ParsableCommand.Type,
        path: String
    ) -> String? {
        guard let word = arguments.first, !word.hasPrefix("-") else { return nil }
        let subcommands: [any ParsableCommand.Type] = command.configuration.subcommands
        if let next = subcommands.first(where: { $0._commandName == word }) {
            return spellingHint(for: arguments.dropFirst(), of: next, path: "\(path) \(word)")
        }
        // In `apus rollout FILE`, any word is valid.
        guard command != RolloutCommand.self else { return nil }
        let names: [String] = subcommands.filter { $0.configuration.shouldDisplay }.map { $0._commandName }
        return NameSuggestion.closest(to: word, among: names).map { "unknown command; did you mean '\(path) \($0)'?" }
    }
}
