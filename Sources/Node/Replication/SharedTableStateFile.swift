import Base
import Glibc
import SharedTables

/// A shared table's file in the state directory.
struct SharedTableStateFile: SharedTableFile {
    private static let maxFileSize = 512 << 20

    let path: String

    func read() throws(SharedTableFileError) -> [UInt8]? {
        do throws(FileReadError) {
            return try FileContents(path: self.path, maxSize: Self.maxFileSize, requiresRegularFile: true).bytes
        } catch {
            if error.isMissing || error == .system(ENOTDIR) { return nil }
            throw SharedTableFileError("cannot be read: \(error.reason)")
        }
    }

    func replace(with bytes: [UInt8]) throws(SharedTableFileError) {
        do throws(FileOperations.Failure) {
            try FileOperations.replaceAtomically(self.path, with: bytes, isPrivate: true)
        } catch {
            throw SharedTableFileError("\(self.path): \(error.message)")
        }
    }

    func append(_ bytes: [UInt8], expectedSize: Int) throws(SharedTableFileError) {
        let descriptor = open(self.path, O_WRONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { throw SharedTableFileError("\(self.path): cannot be opened") }
        defer { close(descriptor) }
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
        let destination = self.path + ".damaged"
        guard keepingOriginal else { return FileOperations.move(self.path, to: destination) }
        unlink(destination)
        _ = link(self.path, destination)
    }
}
