import ApusConfiguration
import ArgumentParser
import Base
import Control
import Statistics

/// The argument `POOL/BACKEND`.
///
/// Pool names cannot contain `/`, so it is split at the first one.
struct BackendArgument: ExpressibleByArgument, Hashable, CustomStringConvertible {
    static let help: ArgumentHelp = "POOL/BACKEND, where BACKEND is a name, address or host and POOL may be * for all."

    var pool: String
    var backend: String

    init(pool: String, backend: String) { (self.pool, self.backend) = (pool, backend) }

    init?(argument: String) {
        let parts = argument.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty, !parts[1].isEmpty else { return nil }
        pool = String(parts[0])
        backend = String(parts[1])
    }

    var description: String { "\(pool)/\(backend)" }

    var isForAllPools: Bool { pool == "*" }

    /// Returns the backends that the argument selects, by the names that commands need.
    ///
    /// A configured entry that matches is returned as a whole, so that a command also covers its future addresses.
    func matches(in pools: [PoolReport], overrides: [BackendOverrideReport] = []) -> [BackendArgument] {
        var found: [BackendArgument] = []
        for candidate in pools where isForAllPools || candidate.name == pool {
            for report in candidate.backends {
                if let entry = report.configuredEntryName, matches(entry) {
                    found.append(BackendArgument(pool: candidate.name, backend: entry))
                } else if ([report.name, report.address] + (report.otherAddresses ?? [])).contains(where: matches) {
                    found.append(BackendArgument(pool: candidate.name, backend: report.name))
                }
            }
        }
        // Overrides under other names come first, since a command for their backend would clear them too.
        let others: [BackendArgument] = overrides.filter { (isForAllPools || $0.pool == pool) && matches($0.backend) }
            .map { BackendArgument(pool: $0.pool, backend: $0.backend) }.filter { !found.contains($0) }
        var seen: Set<BackendArgument> = []
        return (others + found).filter { seen.insert($0).inserted }
    }

    /// Returns a selected backend by its resolved address, if that is what the argument names.
    ///
    /// An override of that address does not pass to the server that replaces it in DNS.
    func resolvedAddress(of target: BackendArgument, in pools: [PoolReport]) -> BackendArgument? {
        let report: BackendReport? = pools.first { $0.name == target.pool }?.backends.first {
            $0.name == target.backend
        }
        return report?.resolvedAddresses.first(where: matches).map { BackendArgument(pool: target.pool, backend: $0) }
    }

    /// Whether the argument equals a name or address, or the host of that address.
    private func matches(_ text: String) -> Bool {
        guard text != backend else { return true }
        let address: Endpoint? = Endpoint(text: text)?.canonical
        switch address {
        case .ip(_, let port), .host(_, let port):
            return [backend, "\(backend):\(port)", "[\(backend)]:\(port)"].contains {
                Endpoint(text: $0)?.canonical == address
            }
        case .unix, nil: return false
        }
    }
}
