import Control
import Statistics
import Terminal

extension AdminAddressOption {
    /// The time that a node may take to consult the members about an override.
    private static let overrideTimeout: Duration = .seconds(20)

    /// Sends a command for each backend that its pool and backend select, and returns those backends.
    ///
    /// `report` is called after each change. A drain with a minimum applies to all of the backends or to none.
    @discardableResult
    func apply(
        _ command: BackendOverrideCommand,
        report: (BackendArgument, BackendOverrideResponse) -> Void
    ) throws -> [BackendArgument] {
        let argument: BackendArgument = BackendArgument(pool: command.pool, backend: command.backend)
        return try withClient(timeout: Self.overrideTimeout) { client in
            var notFound: AdminClientError?
            if !argument.isForAllPools {
                // An exact name takes precedence, and needs no list of all backends.
                do throws(AdminClientError) {
                    report(argument, try client.send(command))
                    return [argument]
                } catch {
                    guard case .rejected(404, _) = error else { throw error }
                    notFound = error
                }
            }
            let pools: [PoolReport] = try client.pools()
            let overrides: [BackendOverrideReport] = try client.overrides().filter {
                $0.change == command.change.reportedChange
            }
            // An override can be cleared even if its backend is gone.
            let targets: [BackendArgument] = argument.matches(
                in: pools,
                overrides: command.change.isReset ? overrides : []
            )
            guard !targets.isEmpty else {
                throw notFound
                    ?? ExitStatus.failure(
                        "no backend has the name, address or host \(argument.backend); apus pools lists them"
                    )
            }
            if let minUp = command.minUp { try Self.requireUp(minUp, without: targets, in: pools) }
            var (sent, changed): ([BackendArgument], [BackendArgument]) = ([], [])
            do {
                for named in targets {
                    let address: BackendArgument? =
                        command.change.isReset ? nil : argument.resolvedAddress(of: named, in: pools)
                    let (target, response) = try client.send(command, for: address ?? named, orElse: named)
                    report(target, response)
                    sent.append(target)
                    if !overrides.contains(where: { $0.pool == target.pool && $0.backend == target.backend }) {
                        changed.append(target)
                    }
                }
            } catch  where command.minUp != nil {
                for target in changed {
                    _ = try client.send(
                        BackendOverrideCommand(pool: target.pool, backend: target.backend, change: .drain(false))
                    )
                    Console.print("\(target): drain withdrawn")
                }
                throw error
            }
            return sent
        }
    }

    /// Rejects a drain of several backends before the first is drained, if this node already has too few others.
    private static func requireUp(_ minUp: Int, without targets: [BackendArgument], in pools: [PoolReport]) throws {
        for pool in pools {
            let names: [String] = targets.filter { $0.pool == pool.name }.map(\.backend)
            let count: Int = pool.upCount(afterDraining: names)
            guard !names.isEmpty, count < minUp else { continue }
            throw ExitStatus.failure(
                "nothing was drained: it would leave \(count) up in \(pool.name), and the minimum is \(minUp)"
            )
        }
    }
}

extension AdminClient {
    /// Sends a command for a target or, if the node does not know it, for `fallback`, and returns the one that it used.
    ///
    /// An address does not name a backend that fails over among several.
    fileprivate func send(
        _ command: BackendOverrideCommand,
        for target: BackendArgument,
        orElse fallback: BackendArgument
    ) throws -> (BackendArgument, BackendOverrideResponse) {
        var single: BackendOverrideCommand = command
        (single.pool, single.backend) = (target.pool, target.backend)
        do {
            return (target, try send(single))
        } catch {
            guard case .rejected(404, _) = error, target != fallback else { throw error }
            return try send(command, for: fallback, orElse: fallback)
        }
    }
}
