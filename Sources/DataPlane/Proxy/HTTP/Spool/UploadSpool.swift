import Base
import Synchronization

/// The node's disk space for request bodies that do not stay in memory.
///
/// Free space is measured at each write, so instances that share a disk need no coordination.
final class UploadSpool: Sendable {
    /// The client and the pool whose shares a body counts against.
    struct Owner: Sendable {
        let client: IPAddress?
        /// The pool's name; nil for a body that is needed to choose a route.
        let pool: String?
    }

    /// A file system's size and free space, in bytes.
    struct Space: Sendable {
        var size: Int
        var free: Int
        /// Whether files use memory, as on a tmpfs.
        var isMemory: Bool = false
    }

    private struct Usage {
        var total: Int = 0
        var byClient: [IPAddress?: Int] = [:]
        var byPool: [String?: Int] = [:]

        mutating func add(_ bytes: Int, for owner: Owner) {
            func sum(_ held: Int?) -> Int? { (held ?? 0) + bytes == 0 ? nil : (held ?? 0) + bytes }
            self.total += bytes
            self.byClient[owner.client] = sum(self.byClient[owner.client])
            self.byPool[owner.pool] = sum(self.byPool[owner.pool])
        }
    }

    /// A tenth of the file system is reserved for state and logs, up to this many bytes.
    private static let maxReserveBytes: Int = 1 << 30

    let directory: String
    /// The spool's own threads, so that a slow disk delays neither static files nor state files.
    let queue: BlockingQueue = BlockingQueue(maxThreads: 4, keepsThread: true)
    private let maxBytesInMemory: Int
    private let usage: Mutex<Usage> = Mutex(Usage())

    /// Creates a spool; `maxBytesInMemory` limits it if the directory is on a tmpfs.
    init(directory: String, maxBytesInMemory: Int) {
        (self.directory, self.maxBytesInMemory) = (directory, maxBytesInMemory)
    }

    var usedBytes: Int { self.usage.withLock { $0.total } }

    /// Counts bytes that are about to be written, if `expected` bytes fit the free space and the owner's shares.
    ///
    /// A pool gets three quarters of what the others leave, and a client half, so that one client cannot block its pool.
    func reserve(_ bytes: Int, expecting expected: Int, for owner: Owner, in space: Space) -> SpoolError? {
        self.usage.withLock { usage in
            var room: Int = space.free - min(space.size / 10, Self.maxReserveBytes)
            if space.isMemory { room = min(room, self.maxBytesInMemory - usage.total) }
            guard expected < room else { return .full }
            room -= expected
            guard (usage.byPool[owner.pool, default: 0] + expected) / 3 < room else { return .poolShare }
            guard usage.byClient[owner.client, default: 0] + expected < room else { return .clientShare }
            usage.add(bytes, for: owner)
            return nil
        }
    }

    func release(_ bytes: Int, of owner: Owner) { self.usage.withLock { $0.add(-bytes, for: owner) } }
}
