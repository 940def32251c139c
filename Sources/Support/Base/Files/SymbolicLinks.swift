import Glibc

/// Resolves the symbolic links in paths.
package enum SymbolicLinks {
    /// The maximum number of links that Linux follows in one path.
    static let maxLinks = 40

    /// Returns the canonical path of a file, which need not exist yet.
    package static func resolve(_ path: String) -> String {
        var (path, missingSuffix, linkCount) = (path, "", 0)
        while path.utf8.count < PATH_MAX {
            if let real = realpath(path, nil) {
                defer { free(real) }
                return String(cString: real) + missingSuffix
            }
            guard let slash = path.utf8.lastIndex(of: UInt8(ascii: "/")) else { break }
            let parent = String(decoding: path.utf8[..<slash], as: UTF8.self)
            if linkCount < maxLinks, let target = target(of: path) {
                linkCount += 1
                path = target.utf8.first == UInt8(ascii: "/") ? target : "\(parent)/\(target)"
            } else {
                missingSuffix = String(decoding: path.utf8[slash...], as: UTF8.self) + missingSuffix
                path = parent
            }
        }
        return path + missingSuffix
    }

    private static func target(of link: String) -> String? {
        var buffer = [UInt8](repeating: 0, count: Int(PATH_MAX))
        let count = readlink(link, &buffer, buffer.count)
        return count > 0 ? String(decoding: buffer.prefix(count), as: UTF8.self) : nil
    }
}
