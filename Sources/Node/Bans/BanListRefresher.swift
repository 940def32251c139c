import ApusConfiguration
import Base
import Control
import Discovery
import Logging
import NIOConcurrencyHelpers
import NIOPosix
import Routing

/// Reloads IP lists: files when they change, and URLs at their interval.
///
/// A list that fails to load keeps its entries.
final class BanListRefresher: Sendable {
    /// The delay before retrying a failed URL, unless its interval is shorter.
    private static let retryDelay = Duration.seconds(60)

    private struct LoadState {
        /// The blocklist that received the entries.
        ///
        /// A configuration reload that re-adds a list creates a new, empty one.
        var list: IPBlocklist
        var stamp: FileStamp?
        var nextRefresh = ContinuousClock.now
        var isLoading = false
        var error: String?
    }

    private let table: BanTable
    private let client: RemoteListClient
    private let logger: Logger
    /// The load state of each IP list, keyed by file path or URL.
    private let loadStates = NIOLockedValueBox<[String: LoadState]>([:])

    init(_ table: BanTable, client: RemoteListClient, logger: Logger) {
        (self.table, self.client, self.logger) = (table, client, logger)
    }

    func report(_ sources: [BanList]) -> [BansDocument.List] {
        var seen: Set<String> = []
        return sources.filter { seen.insert($0.location).inserted }.map { source in
            let error = self.loadStates.withLockedValue { $0[source.location]?.error }
            return BansDocument.List(name: source.name, entries: self.table.blocklist(source).count, error: error)
        }
    }

    /// Reloads a list if a refresh is due.
    func refresh(_ source: BanList) async {
        let list = self.table.blocklist(source)
        let begun = self.loadStates.withLockedValue { loadStates -> LoadState? in
            var loadState = loadStates[source.location].flatMap { $0.list === list ? $0 : nil } ?? LoadState(list: list)
            guard !loadState.isLoading, loadState.nextRefresh <= .now else { return nil }
            loadState.isLoading = true
            loadStates[source.location] = loadState
            return loadState
        }
        guard let begun else { return }
        var next = begun
        switch source {
        case .file(let path):
            next = (try? await NIOThreadPool.singleton.runIfActive { Self.read(path, after: begun) }) ?? begun
        case .url(let remote):
            next.error = await self.fetch(remote, into: list)
            next.nextRefresh = .now + (next.error == nil ? remote.interval : min(remote.interval, Self.retryDelay))
        }
        next.isLoading = false
        self.loadStates.withLockedValue { [next] in $0[source.location] = next }
        guard let error = next.error, error != begun.error, !Task.isCancelled else { return }
        self.logger.error(
            "cannot load IP list; keeping its previous entries",
            metadata: ["list": "\(source.name)", "reason": "\(error)"]
        )
    }

    private static func read(_ path: String, after former: LoadState) -> LoadState {
        var next = former
        next.stamp = FileStamp(path: path)
        // Skip a file that is unchanged or may still be being written.
        if next.stamp != nil,
            next.stamp == former.stamp || former.stamp != nil && next.stamp?.isRecentlyModified == true
        {
            return former
        }
        do throws(IPBlocklist.LoadError) {
            try former.list.read(file: path)
            next.error = nil
        } catch {
            next.error = error.message
        }
        return next
    }

    /// Downloads a list, and returns the error message on failure.
    private func fetch(_ remote: Pool.RemoteList, into list: IPBlocklist) async -> String? {
        switch await self.client.fetch(remote, remote.headers.map { ($0.name, $0.value) }) {
        case .failed(let reason): return reason
        case .response(200, _, let body):
            do {
                try await NIOThreadPool.singleton.runIfActive { try list.read(body) }
                return nil
            } catch {
                return (error as? IPBlocklist.LoadError)?.message ?? "\(error)"
            }
        case .response(let status, _, _): return "returned status \(status)"
        }
    }
}
