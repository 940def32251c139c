import Gossip
import Logging
import NIOCore
import NIOPosix

/// Dedicated threads for override files, so that a hung disk blocks nothing else and other work does not delay saving.
private let keeperThreads = {
    let threads = NIOThreadPool(numberOfThreads: 4)
    threads.start()
    return threads
}()

/// Saves backend overrides to disk, so that they survive a restart of the node or of the whole cluster.
///
/// Changes made during a write are batched into the next one. Confined to its event loop, except for ``load()``. File
/// I/O runs on other threads.
final class OverridePersister: @unchecked Sendable {
    /// Whose overrides a node adopts if it has no file, as when a new container gets a new name but the old volume.
    enum AdoptionPolicy: Sendable {
        case nobody
        /// Adopts former nodes' overrides, unless another node is using the directory.
        case formerNodes
        /// Adopts any node's overrides, since they apply to the whole cluster.
        case cluster
    }

    /// How long admin commands and shutdown wait for the disk.
    static let patience = TimeAmount.seconds(2)
    /// Multiplies the timeout at startup, since a node should not run without its saved overrides.
    private static let startFactor: Int64 = 5

    private struct Entry {
        let file: OverrideFile
        /// The overrides in the file, as far as is known.
        var saved: [BackendOverride] = []
        /// Lines of the file that only a later release understands.
        var otherLines: [[UInt8]] = []
        /// Whether the file could not be read, and is not to be replaced.
        var isGuarded = false
        /// Why the last write failed; nil when it did not.
        var trouble: String?
    }

    /// A caller that waits until overrides are on disk.
    private struct Waiter {
        var kind: BackendOverride.Kind
        /// The save generation at which the caller started waiting.
        var given: Int
        /// Completed with nil on success, or with an error message.
        var promise: EventLoopPromise<String?>
    }

    let eventLoop: any EventLoop
    /// The number of completed write attempts.
    private(set) var writes = 0
    /// Empty if persistence is disabled.
    private var entries: [Entry]
    private let use: StateDirectoryLock?
    private let heritage: AdoptionPolicy
    /// The delay before retrying a failed write.
    private let retryPause: TimeAmount
    private let patience: TimeAmount
    private var next: [BackendOverride]?
    private var isRetryDue = false
    private var isWriting = false
    /// The number of calls to ``save(_:failed:)`` so far.
    private var given = 0
    private var waiters: [Int: Waiter] = [:]
    private var waitersEver = 0

    /// Creates a persister for the named node.
    ///
    /// A nil directory disables persistence.
    init(
        in folder: String?,
        nodeName: String,
        heritage: AdoptionPolicy,
        eventLoop: any EventLoop,
        retryPause: TimeAmount = .seconds(10),
        patience: TimeAmount = OverridePersister.patience
    ) {
        self.entries =
            folder.map { folder in
                BackendOverride.Kind.allCases.map { Entry(file: OverrideFile($0, in: folder, nodeName: nodeName)) }
            } ?? []
        self.use = folder.map { StateDirectoryLock($0) }
        self.heritage = heritage
        self.eventLoop = eventLoop
        self.retryPause = retryPause
        self.patience = patience
    }

    /// Locks the directory and reads each file.
    ///
    /// On timeout, the files count as unreadable.
    func find() async throws -> [OverrideFile.LoadResult] {
        guard let use = self.use else { return [] }
        let (files, heritage) = (self.entries.map(\.file), self.heritage)
        let promise = self.eventLoop.makePromise(of: [OverrideFile.LoadResult].self)
        let alarm = self.eventLoop.scheduleTask(in: self.patience * Self.startFactor) {
            promise.succeed(files.map { _ in .init(own: .unreadable("disk I/O timed out")) })
        }
        keeperThreads.runIfActive(eventLoop: self.eventLoop) {
            let isShared = use.begin()
            return files.map { $0.read(isHeir: heritage == .cluster || heritage == .formerNodes && !isShared) }
        }.whenComplete {
            alarm.cancel()
            promise.completeWith($0)
        }
        return try await promise.futureResult.get()
    }

    /// Applies the result of ``load()``, logs file problems and returns the overrides.
    ///
    /// Must precede any save.
    func restore(_ found: [OverrideFile.LoadResult], log: Logger) -> [BackendOverride] {
        for (index, found) in found.enumerated() {
            self.entries[index].otherLines = found.text.otherLines
            if case .read = found.own { self.entries[index].saved = found.text.decisions }
            if case .unreadable = found.own { self.entries[index].isGuarded = true }
            found.report(to: log, path: self.entries[index].file.path)
        }
        return found.flatMap(\.text.decisions)
    }

    /// Replaces all saved overrides.
    ///
    /// Calls `failed` with the reason if a write fails.
    func keep(_ decisions: [BackendOverride], failed: @escaping (String) -> Void) {
        guard !self.entries.isEmpty else { return }
        self.given += 1
        self.next = decisions
        self.write(failed)
    }

