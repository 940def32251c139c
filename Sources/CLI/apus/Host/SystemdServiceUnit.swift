import Base
import Glibc

/// The settings of one instance of `apus@.service`, with its drop-ins applied.
struct SystemdServiceUnit: Sendable {
    /// The directories that systemd creates for the service, by the setting that names them.
    private static let managedRoots: [String: String] = [
        "CacheDirectory": "/var/cache", "LogsDirectory": "/var/log", "RuntimeDirectory": "/run",
        "StateDirectory": "/var/lib",
    ]
    private static let homeDirectories: [String] = ["/home", "/root", "/run/user"]
    private static let temporaryDirectories: [String] = ["/tmp", "/var/tmp"]

    /// The assignments of each setting since its last empty one, which resets it.
    private var assignments: [String: [String]] = [:]

    /// Reads the unit from directories in increasing order of precedence.
    init(instance: Int = 1, in directories: [String] = SystemdSocketUnits.standardDirectories) {
        let host: HostConfigurationEnvironment = HostConfigurationEnvironment()
        let unit: String? = directories.map { "\($0)/apus@.service" }.last { access($0, R_OK) == 0 }
        // Drop-ins apply in the order of their names, and replace those of the same name with lower precedence.
        var dropIns: [Substring: String] = [:]
        for directory in directories {
            for name in ["apus@", "apus@\(instance)"] {
                for path in host.paths(matching: "\(directory)/\(name).service.d/*.conf") {
                    dropIns[path.split(separator: "/").last ?? ""] = path
                }
            }
        }
        let paths: [String] = [unit].compactMap { $0 } + dropIns.sorted { $0.key < $1.key }.map(\.value)
        for path in paths {
            let text: String = String(decoding: (try? host.readFile(at: path)) ?? [], as: UTF8.self)
            for line in text.replacing("\\\n", with: " ").split(whereSeparator: \.isNewline) {
                guard let equals = line.firstIndex(of: "=") else { continue }
                let key: String = String(line[..<equals].filter { !$0.isWhitespace })
                let words: [String] = Self.words(of: line[equals...].dropFirst())
                self.assignments[key] = words.isEmpty ? nil : self.assignments[key, default: []] + words
            }
        }
    }

    /// Splits a value at white space outside quotes.
    private static func words(of value: Substring) -> [String] {
        var words: [String] = [""]
        var quote: Character?
        for character in value {
            if character == quote {
                quote = nil
            } else if quote == nil, character == "\"" || character == "'" {
                quote = character
            } else if quote == nil, character.isWhitespace {
                words.append("")
            } else {
                words[words.count - 1].append(character)
            }
        }
        return words.filter { !$0.isEmpty }
    }

    private func value(_ key: String) -> String { self.assignments[key]?.last ?? "" }

    private func isOn(_ key: String) -> Bool { ["yes", "true", "on", "1", "tmpfs"].contains(self.value(key)) }

    var userName: String { self.value("User") }

    /// The directories that the sandbox hides from the service.
    var hiddenDirectories: [String] {
        (self.isOn("ProtectHome") ? Self.homeDirectories : [])
            + (self.isOn("PrivateTmp") ? Self.temporaryDirectories : [])
    }

    /// The directories that systemd creates and gives to the service's user before each start.
    var managedDirectories: [String] {
        Self.managedRoots.flatMap { key, root in
            self.assignments[key, default: []].map { "\(root)/\($0.prefix { $0 != ":" })" }
        }
    }

    private var readOnlyDirectories: [String] {
        switch self.value("ProtectSystem") {
        case "strict": ["/"]
        case "full": ["/usr", "/boot", "/efi", "/etc"]
        default: self.isOn("ProtectSystem") ? ["/usr", "/boot", "/efi"] : []
        }
    }

    /// Returns why the sandbox keeps the service from writing a file, or nil if it does not.
    func sandboxError(writing path: String) -> String? {
        // The service has its own /dev, in which /dev/stdout leads to another file.
        if path.hasPrefix("/dev/") { return nil }
        let file: String = SymbolicLinks.resolve(path)
        func isInside(_ directories: [String]) -> Bool {
            directories.contains {
                file.split(separator: "/").starts(with: SymbolicLinks.resolve($0).split(separator: "/"))
            }
        }
        // An entry of BindPaths= is SOURCE[:DESTINATION[:OPTIONS]].
        let bound: [String] = self.assignments["BindPaths", default: []].map {
            String($0.split(separator: ":").prefix(2).last ?? "")
        }
        let listed: [String] = (self.assignments["ReadWritePaths", default: []] + bound).map {
            String($0.drop { $0 == "-" || $0 == "+" })
        }
        let isHome: Bool = isInside(Self.homeDirectories)
        if isHome, self.isOn("ProtectHome"), !isInside(bound) { return "the service's sandbox hides home directories" }
        let isReadOnly: Bool = isHome ? self.value("ProtectHome") == "read-only" : isInside(self.readOnlyDirectories)
        let exempt: [String] = ["/dev", "/proc"] + (self.isOn("PrivateTmp") ? Self.temporaryDirectories : [])
        guard isReadOnly, !isInside(listed + self.managedDirectories + exempt) else { return nil }
        let directory: Substring = file[..<(file.lastIndex(of: "/") ?? file.endIndex)]
        return "it is read-only in the service's sandbox without ReadWritePaths=\(directory) "
            + "(systemctl edit apus@.service)"
    }
}
