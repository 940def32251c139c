import ApusConfiguration
import Glibc

/// The only addresses, files and programs that random configurations may refer to.
package struct FuzzEnvironment: Sendable {
    /// Names of listeners.
    package var listeners = ["web", "side"]
    /// The listener addresses, with ephemeral ports.
    package var listenAddresses = ["127.0.0.1:0"]
    /// The addresses of the test's backends.
    package var backends: [String]
    /// The URLs that the test serves.
    package var urls: [String] = []
    /// The key paths to omit, including everything below them.
    package var excludedKeys: Set<String> = []
    /// The durations to choose from.
    ///
    /// A key that accepts none of them gets its minimum.
    ///
    /// Nil allows any duration and needs a virtual clock; on a real one a node could stall or run checks in a tight
    /// loop.
    package var durations: [String]?
    /// A directory owned by the test.
    package let directory: String

    /// Creates the environment and writes its files to the directory.
    package init(backends: [String], directory: String) throws {
        self.backends = backends
        self.directory = directory
        for (name, text) in Self.files { try self.write(text, to: name) }
        try self.write("[\(backends.map { "\"\($0)\"" }.joined(separator: ", "))]\n", to: "backends")
    }

    /// The passwords in the `users` file, by user name.
    package static let passwords = ["u": "p", "v": "q"]

    private static let files = [
        "users": FuzzEnvironment.passwords.sorted { $0.key < $1.key }.map { "\($0.key):{PLAIN}\($0.value)\n" }.joined(),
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
        guard let file = fopen("\(self.directory)/\(name)", "w") else {
            throw ConfigurationGeneratorError(text: "\(name): errno \(errno)")
        }
        defer { fclose(file) }
        guard fputs(text, file) >= 0 else { throw ConfigurationGeneratorError(text: "\(name): errno \(errno)") }
    }

    /// Validates a referenced file.
    ///
    /// The error names the right file if there is one.
    func problems(of file: ReferencedFile) -> [ReferencedFileDiagnostic] {
        if case .passwordHash(let hash) = file {
            return hash == "{PLAIN}p" ? [] : [ReferencedFileDiagnostic("must be {PLAIN}p")]
        }
        let (path, wanted): (String, String?) =
            switch file {
            case .users(let path): (path, "users")
            case .backends(let path): (path, "backends")
            case .map(let path, let kind, _): (path, kind.rawValue)
            case .errorPage(let path):
                (path, ["html", "json", "txt"].first(where: path.hasSuffix).map { "page.\($0)" })
            default: ("", nil)
            }
        guard let wanted else { return [ReferencedFileDiagnostic("there is no such file here")] }
        return path == "\(self.directory)/\(wanted)"
            ? [] : [ReferencedFileDiagnostic("must be \(self.directory)/\(wanted)")]
    }
}

/// The reason no configuration could be generated.
package struct ConfigurationGeneratorError: Error, CustomStringConvertible {
    let text: String
    package var description: String { self.text }
}
