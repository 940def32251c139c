import ApusConfiguration
import Glibc

/// What random configurations may name of the host that they are made for, and nothing besides: no other address, file or program.
package struct DraftHost: Sendable {
    /// Names of listeners.
    package var listeners = ["web", "side"]
    /// Where listeners are; the kernel chooses their ports.
    package var listening = ["127.0.0.1:0"]
    /// Addresses of backends that the test plays.
    package var backends: [String]
    /// URLs that the test answers.
    package var urls: [String] = []
    /// Paths of keys that stay out, with all below them.
    package var without: Set<String> = []
    /// Durations to choose from, and the shortest that a key takes where it takes none of them.
    ///
    /// Nil for all, for tests whose time does not pass by itself: in others a node may wait that long, or check without a pause.
    package var durations: [String]?
    /// A folder that the test has made and removes.
    package let folder: String

    /// A host with these backends, whose files are in a folder of the test's.
    package init(backends: [String], folder: String) throws {
        self.backends = backends
        self.folder = folder
        for (name, text) in Self.files { try self.write(text, to: name) }
        try self.write("[\(backends.map { "\"\($0)\"" }.joined(separator: ", "))]\n", to: "backends")
    }

    /// The tokens that the host's keys have signed.
    package static let passwords = ["u": "p", "v": "q"]

    private static let files = [
        "users": DraftHost.passwords.sorted { $0.key < $1.key }.map { "\($0.key):{PLAIN}\($0.value)\n" }.joined(),
        "page.html": "<p>${status} ${phrase} ${header:x-a|none} ${path}</p>\n",
        "page.json": #"{"status": ${status}, "why": "${reason}", "user": "${cookie:user}"}"#,
        "page.txt": "${status} ${request_id} ${query:a}\n",
        "exact": "a a\nb ${path}\nyes b\n/a c\na.test b\n",
        "prefix": "/a a\n/ b\n",
        "hosts": "a.test a\n*.test b\n",
        "networks": "192.0.2.0/24 a\n127.0.0.0/8 b\n",
        "regex": "^/(a)?(b)? ${1}${2}\n.* b\n",
    ]

    private func write(_ text: String, to name: String) throws {
        guard let file = fopen("\(self.folder)/\(name)", "w") else {
            throw DraftFailure(text: "\(name): errno \(errno)")
        }
        defer { fclose(file) }
        guard fputs(text, file) >= 0 else { throw DraftFailure(text: "\(name): errno \(errno)") }
    }

    /// What is wrong with a file that a configuration names: another one is meant, or none can be.
    func problems(of file: ConfiguredFile) -> [FileProblem] {
        if case .passwordHash(let hash) = file { return hash == "{PLAIN}p" ? [] : [FileProblem("must be {PLAIN}p")] }
        let (path, wanted): (String, String?) =
            switch file {
            case .users(let path): (path, "users")
            case .backends(let path): (path, "backends")
            case .map(let path, let kind, _): (path, kind.rawValue)
            case .page(let path): (path, ["html", "json", "txt"].first(where: path.hasSuffix).map { "page.\($0)" })
            default: ("", nil)
            }
        guard let wanted else { return [FileProblem("there is no such file here")] }
        return path == "\(self.folder)/\(wanted)" ? [] : [FileProblem("must be \(self.folder)/\(wanted)")]
    }
}

/// Why no configuration could be made.
package struct DraftFailure: Error, CustomStringConvertible {
    let text: String
    /// The reason.
    package var description: String { self.text }
}
