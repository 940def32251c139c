import Base
import Glibc
package import Gossip

extension ClusterKeyFile {
    /// Reads and parses a key file, using blocking I/O.
    package static func read(at path: String) throws(KeyFileError) -> KeyRing {
        let bytes: [UInt8]
        do throws(FileReadError) {
            bytes = try FileContents(path: path, maxSize: Self.maxFileBytes).bytes
        } catch {
            throw KeyFileError(file: path, issues: [.init(line: nil, problem: Self.keyFileProblem(for: error))])
        }
        return try self.parse(bytes, fileName: path)
    }

    /// Reads a key file, first creating it with `key`, which is in base64, if it is missing.
    ///
    /// This call blocks. If several processes race, all use the first one's file.
    package static func readOrCreate(at path: String, key: String) throws(KeyFileError) -> KeyRing {
        if access(path, F_OK) != 0, errno == ENOENT {
            do throws(FileOperations.Failure) {
                let text = "# Signs sticky cookies.\n\(key)\n"
                try FileOperations.createIfMissing(path, with: Array(text.utf8))
            } catch {
                throw KeyFileError(file: path, issues: [.init(line: nil, problem: .notCreated(error))])
            }
        }
        return try self.read(at: path)
    }

    private static func keyFileProblem(for failure: FileReadError) -> KeyFileError.Problem {
        if case .system = failure { .unreadable(failure) } else { .notRegularFile(failure.reason) }
    }
}
