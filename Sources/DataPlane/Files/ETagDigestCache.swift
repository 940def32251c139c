import Base
import Cryptography
import Glibc
import Synchronization

/// Computes and caches the hashes that serve as ETags for files without a meaningful modification time.
enum ETagDigestCache {
    private static let maxCachedDigests = 65_536
    private static let readChunkBytes = 262_144
    /// The maximum number of bytes hashed at each end of a file, so that a large file's first response does not wait
    /// long for its ETag.
    private static let maxBytesHashedAtEachEndOfFile = 64 << 20
    private static let digestsByFileStamp = Mutex<[FileChangeStamp: String]>([:])

    /// Returns a file's hash in hexadecimal.
    static func digest(of file: OpenFile, mayBlock: Bool) throws(StaticFileError) -> String {
        let stamp = FileChangeStamp(file.fileStatus)
        if let known = self.digestsByFileStamp.withLock({ $0[stamp] }) { return known }
        guard mayBlock else { throw .wouldBlock }
        // Do not cache the digest of a just-modified file: a second write within the same timestamp tick would go
        // unnoticed.
        let isCacheable = abs(time(nil) - file.fileStatus.st_ctim.tv_sec) > 1
        var hash = SHA256.hash([])
        for start in stride(from: 0, to: file.size, by: self.readChunkBytes)
        where start < self.maxBytesHashedAtEachEndOfFile
            || start + self.readChunkBytes > file.size - self.maxBytesHashedAtEachEndOfFile
        {
            hash = SHA256.hash(
                try hash + file.readBytes(in: start..<min(file.size, start + self.readChunkBytes), mayBlock: true)
            )
        }
        let digest = String(hash.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }, radix: 16)
        guard isCacheable else { return digest }
        self.digestsByFileStamp.withLock { digestsByFileStamp in
            if digestsByFileStamp.count >= self.maxCachedDigests { digestsByFileStamp.removeAll() }
            digestsByFileStamp[stamp] = digest
        }
        return digest
    }
}
