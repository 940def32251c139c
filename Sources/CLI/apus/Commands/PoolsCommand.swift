import ArgumentParser
import Control
import Terminal

/// `apus pools`: the pools of a running node and their backends.
struct PoolsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pools",
        abstract: "Show a running node's pools and backends."
    )

    @OptionGroup var admin: AdminAddressOption

    @Flag(help: "Print the response as JSON.")
    var json = false

    func run() throws {
        if json {
            Console.write(String(decoding: try admin.withClient { try $0.get("/v1/pools") }, as: UTF8.self))
        } else {
            let (pools, failures) = try admin.withClient { try $0.poolsAndSourceErrors() }
            for line in ReportFormatter.pools(pools, sourceErrors: failures) { Console.print(line) }
        }
    }
}
