import Base
import CLinux
import Glibc

/// The reason a static file cannot be served.
package enum StaticFileError: Error, Equatable {
    /// No servable file exists at this path.
    case missing
    /// The served directory itself does not exist.
    case directoryMissing
    /// The path contains a symbolic link that is absolute, leaves the directory or forms a loop.
    case linkNotFollowed
    /// The name is that of a script's source, whether or not the file exists.
    case scriptSource
    /// The operation needs disk I/O and the caller must not block.
    case wouldBlock
    /// Permission denied.
    case forbidden
    /// The limit on open files or queued lookups has been reached.
    case tooManyOpen
    /// Another system error, with its errno.
    case failed(CInt)
}

/// An open document root, which file lookups cannot escape.
struct DirectoryHandle: ~Copyable {
    let descriptor: CInt

    /// Opens the directory.
    ///
    /// This is done per request, because many sites deploy by switching a symlink.
    init(_ path: String, mayBlock: Bool) throws(StaticFileError) {
        self.descriptor = try Self.open(
            Array(path.utf8),
            in: AT_FDCWD,
            CLINUX_PLACE | O_DIRECTORY | O_CLOEXEC,
            resolveFlags: 0,
            mayBlock: mayBlock
        )
    }

    deinit { close(self.descriptor) }

    /// Opens a path beneath the directory.
    func open(_ path: [UInt8], _ flags: CInt, mayBlock: Bool) throws(StaticFileError) -> CInt {
        try Self.open(path, in: self.descriptor, flags, resolveFlags: CLINUX_BENEATH, mayBlock: mayBlock)
    }

    /// Opens a path beneath the directory without entering another mount, whose disk might hang; blocks.
    func openOnSameMount(_ path: String, _ flags: CInt) throws(StaticFileError) -> CInt {
        try Self.open(
            Array(path.utf8),
            in: self.descriptor,
            flags,
            resolveFlags: CLINUX_BENEATH | CLINUX_SAME_MOUNT,
            mayBlock: true
        )
    }

    private static func open(
        _ path: [UInt8],
        in directory: CInt,
        _ flags: CInt,
        resolveFlags: CInt,
        mayBlock: Bool
    ) throws(StaticFileError) -> CInt {
        var opening = clinux_opening(
            flags: UInt64(flags),
            mode: 0,
            resolve: UInt64(mayBlock ? resolveFlags : resolveFlags | CLINUX_CACHED)
        )
        while true {
            let descriptor = (path + [0]).withUnsafeBufferPointer { text in
                text.withMemoryRebound(to: CChar.self) {
                    clinux_open_file(
                        Int(CLINUX_OPEN_FILE),
                        Int(directory),
                        $0.baseAddress,
                        &opening,
                        UInt(MemoryLayout<clinux_opening>.size)
                    )
                }
            }
            guard descriptor < DescriptorBudget.ceiling(for: .traffic) else {
                close(CInt(descriptor))
                throw .tooManyOpen
            }
            guard descriptor < 0 else { return CInt(descriptor) }
            switch errno {
            case EINTR: continue
            // Kernels before 5.12 reject RESOLVE_CACHED with EINVAL.
            case EAGAIN where !mayBlock, EINVAL where !mayBlock: throw .wouldBlock
            // A concurrent rename interrupted the path lookup, so retry.
            case EAGAIN: continue
            case EXDEV, ELOOP: throw .linkNotFollowed
            case ENOENT, ENOTDIR, ENAMETOOLONG, ENXIO, ENODEV, EISDIR: throw .missing
            case EACCES, EPERM: throw .forbidden
            case EMFILE, ENFILE: throw .tooManyOpen
            case let code: throw .failed(code)
            }
        }
    }
}
