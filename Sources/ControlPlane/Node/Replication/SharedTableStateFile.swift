import Base
import Glibc
import SharedTables

/// A shared table's file in the state directory.
struct SharedTableStateFile: SharedTableFile {
    let path: String
    private var file: StateFile { StateFile(path: self.path, maxSize: 512 << 20, ifUnreadable: .moveAside) }

    func read() throws(SharedTableFileError) -> [UInt8]? {
        // The table decides about a damaged file, whose intact entries it keeps.
        switch self.file.load(isReadOnly: true, { $0 }) {
        case .loaded(let bytes): return bytes
        case .missing, .invalid: return nil
        case .unreadable(let reason): throw SharedTableFileError("cannot be read: \(reason)")
        }
    }

    func replace(with bytes: [UInt8]) throws(SharedTableFileError) {
        if let message = self.file.replace(with: bytes) { throw SharedTableFileError(message) }
    }

    func append(_ bytes: [UInt8], expectedSize: Int) throws(SharedTableFileError) {
        let descriptor = open(self.path, O_WRONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { throw SharedTableFileError("\(self.path): cannot be opened") }
        defer { close(descriptor) }
        var status: stat = stat()
        guard fstat(descriptor, &status) == 0, status.st_nlink == 1 else {
            throw SharedTableFileError("\(self.path): the state file is shared with another node name")
        }
        guard lseek(descriptor, 0, SEEK_END) == expectedSize else {
            throw SharedTableFileError("\(self.path): the state file has an unexpected size")
        }
        guard write(descriptor, bytes, bytes.count) == bytes.count, fdatasync(descriptor) == 0 else {
            // Undo the partial append, or the file would be reported as corrupt at the next startup.
            _ = ftruncate(descriptor, expectedSize)
            throw SharedTableFileError("\(self.path): cannot append to the state file")
        }
    }

    func quarantineCorruptFile(keepingOriginal: Bool) {
        guard keepingOriginal else { return self.file.moveAside() }
        unlink(self.file.damagedPath)
        _ = link(self.path, self.file.damagedPath)
    }
}
