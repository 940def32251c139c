import ApusConfiguration
import Base
import ClientLimits
import Cryptography
import Glibc
import Logging
import NIOConcurrencyHelpers

/// Keeps copies of downloaded blocklists in the state directory, and exchanges them with other members.
final class BlocklistSnapshotStore: Sendable {
    private static let rpcTopic = MemberRPC.Topic("blocklist")
    /// The first line of a blocklist file, which is followed by the snapshot's SHA-256 hash and the snapshot.
    private static let fileHeader = Array("apus blocklist 1\n".utf8)
    private static let rangesPerPage = 16_384
    private static let saveRetryDelay = Duration.seconds(30)

    /// A request to another member for one page of the IP ranges in a blocklist snapshot.
    private struct PageRequest: BinaryPackable, Sendable {
        var listID = ""
        var offset = 0

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&self.listID)
            packer.packInteger(&self.offset)
        }
    }

    private struct TrackedBlocklist {
        weak var list: IPBlocklist?
        /// The download time of the snapshot that is saved on disk, in Unix milliseconds.
        var savedDownloadTime: UInt64 = 0
        var isSaving = false
        var lastFailure: ContinuousClock.Instant?
    }

    private let directory: String
    private let fileSuffix: String
    private let rpc: MemberRPC
    private let logger: Logger
    /// The blocklist snapshots, by blocklist ID.
    private let blocklistsByID = NIOLockedValueBox<[String: TrackedBlocklist]>([:])
    /// The paths of the saved blocklist files that were unused at the last cleanup.
    private let filesUnusedAtLastCleanup = NIOLockedValueBox<Set<String>>([])

    init(_ part: Node.ClusterContext) {
        (self.directory, self.rpc, self.logger) = (part.configuration.node.stateDirectory, part.rpc, part.logger)
        self.fileSuffix = "\(PercentEncoding.encode(part.name)).bin"
        part.rpc.registerHandler(for: Self.rpcTopic) { [blocklistsByID] (request: PageRequest) in
            var page = blocklistsByID.withLockedValue { $0[request.listID]?.list }?.snapshot ?? BlocklistSnapshot()
            page.ranges = Array(page.ranges.dropFirst(request.offset).prefix(Self.rangesPerPage))
            return page
        }
    }

    /// Returns an ID for a blocklist that does not reveal its URL, which may contain secrets.
    private static func id(of source: IPBlocklistSource) -> String {
        String(SHA256.hash(Array(source.location.utf8)).prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }, radix: 16)
    }

    private func snapshotPath(blocklistID: String) -> String {
        "\(self.directory)/blocklist-\(blocklistID)-\(self.fileSuffix)"
    }

    // MARK: Files

    /// Loads the snapshot on disk into a new blocklist, and from then on serves that blocklist to other members.
    func restore(_ source: IPBlocklistSource, into list: IPBlocklist) async {
        let id = Self.id(of: source)
        guard self.blocklistsByID.withLockedValue({ $0[id]?.list !== list }) else { return }
        let stored = try? await BlockingQueue.stateDirectory.run { self.read(self.snapshotPath(blocklistID: id)) }
        if let stored { list.replaceIfNewer(stored) }
        self.blocklistsByID.withLockedValue {
            $0[id] = TrackedBlocklist(list: list, savedDownloadTime: stored?.downloadedAtUnixMilliseconds ?? 0)
        }
    }

    private func read(_ path: String) -> BlocklistSnapshot? {
        var reason = "is corrupt or has an unknown format"
        do throws(FileReadError) {
            let bytes = try FileContents(
                path: path,
                maxSize: 4 * IPBlocklistSource.maxListBytes,
                requiresRegularFile: true
            ).bytes
            let body = Array(bytes.dropFirst(Self.fileHeader.count + SHA256.byteCount))
            if bytes.starts(with: Self.fileHeader + SHA256.hash(body)) {
                return BinaryPacker.decode(BlocklistSnapshot.self, in: body)
            }
        } catch {
            if error.isMissing { return nil }
            reason = "cannot be read: \(error.reason)"
        }
        FileOperations.move(path, to: path + ".damaged")
        self.logger.warning("damaged state file moved aside", metadata: ["file": "\(path)", "reason": "\(reason)"])
        return nil
    }

    /// Saves a blocklist to disk if it has changed.
    func save(_ source: IPBlocklistSource) async {
        let id = Self.id(of: source)
        let snapshot = self.blocklistsByID.withLockedValue { copies -> BlocklistSnapshot? in
            guard let copy = copies[id], let snapshot = copy.list?.snapshot,
                snapshot.downloadedAtUnixMilliseconds != copy.savedDownloadTime,
                !copy.isSaving, copy.lastFailure.map({ .now - $0 > Self.saveRetryDelay }) ?? true
            else { return nil }
            copies[id]?.isSaving = true
            return snapshot
        }
        guard let snapshot else { return }
        // Use a new task, so that a shutdown does not cancel the write.
        await Task { try? await BlockingQueue.stateDirectory.run { self.write(snapshot, id: id) } }.value
        self.blocklistsByID.withLockedValue { $0[id]?.isSaving = false }
    }

    private func write(_ snapshot: BlocklistSnapshot, id: String) {
        let (body, path) = (BinaryPacker.encode(snapshot), self.snapshotPath(blocklistID: id))
        do throws(FileOperations.Failure) {
            try FileOperations.replaceAtomically(
                path,
                with: Self.fileHeader + SHA256.hash(body) + body,
                isPrivate: true
            )
            self.blocklistsByID.withLockedValue {
                $0[id]?.savedDownloadTime = snapshot.downloadedAtUnixMilliseconds
                $0[id]?.lastFailure = nil
            }
        } catch {
            if self.blocklistsByID.withLockedValue({ $0[id]?.lastFailure == nil }) {
                self.logger.warning(
                    "cannot save a local copy of an IP blocklist",
                    metadata: ["reason": "\(path): \(error.message)"]
                )
            }
            self.blocklistsByID.withLockedValue { $0[id]?.lastFailure = .now }
        }
    }

    /// Deletes the blocklist files that were unused at two consecutive sweeps.
    ///
    /// The delay lets a configuration rollback still find its blocklists.
    func removeUnusedFiles(keeping sources: [IPBlocklistSource]) async {
        let used = Set(sources.map(Self.id))
        self.blocklistsByID.withLockedValue { $0 = $0.filter { used.contains($0.key) } }
        try? await BlockingQueue.stateDirectory.run {
            var unused: Set<String> = []
            for name in FileOperations.entryNames(in: self.directory) {
                let id = String(name.split(separator: "-").dropFirst().first ?? "")
                if self.snapshotPath(blocklistID: id) == "\(self.directory)/\(name)", !used.contains(id) {
                    unused.insert(self.snapshotPath(blocklistID: id))
                }
            }
            let previous = self.filesUnusedAtLastCleanup.withLockedValue { exchange(&$0, with: unused) }
            for path in unused.intersection(previous) { unlink(path) }
        }
    }

    // MARK: Members

    /// Returns the newest snapshot of a blocklist that any member has, if it was downloaded after `time`.
    func fetchFromMembers(_ source: IPBlocklistSource, newerThan time: UInt64) async -> BlocklistSnapshot? {
        // Request a page past the end of the blocklist, to get only its download time and entry count.
        var request = PageRequest(listID: Self.id(of: source), offset: .max)
        let offers = await self.rpc.call(Self.rpcTopic, request, expecting: BlocklistSnapshot.self)
        for (member, offer) in offers.sorted(by: {
            $0.value.downloadedAtUnixMilliseconds > $1.value.downloadedAtUnixMilliseconds
        })
        where offer.downloadedAtUnixMilliseconds > time {
            var copy = offer
            while !Task.isCancelled {
                request.offset = copy.ranges.count
                let page = await self.rpc.call(Self.rpcTopic, request, on: [member], expecting: BlocklistSnapshot.self)[
                    member
                ]
                guard let page, page.downloadedAtUnixMilliseconds == copy.downloadedAtUnixMilliseconds else { break }
                copy.ranges += page.ranges
                if page.ranges.count < Self.rangesPerPage { return copy }
            }
        }
        return nil
    }
}
