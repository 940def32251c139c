import ArgumentParser
import Control
import Statistics
import Terminal

/// `apus pools`: the pools of a running node and their backends.
struct PoolsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pools",
        abstract: "Show a running node's pools and backends."
    )

    @OptionGroup var pool: PoolArgument

    @OptionGroup var admin: AdminAddressOption

    @Flag(help: "Print the response as JSON.")
    var json = false

    func run() throws {
        if json, pool.name == nil {
            return Console.write(String(decoding: try admin.withClient { try $0.get("/v1/pools") }, as: UTF8.self))
        }
        let (all, failures) = try admin.withClient { try $0.poolsAndSourceErrors() }
        var pools: [PoolReport] = try pool.select(from: all)
        if json { return Console.write(try ReportFormatter.poolsJSON(pools, sourceErrors: failures)) }
        // Only the order depends on the cluster's problems, so the list does not fail without them.
        if pools.count > 1, let overview = try? admin.client().clusterSummary() {
            pools = overview.troubledFirst(pools)
        }
        Console.print(lines: ReportFormatter.pools(pools, sourceErrors: failures))
    }
}
