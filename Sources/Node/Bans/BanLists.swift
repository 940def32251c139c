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
    private static let retryTime = Duration.seconds(60)

    private struct LoadState {
        /// The list object that was loaded.
        ///
        /// If a reload re-adds a list, the object is new and empty.
        var list: IPBlocklist
        var stamp: FileStamp?
        var due = ContinuousClock.now
        var isUnderWay = false
        var error: String?
    }

    private let book: BanTable
    private let client: RemoteListClient
    private let logger: Logger
    /// Keyed by file path or URL.
    private let readings = NIOLockedValueBox<[String: LoadState]>([:])

    init(_ book: BanTable, client: RemoteListClient, logger: Logger) {
        (self.book, self.client, self.logger) = (book, client, logger)
    }

    func report(_ sources: [BanList]) -> [BansDocument.List] {
        var seen: Set<String> = []
        return sources.filter { seen.insert($0.place).inserted }.map { source in
            let error = self.readings.withLockedValue { $0[source.place]?.error }
            return BansDocument.List(name: source.name, entries: self.book.list(source).count, error: error)
        }
    }

    /// Reloads a list if a refresh is due.
    func refresh(_ source: BanList) async {
        let list = self.book.list(source)
        let begun = self.readings.withLockedValue { readings -> LoadState? in
            var reading = readings[source.place].flatMap { $0.list === list ? $0 : nil } ?? LoadState(list: list)
            guard !reading.isUnderWay, reading.due <= .now else { return nil }
            reading.isUnderWay = true
            readings[source.place] = reading
            return reading
        }
        guard let begun else { return }
        var next = begun
        switch source {
        case .file(let path):
            next = (try? await NIOThreadPool.singleton.runIfActive { Self.read(path, after: begun) }) ?? begun
        case .url(let remote):
            next.error = await self.fetch(remote, into: list)
            next.due = .now + (next.error == nil ? remote.interval : min(remote.interval, Self.retryTime))
        }
        next.isUnderWay = false
        self.readings.withLockedValue { [next] in $0[source.place] = next }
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
        if next.stamp != nil, next.stamp == former.stamp || former.stamp != nil && next.stamp?.isFresh == true {
            return former
        }
        do throws(IPBlocklist.Fault) {
            try former.list.read(file: path)
            next.error = nil
        } catch {
            next.error = error.text
        }
        return next
    }

    /// Downloads a list, and returns the error message on failure.
    private func fetch(_ remote: Pool.RemoteList, into list: IPBlocklist) async -> String? {
        switch await self.client.fetch(remote, remote.headers.map { ($0.name, $0.value) }) {
        case .failed(let reason): return reason
        case .answer(200, _, let body):
            do {
                try await NIOThreadPool.singleton.runIfActive { try list.read(body) }
                return nil
            } catch {
                return (error as? IPBlocklist.LoadError)?.text ?? "\(error)"
            }
        case .answer(let status, _, _): return "returned status \(status)"
        }
    }
}
