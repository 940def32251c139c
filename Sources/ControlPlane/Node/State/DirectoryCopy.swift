import Base
import Glibc

/// Copies directories whose files are only ever replaced, never modified, so that the copies can be hard links.
enum DirectoryCopy {
    private static let chunkSize: Int = 256 << 10

    /// Creates `target` with the regular files of `source`, completely or not at all; blocks.
    ///
    /// If `target` exists, its files are replaced one by one, the `indexes` last.
    ///
    /// - Returns: An error message, or nil on success.
    static func create(_ target: String, from source: String, indexes: [String] = []) -> String? {
        let split: String.Index = target.lastIndex(of: "/").map(target.index(after:)) ?? target.startIndex
        let temporary: String = "\(target[..<split]).\(target[split...]).new"
        _ = PrivateTemporaryDirectory.remove(temporary)
        defer { _ = PrivateTemporaryDirectory.remove(temporary) }
        guard mkdir(temporary, 0o700) == 0 else { return "\(temporary): \(String(cString: strerror(errno)))" }
        for name in FileOperations.entryNames(in: source) where !name.hasSuffix(".new") {
            let (original, copy): (String, String) = ("\(source)/\(name)", "\(temporary)/\(name)")
            guard self.modificationTime(ofFile: original) != nil, link(original, copy) != 0, errno != ENOENT else {
                continue
            }
            if let error = self.copyFile(original, to: copy) { return error }
        }
        guard rename(temporary, target) != 0 else { return nil }
        let names: [String] = FileOperations.entryNames(in: temporary).filter { !$0.hasPrefix(".") }
        for name in names.filter({ !indexes.contains($0) }) + names.filter(indexes.contains)
        where rename("\(temporary)/\(name)", "\(target)/\(name)") != 0 {
            return "\(target): \(String(cString: strerror(errno)))"
        }
        return nil
    }

    /// Copies a file's contents atomically, and returns an error message on failure; blocks.
    static func copyFile(_ source: String, to target: String) -> String? {
        do throws(FileOperations.Failure) {
            try FileOperations.replaceAtomically(target, isPrivate: true) { descriptor throws(FileOperations.Failure) in
                for offset in stride(from: 0, to: Int.max, by: self.chunkSize) {
                    let chunk: [UInt8] = try FileOperations.read(offset..<offset + self.chunkSize, of: source)
                    try FileOperations.write(chunk, to: descriptor)
                    if chunk.count < self.chunkSize { break }
                }
            }
            return nil
        } catch {
            // The source's node may be running, and may have deleted the file.
            return self.modificationTime(ofFile: source) == nil
                ? nil : "\(target): \(error.message) (copying \(source))"
        }
    }

    /// Returns the time since 1970 at which a regular file was last written, or nil if there is no such file.
    static func modificationTime(ofFile path: String) -> Duration? {
        var status: stat = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
        return .seconds(status.st_mtim.tv_sec) + .nanoseconds(status.st_mtim.tv_nsec)
    }
}
