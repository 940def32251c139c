import Glibc

/// A temporary directory that only this user can access, removed on deinit.
package struct PrivateTemporaryDirectory: ~Copyable {
    package let path: String

    /// Creates the directory; nil with `errno` set on failure.
    package init?() {
        let base = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
        // A Unix socket path is limited to 107 bytes, so leave room for the socket's file name.
        var template = Array(
            ((base.hasPrefix("/") && base.utf8.count <= 70 ? base : "/tmp") + "/apus-XXXXXX").utf8CString
        )
        guard mkdtemp(&template) != nil else { return nil }
        path = String(nulTerminated: template)
    }

    deinit {
        _ = Self.remove(path)
    }

    /// Removes a directory and its files; returns false if the directory still exists.
    package static func remove(_ path: String) -> Bool {
        if let directory = opendir(path) {
            var names: [String] = []
            while let entry = readdir(directory) {
                names.append(
                    withUnsafePointer(to: &entry.pointee.d_name) { pointer in
                        pointer.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
                    }
                )
            }
            closedir(directory)
            for name in names where name != "." && name != ".." {
                unlink("\(path)/\(name)")
            }
        }
        return rmdir(path) == 0 || errno == ENOENT
    }
}
