import Glibc

/// A temporary directory for a test's files.
struct DiscoveryTestDirectory {
    let path: String

    struct Failure: Error {
        var call: String
        var code = errno
    }

    init() throws {
        var template = Array("/tmp/apus-discovery-XXXXXX".utf8CString)
        guard mkdtemp(&template) != nil else { throw Failure(call: "mkdtemp") }
        path = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Writes a file in place, creating its parent directory.
    func write(_ name: String, _ text: String) throws {
        if let slash = name.firstIndex(of: "/") { mkdir("\(path)/\(name[..<slash])", 0o700) }
        let descriptor = open("\(path)/\(name)", O_WRONLY | O_CREAT | O_TRUNC, 0o600)
        guard descriptor >= 0 else { throw Failure(call: "open") }
        defer { close(descriptor) }
        let bytes = Array(text.utf8)
        guard Glibc.write(descriptor, bytes, bytes.count) == bytes.count else { throw Failure(call: "write") }
    }

    /// Renames a file or link, replacing the destination.
    func move(_ name: String, to other: String) throws {
        guard rename("\(path)/\(name)", "\(path)/\(other)") == 0 else { throw Failure(call: "rename") }
    }

    /// Creates a symlink.
    func link(_ name: String, to other: String) throws {
        guard symlink(other, "\(path)/\(name)") == 0 else { throw Failure(call: "symlink") }
    }

    /// Makes a named pipe.
    func makePipe(_ name: String) throws {
        guard mkfifo("\(path)/\(name)", 0o600) == 0 else { throw Failure(call: "mkfifo") }
    }

    /// Removes a file.
    func delete(_ name: String) throws {
        guard unlink("\(path)/\(name)") == 0 else { throw Failure(call: "unlink") }
    }

    /// Removes the directory and its contents, two levels deep.
    func remove() { Self.remove(path, depth: 2) }

    private static func remove(_ path: String, depth: Int) {
        if depth > 0, let directory = opendir(path) {
            while let entry = readdir(directory) {
                let name = withUnsafeBytes(of: entry.pointee.d_name) {
                    String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
                }
                guard name != ".", name != ".." else { continue }
                if unlink("\(path)/\(name)") != 0 { remove("\(path)/\(name)", depth: depth - 1) }
            }
            closedir(directory)
        }
        rmdir(path)
    }
}
