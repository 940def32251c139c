import Base
import Gossip
import Logging
import NIOCore

/// Saves backend overrides to disk, so that they survive a restart of the node or of the whole cluster.
///
/// Changes made during a write are batched into the next one. Confined to its event loop, except for ``load()``. File
/// I/O runs on other threads.
final class BackendOverridePersister: @unchecked Sendable {
    /// How long admin commands and shutdown wait for backend overrides to be written to disk.
    static let defaultDiskIOTimeout = TimeAmount.seconds(2)
    /// The factor by which the disk I/O timeout is extended at startup, since a node should not run without its saved
    /// overrides.
    private static let startupDiskIOTimeoutMultiplier: Int64 = 5

    private struct FileState {
        let file: BackendOverrideFile
        /// The backend overrides last read from or written to the file.
        var savedOverrides: [BackendOverride] = []
        /// Lines of the override file that a newer release wrote and this one cannot parse.
        var unknownLines: [[UInt8]] = []
        /// Whether the file could not be read, and is not to be replaced.
        var isWriteProtected = false
        /// Why the last write failed; nil when it did not.
        var writeError: String?
    }

    /// A caller that waits until overrides are on disk.
    private struct Waiter {
        var kind: BackendOverride.Kind
        /// The sequence number of the latest save request when the caller started waiting.
        var saveGeneration: Int
        /// Completed with nil on success, or with an error message.
        var promise: EventLoopPromise<String?>
    }

    let eventLoop: any EventLoop
    /// The number of completed write attempts.
    private(set) var completedWriteCount = 0
    /// The state of each override file.
    ///
    /// Empty if persistence is disabled.
    private var fileStates: [FileState]
    /// See ``ClusterSettings/adoptedFiles``.
    private let adoptedFiles: [String]
    private let problems: StateFileProblems
    /// The delay before retrying a failed write.
    private let retryDelay: TimeAmount
    private let diskIOTimeout: TimeAmount
    private var pendingOverrides: [BackendOverride]?
    private var isRetryScheduled = false
    private var isWriting = false
    /// The number of calls to ``save(_:failed:)`` so far.
    private var saveGeneration = 0
    private var saveWaitersByID: [Int: Waiter] = [:]
    private var lastWaiterID = 0

    /// Creates a persister for the named node.
    ///
    /// A nil directory disables persistence.
    init(
        in directory: String?,
        nodeName: String,
        adoptedFiles: [String] = [],
        problems: StateFileProblems = StateFileProblems(),
        eventLoop: any EventLoop,
        retryDelay: TimeAmount = .seconds(10),
        timeout: TimeAmount = BackendOverridePersister.defaultDiskIOTimeout
    ) {
        self.fileStates =
            directory.map { directory in
                BackendOverride.Kind.allCases.map {
                    FileState(file: BackendOverrideFile($0, in: directory, nodeName: nodeName))
                }
            } ?? []
        self.adoptedFiles = adoptedFiles
        self.problems = problems
        self.eventLoop = eventLoop
        self.retryDelay = retryDelay
        self.diskIOTimeout = timeout
    }

    /// Reads the saved backend overrides.
    ///
    /// On timeout, the files count as unreadable.
    func load() async throws -> [BackendOverrideFile.LoadResult] {
        let (files, adoptedFiles) = (self.fileStates.map(\.file), self.adoptedFiles)
        guard !files.isEmpty else { return [] }
        let promise = self.eventLoop.makePromise(of: [BackendOverrideFile.LoadResult].self)
        let timer = self.eventLoop.scheduleTask(in: self.diskIOTimeout * Self.startupDiskIOTimeoutMultiplier) {
            promise.succeed(files.map { _ in .init(status: .unreadable("disk I/O timed out")) })
        }
        self.accessDisk { files.map { $0.read(adopting: adoptedFiles) } }.whenComplete {
            timer.cancel()
            promise.completeWith($0)
        }
        return try await promise.futureResult.get()
    }

    /// Applies the result of ``load()``, logs file problems and returns the overrides.
    ///
    /// Must precede any save.
    func restore(_ loadResults: [BackendOverrideFile.LoadResult], log: Logger) -> [BackendOverride] {
        for (index, loadResults) in loadResults.enumerated() {
            self.fileStates[index].unknownLines = loadResults.contents.unknownLines
            if case .read = loadResults.status {
                self.fileStates[index].savedOverrides = loadResults.contents.overrides
            }
            if case .unreadable = loadResults.status { self.fileStates[index].isWriteProtected = true }
            loadResults.logProblems(to: log, path: self.fileStates[index].file.path)
        }
        return loadResults.flatMap(\.contents.overrides)
    }

    /// Replaces all saved overrides.
    ///
    /// Calls `onFailure` with the reason if a write fails.
    func save(_ overrides: [BackendOverride], failed onFailure: @escaping (String) -> Void) {
        guard !self.fileStates.isEmpty else { return }
        self.saveGeneration += 1
        self.pendingOverrides = overrides
        self.writeChangedFiles(onFailure: onFailure)
    }