    /// Completes with nil once all overrides of a kind are on disk, or with an error message on failure or timeout.
    func whenKept(_ kind: BackendOverride.Kind) -> EventLoopFuture<String?> {
        guard let entry = self.entries.first(where: { $0.file.kind == kind }) else {
            return self.eventLoop.makeSucceededFuture("no state directory")
        }
        guard self.isWriting else { return self.eventLoop.makeSucceededFuture(entry.trouble) }
        let promise = self.eventLoop.makePromise(of: String?.self)
        self.waitersEver += 1
        let number = self.waitersEver
        self.waiters[number] = Waiter(kind: kind, given: self.given, promise: promise)
        let alarm = self.eventLoop.scheduleTask(in: self.patience) {
            guard let waiter = self.waiters.removeValue(forKey: number) else { return }
            waiter.promise.succeed("\(entry.file.path): disk I/O timed out")
        }
        promise.futureResult.whenComplete { _ in alarm.cancel() }
        return promise.futureResult
    }

    /// Completes when everything is written, or that has failed or taken too long; then releases the directory for other nodes.
    func close() -> EventLoopFuture<Void> {
        let kept = BackendOverride.Kind.allCases.map { self.whenKept($0) }
        return EventLoopFuture.andAllComplete(kept, on: self.eventLoop).map { self.use?.end() }
    }

    /// Writes the files whose overrides have changed.
    private func write(_ failed: @escaping (String) -> Void) {
        guard !self.isWriting, let decisions = self.next else { return }
        self.next = nil
        self.isWriting = true
        let number = self.given
        let failed = NIOLoopBound(failed, eventLoop: self.eventLoop)
        let drafts = self.entries.map { entry in
            let own = decisions.filter { $0.kind == entry.file.kind }
            return own == entry.saved ? nil : OverrideFileContents(own, otherLines: entry.otherLines)
        }
        keeperThreads.runIfActive(eventLoop: self.eventLoop) { [entries = self.entries] in
            zip(entries, drafts).map { entry, draft in
                draft.flatMap { entry.file.write($0, isGuarded: entry.isGuarded) }
            }
        }.whenComplete { result in
            self.isWriting = false
            self.writes += 1
            for (index, draft) in drafts.enumerated() {
                switch result {
                case .success(let reasons): self.entries[index].trouble = reasons[index]
                case .failure(let error): self.entries[index].trouble = "\(self.entries[index].file.path): \(error)"
                }
                if let draft, self.entries[index].trouble == nil { self.entries[index].saved = draft.decisions }
            }
            let reasons = self.entries.compactMap(\.trouble)
            if reasons.isEmpty { self.write(failed.value) } else { self.notKept(decisions, reasons, failed.value) }
            self.endWaiting(written: number)
        }
    }

    /// Completes the waiters whose overrides are on disk, or all waiters if no write is in progress.
    private func endWaiting(written: Int) {
        for (number, waiter) in self.waiters {
            let trouble = self.entries.first { $0.file.kind == waiter.kind }?.trouble
            guard !self.isWriting || trouble == nil && waiter.given <= written else { continue }
            self.waiters[number] = nil
            waiter.promise.succeed(trouble)
        }
    }

    /// Reports a failed write and repeats it later, when the disk may have room again: otherwise a restart would bring back old
    /// overrides.
    private func notKept(_ decisions: [BackendOverride], _ reasons: [String], _ failed: @escaping (String) -> Void) {
        for reason in reasons { failed(reason) }
        guard self.next == nil else { return self.write(failed) }
        self.next = decisions
        guard !self.isRetryDue else { return }
        self.isRetryDue = true
        self.eventLoop.assumeIsolated().scheduleTask(in: self.retryPause) {
            self.isRetryDue = false
            self.write(failed)
        }
    }
}

extension OverrideFile.LoadResult {
    /// Logs problems with the saved files; `path` is that of the node's own file.
    fileprivate func report(to log: Logger, path: String) {
        switch self.own {
        case .read, .missing(others: []): break
        case .missing(let others):
            log.notice(
                "no saved overrides for this node; adopting those of other nodes in the state directory",
                metadata: ["files": "\(others.joined(separator: ", "))", "decisions": "\(self.text.decisions.count)"]
            )
        case .damaged(let path):
            log.error(
                "overrides file is corrupt and was moved aside; overrides known to other members will be restored",
                metadata: ["file": "\(path)"]
            )
        case .unreadable(let reason):
            log.error(
                "cannot read the overrides file; it is left untouched, and overrides are not saved until it is fixed",
                metadata: ["file": "\(path)", "reason": "\(reason)"]
            )
        }
        guard !self.text.otherLines.isEmpty else { return }
        log.notice(
            "overrides file has entries from a newer release; they are preserved but not applied",
            metadata: ["file": "\(path)", "lines": "\(self.text.otherLines.count)"]
        )
    }
}
