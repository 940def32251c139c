import Base
import CLinux
import Glibc
import NIOCore
import Synchronization

/// An unlinked file in the ``UploadSpool``, which not even a crash leaves behind.
///
/// All its system calls run on the spool's threads. The file is closed with the last reference.
final class SpoolFile: Sendable {
    private struct State {
        var descriptor: CInt = -1
        var isMemory: Bool = false
        /// The bytes that the spool has counted for this file.
        var reservedBytes: Int = 0
        /// The data for the next write, which is kept here so that it can be freed while the disk hangs.
        var pending: [ByteBuffer] = []
    }

    /// `O_TMPFILE`, which Glibc declares only for `_GNU_SOURCE`.
    private static let unnamedFileFlag: CInt = 0o20000000 | O_DIRECTORY
    /// The statfs(2) types of tmpfs and ramfs.
    private static let memoryFileSystemTypes: [UInt32] = [0x0102_1994, 0x8584_58F6]

    private let spool: UploadSpool
    private let owner: UploadSpool.Owner
    private let state: Mutex<State> = Mutex(State())

    init(in spool: UploadSpool, for owner: UploadSpool.Owner) { (self.spool, self.owner) = (spool, owner) }

    deinit {
        let (descriptor, bytes): (CInt, Int) = self.state.withLock { ($0.descriptor, $0.reservedBytes) }
        guard descriptor >= 0 else { return }
        // Closing frees the file's blocks, which can take seconds.
        self.spool.queue.submit { [spool = self.spool, owner = self.owner] in
            close(descriptor)
            spool.release(bytes, of: owner)
        }
    }

    /// Appends buffers, if there is space for them and for a file of `expectedSize`; one write may run at a time.
    func append(_ buffers: [ByteBuffer], expectedSize: Int, completion: @escaping @Sendable (SpoolError?) -> Void) {
        self.state.withLock { $0.pending = buffers }
        self.spool.queue.run({ self.writePending(expectedSize: expectedSize) }) { result in
            self.cancelWrite()
            switch result {
            case .success(let error): completion(error)
            case .failure: completion(.system(EAGAIN))
            }
        }
    }

    func cancelWrite() { self.state.withLock { $0.pending = [] } }

    /// Reads a range that has been written.
    func read(_ range: Range<Int>, completion: @escaping @Sendable (Result<ByteBuffer, SpoolError>) -> Void) {
        self.spool.queue.run({ try self.read(range) }) { result in
            completion(result.mapError { $0 as? SpoolError ?? .system(EAGAIN) })
        }
    }

    private func read(_ range: Range<Int>) throws -> ByteBuffer {
        let descriptor: CInt = self.state.withLock { $0.descriptor }
        var buffer: ByteBuffer = ByteBufferAllocator().buffer(capacity: range.count)
        while buffer.readableBytes < range.count {
            let rest: Range<Int> = range.dropFirst(buffer.readableBytes)
            try buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: rest.count) { memory in
                let count: Int = pread(descriptor, memory.baseAddress, rest.count, rest.lowerBound)
                guard count > 0 || (count < 0 && errno == EINTR) else {
                    throw SpoolError.system(count == 0 ? EIO : errno)
                }
                return max(0, count)
            }
        }
        return buffer
    }

    private func writePending(expectedSize: Int) -> SpoolError? {
        let buffers: [ByteBuffer] = self.state.withLock { $0.pending }
        guard !buffers.isEmpty else { return .system(ECANCELED) }
        if self.state.withLock({ $0.descriptor < 0 }), let error = self.create() { return error }
        let (descriptor, isMemory): (CInt, Bool) = self.state.withLock { ($0.descriptor, $0.isMemory) }
        var status: statvfs = statvfs()
        guard fstatvfs(descriptor, &status) == 0 else { return SpoolError(errno: errno) }
        // Some file systems report no size. A write then fails only when they are full.
        func bytes(_ blocks: UInt) -> Int {
            status.f_blocks == 0 ? 1 << 60 : Int(min(Double(blocks) * Double(status.f_frsize), 0x1p60))
        }
        let space = UploadSpool.Space(size: bytes(status.f_blocks), free: bytes(status.f_bavail), isMemory: isMemory)
        let count: Int = buffers.reduce(0) { $0 + $1.readableBytes }
        let expected: Int = max(count, expectedSize - self.state.withLock { $0.reservedBytes })
        if let error = self.spool.reserve(count, expecting: expected, for: self.owner, in: space) { return error }
        self.state.withLock { $0.reservedBytes += count }
        for var buffer in buffers {
            while buffer.readableBytes > 0 {
                let written: Int = buffer.withUnsafeReadableBytes { write(descriptor, $0.baseAddress, $0.count) }
                guard written > 0 || errno == EINTR else { return SpoolError(errno: errno) }
                buffer.moveReaderIndex(forwardBy: max(0, written))
            }
        }
        return nil
    }

    private func create() -> SpoolError? {
        let (directory, flags): (String, CInt) = (self.spool.directory, O_RDWR | O_CLOEXEC | O_EXCL)
        let descriptor: CInt = DescriptorBudget.open(for: .traffic) {
            let unnamed: CInt = open(directory, flags | Self.unnamedFileFlag, 0o600)
            guard unnamed < 0, errno == EOPNOTSUPP || errno == EISDIR else { return unnamed }
            let path: String = "\(directory)/.upload-\(UInt64.random(in: 0 ... .max))"
            let named: CInt = open(path, flags | O_CREAT, 0o600)
            if named >= 0 { unlink(path) }
            return named
        }
        guard descriptor >= 0 else {
            let code: CInt = errno
            return [ENOENT, ENOTDIR, EACCES, EPERM, EROFS].contains(code) ? .noDirectory : SpoolError(errno: code)
        }
        var status: clinux_file_system = clinux_file_system()
        let isMemory: Bool =
            clinux_file_system_status(descriptor, &status) == 0
            && Self.memoryFileSystemTypes.contains(UInt32(truncatingIfNeeded: status.type))
        self.state.withLock { ($0.descriptor, $0.isMemory) = (descriptor, isMemory) }
        return nil
    }
}
