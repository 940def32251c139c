import Glibc

extension SymbolicLinks {
    /// `O_PATH`, which Glibc defines only with `_GNU_SOURCE`.
    private static let pathOnly: CInt = 0o10_000_000

    /// Opens a file, and follows only the links that belong to one of `owners` or to the owner of their target.
    ///
    /// Each name is opened below the descriptor of its directory, so replacing it meanwhile bypasses no check.
    static func open(_ path: String, flags: CInt, trusting owners: [uid_t]) throws(FileReadError) -> CInt {
        var walk: Walk = Walk(trustedOwners: owners)
        return try walk.open(path: path.utf8.map { CChar(bitPattern: $0) }, below: AT_FDCWD, flags: flags)
    }

    private struct Walk {
        private static let slash: CChar = CChar(UInt8(ascii: "/"))

        let trustedOwners: [uid_t]
        var linkCount: Int = 0

        mutating func open(path: [CChar], below start: CInt, flags: CInt) throws(FileReadError) -> CInt {
            let root: [[CChar]] = path.first == Self.slash ? [[Self.slash]] : []
            let names: [[CChar]] = root + path.split(separator: Self.slash).map(Array.init)
            guard !names.isEmpty else { throw .system(ENOENT) }
            var current: CInt = start
            for (index, name) in names.enumerated() {
                let parent: CInt = current
                defer { if index > 0 { close(parent) } }
                let nameFlags: CInt = index == names.count - 1 ? flags : pathOnly | O_DIRECTORY | O_CLOEXEC
                current = try self.open(name: name + [0], in: parent, flags: nameFlags)
            }
            return current
        }

        private mutating func open(name: [CChar], in directory: CInt, flags: CInt) throws(FileReadError) -> CInt {
            let file: CInt = openat(directory, name, flags | O_NOFOLLOW)
            if file >= 0 { return file }
            let failure: FileReadError = .system(errno)
            let link: CInt = openat(directory, name, pathOnly | O_NOFOLLOW | O_CLOEXEC)
            guard link >= 0 else { throw failure }
            defer { close(link) }
            var text: [CChar] = [CChar](repeating: 0, count: Int(PATH_MAX))
            let count: Int = readlinkat(link, "", &text, text.count)
            guard count > 0, let owner = Self.owner(of: link) else { throw failure }
            self.linkCount += 1
            guard self.linkCount <= maxLinks else { throw .system(ELOOP) }
            let target: CInt = try self.open(path: Array(text[..<count]), below: directory, flags: flags)
            if self.trustedOwners.contains(owner) || owner == Self.owner(of: target) { return target }
            close(target)
            throw .untrustedLink
        }

        private static func owner(of descriptor: CInt) -> uid_t? {
            var status: stat = stat()
            return fstat(descriptor, &status) == 0 ? status.st_uid : nil
        }
    }
}
