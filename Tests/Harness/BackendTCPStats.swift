import ApusConfiguration

extension Backend {
    /// A TCP backend that greets with its name and echoes each line prefixed with that name.
    static func lineEcho(_ name: String) throws -> Backend {
        try Backend { connection in
            try connection.send("\(name)\r\n")
            while let line = try connection.stream.readLine() { try connection.send("\(name): \(line)\r\n") }
        }
    }
}

extension Client {
    /// Reads the next line; nil at EOF.
    func line() throws -> String? { try stream.readLine() }

    /// Sends a line and reads the response.
    func exchangeLine(_ line: String) throws -> String? {
        try send("\(line)\r\n")
        return try self.line()
    }

    /// Whether the peer resets the connection instead of closing it.
    func isReset() throws -> Bool {
        do {
            _ = try stream.readToEnd()
            return false
        } catch WireError.reset {
            return true
        }
    }
}

/// The YAML for a TCP listener `web` whose pool `main` has these backends.
func streamYAML(_ backends: [String], listener: String = "", pool: String = "") -> String {
    """
    listeners:
      web: {address: "127.0.0.1:0", protocol: tcp, pool: main\(listener.isEmpty ? "" : ", \(listener)")}
    admin: {address: "127.0.0.1:0"}
    pools:
      main: {backends: [\(backends.joined(separator: ", "))]\(pool.isEmpty ? "" : ", \(pool)")}
    """
}
