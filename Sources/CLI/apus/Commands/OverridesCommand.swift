import ArgumentParser
import Base
import Control
import Terminal

/// `apus overrides`: lists and removes backend overrides.
struct OverridesCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "overrides",
        abstract: "List and remove backend overrides.",
        subcommands: [List.self, Remove.self],
        defaultSubcommand: List.self
    )

    /// `apus overrides list`.
    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List active overrides with their originating node, age and expiry."
        )

        @OptionGroup var admin: AdminAddressOption

        @Flag(help: "Print the response as JSON.")
        var json = false

        func run() throws {
            if json {
                Console.write(String(decoding: try admin.withClient { try $0.get("/v1/decisions") }, as: UTF8.self))
            } else {
                let now = Double(WallClock.unixMilliseconds) / 1_000
                for line in ReportFormatter.overrides(try admin.withClient { try $0.overrides() }, now: now) {
                    Console.print(line)
                }
            }
        }
    }

    /// `apus overrides remove`.
    struct Remove: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove all overrides of the given backends, on every node."
        )

        @OptionGroup var admin: AdminAddressOption

        @Argument(help: "The backends, each as POOL/BACKEND.")
        var targets: [BackendArgument]

        func run() throws {
            for target in targets {
                let response: BackendOverridesDocument = try admin.withClient {
                    try $0.removeOverrides(pool: target.pool, backend: target.backend)
                }
                Console.print("\(target): overrides removed")
                Console.warnIfNotPersisted(response.persistenceError, members: response.unconfirmedMembers)
            }
            admin.warnOfUnreachableMembers()
        }
    }
}
