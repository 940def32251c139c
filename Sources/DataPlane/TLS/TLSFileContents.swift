import Base

/// The contents of a certificate, key or CRL file.
package struct TLSFileContents: Sendable {
    /// The default size limit in bytes, about four times a bundle of all public CAs.
    static let maxSize = 1 << 20

    package let bytes: [UInt8]
    let stamp: FileChangeStamp

    /// Reads a file; blocks, so never on an event loop.
    ///
    /// - Throws: ``TLSFileError`` when it cannot be read or is too large.
    package init(path: String, maxSize: Int = Self.maxSize) throws(TLSFileError) {
        do throws(FileReadError) {
            // Require a regular file, since a pipe or device could not be read again on reload.
            let file = try FileContents(path: path, maxSize: maxSize, requiresRegularFile: true)
            self.bytes = file.bytes
            self.stamp = FileChangeStamp(file.fileStatus)
        } catch {
            guard case .system(let code) = error else {
                throw TLSFileError(path, "is not a regular file; check the path")
            }
            throw .unreadable(path, errno: code)
        }
        guard self.bytes.count <= maxSize else {
            throw TLSFileError(path, "is larger than \(maxSize >> 20) MiB; use a smaller file")
        }
    }
}