    /// Completes with nil once all overrides of a kind are on disk, or with an error message on failure or timeout.
    func whenSaved(_ kind: BackendOverride.Kind) -> EventLoopFuture<String?> {
        guard let entry = self.fileStates.first(where: { $0.file.kind == kind }) else {
            return self.eventLoop.makeSucceededFuture("no state directory")
        }
        guard self.isWriting else { return self.eventLoop.makeSucceededFuture(entry.writeError) }
        let promise = self.eventLoop.makePromise(of: String?.self)
        self.lastWaiterID += 1
        let number = self.lastWaiterID
        self.saveWaitersByID[number] = Waiter(kind: kind, saveGeneration: self.saveGeneration, promise: promise)
        let timer = self.eventLoop.scheduleTask(in: self.diskIOTimeout) {
            guard let waiter = self.saveWaitersByID.removeValue(forKey: number) else { return }
            waiter.promise.succeed("\(entry.file.path): disk I/O timed out")
        }
        promise.futureResult.whenComplete { _ in timer.cancel() }
        return promise.futureResult
    }

    /// Reports whether active overrides are on disk, without waiting.
    func receipt(for overrides: [BackendOverride]) -> OverrideReceipt {
        var receipt = OverrideReceipt()
        receipt.digest = overrides.reduce(0) { $0 &+ $1.time.milliseconds &+ UInt64($1.value ?? 0) }
        receipt.isWriting = self.isWriting
        receipt.error = self.fileStates.isEmpty ? "no state directory" : self.fileStates.compactMap(\.writeError).first
        return receipt
    }

    /// Waits until pending writes finish, fail or time out.
    func close() -> EventLoopFuture<Void> {
        let pendingSaves = BackendOverride.Kind.allCases.map { self.whenSaved($0) }
        return EventLoopFuture.andAllComplete(pendingSaves, on: self.eventLoop)
    }

    private func accessDisk<Value: Sendable>(_ job: @escaping @Sendable () -> Value) -> EventLoopFuture<Value> {
        let promise: EventLoopPromise<Value> = self.eventLoop.makePromise()
        BlockingQueue.stateDirectory.run(job) { promise.completeWith($0) }
        return promise.futureResult
    }

    /// Writes the files whose overrides have changed.
    private func writeChangedFiles(onFailure: @escaping (String) -> Void) {
        guard !self.isWriting, let overrides = self.pendingOverrides else { return }
        self.pendingOverrides = nil
        self.isWriting = true
        let number = self.saveGeneration
        let onFailure = NIOLoopBound(onFailure, eventLoop: self.eventLoop)
        let drafts = self.fileStates.map { entry in
            let local = overrides.filter { $0.kind == entry.file.kind }
            return local == entry.savedOverrides
                ? nil : BackendOverrideFileContents(local, unknownLines: entry.unknownLines)
        }
        self.accessDisk { [entries = self.fileStates] in
            zip(entries, drafts).map { entry, draft in
                draft.flatMap { entry.file.write($0, isWriteProtected: entry.isWriteProtected) }
            }
        }.whenComplete { result in
            self.isWriting = false
            self.completedWriteCount += 1
            for (index, draft) in drafts.enumerated() {
                switch result {
                case .success(let reasons): self.fileStates[index].writeError = reasons[index]
                case .failure(let error):
                    self.fileStates[index].writeError = "\(self.fileStates[index].file.path): \(error)"
                }
                self.problems.record(self.fileStates[index].writeError, for: self.fileStates[index].file.path)
                if let draft, self.fileStates[index].writeError == nil {
                    self.fileStates[index].savedOverrides = draft.overrides
                }
            }
            let reasons = self.fileStates.compactMap(\.writeError)
            if reasons.isEmpty {
                self.writeChangedFiles(onFailure: onFailure.value)
            } else {
                self.retryFailedWrite(overrides, reasons, onFailure.value)
            }
            self.completeWaiters(writtenGeneration: number)
        }
    }

    /// Completes the waiters whose overrides are on disk, or all waiters if no write is in progress.
    private func completeWaiters(writtenGeneration: Int) {
        for (number, waiter) in self.saveWaitersByID {
            let writeError = self.fileStates.first { $0.file.kind == waiter.kind }?.writeError
            guard !self.isWriting || writeError == nil && waiter.saveGeneration <= writtenGeneration else { continue }
            self.saveWaitersByID[number] = nil
            waiter.promise.succeed(writeError)
        }
    }

    /// Reports a failed write and retries it later, since a restart would otherwise restore outdated overrides.
    private func retryFailedWrite(
        _ overrides: [BackendOverride],
        _ reasons: [String],
        _ onFailure: @escaping (String) -> Void
    ) {
        for reason in reasons { onFailure(reason) }
        guard self.pendingOverrides == nil else { return self.writeChangedFiles(onFailure: onFailure) }
        self.pendingOverrides = overrides
        guard !self.isRetryScheduled else { return }
        self.isRetryScheduled = true
        self.eventLoop.assumeIsolated().scheduleTask(in: self.retryDelay) {
            self.isRetryScheduled = false
            self.writeChangedFiles(onFailure: onFailure)
        }
    }
}

extension BackendOverrideFile.LoadResult {
    /// Logs problems with the saved files; `path` is that of the node's own file.
    fileprivate func logProblems(to log: Logger, path: String) {
        switch self.status {
        case .read, .missing(others: []): break
        case .missing(let others):
            log.notice(
                "no saved overrides for this node; adopting those of other nodes in the state directory",
                metadata: [
                    "files": "\(others.joined(separator: ", "))", "decisions": "\(self.contents.overrides.count)",
                ]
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
        guard !self.contents.unknownLines.isEmpty else { return }
        log.notice(
            "overrides file has entries from a newer release; they are preserved but not applied",
            metadata: ["file": "\(path)", "lines": "\(self.contents.unknownLines.count)"]
        )
    }
}
