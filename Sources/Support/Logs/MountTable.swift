import Glibc

/// The mounted file systems, which the kernel lists without accessing any of them.
package struct MountTable: Sendable {
    private var typesByMountPoint: [String: String] = [:]

    package init() {
        guard let file = fopen("/proc/self/mounts", "re") else { return }
        defer { fclose(file) }
        var (line, capacity): (UnsafeMutablePointer<CChar>?, Int) = (nil, 0)
        defer { free(line) }
        while getline(&line, &capacity, file) > 0, let line {
            let fields: [Substring] = String(cString: line).split(separator: " ", maxSplits: 3)
            guard fields.count > 2 else { continue }
            self.typesByMountPoint[String(fields[1].replacing("\\040", with: " "))] = String(fields[2])
        }
    }

    /// The type of the file system that holds a path, such as `nfs4`; symbolic links are not followed.
    func type(at path: String) -> String {
        Self.ancestors(of: path).lazy.compactMap { self.typesByMountPoint[$0] }.first ?? ""
    }

    /// An absolute path and its parent directories, innermost first.
    static func ancestors(of path: String) -> [String] {
        [path] + path.indices.dropFirst().reversed().filter { path[$0] == "/" }.map { String(path[..<$0]) } + ["/"]
    }
}
