import ArgumentParser
import Statistics

/// The argument that limits a command's output to one pool.
struct PoolArgument: ParsableArguments {
    @Argument(help: ArgumentHelp("Show only this pool.", valueName: "pool"))
    var name: String?

    /// Returns the named pool, or all pools without a name; exits with 1 if no pool has the name.
    func select(from pools: [PoolReport]) throws -> [PoolReport] {
        guard let name else { return pools }
        guard let pool = pools.first(where: { $0.name == name }) else {
            throw ExitStatus.failure("no pool is named \(name); apus pools lists them")
        }
        return [pool]
    }
}
