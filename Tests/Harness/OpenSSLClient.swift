import ApusConfiguration

/// A TLS client backed by `openssl s_client`.
struct OpenSSLClient {
    let peer: ExternalProgram

    /// Connects; `more` goes to `openssl s_client`.
    init(_ port: Int, name: String = "a.example", _ more: [String] = []) throws {
        peer = try ExternalProgram(
            command: ["openssl", "s_client", "-quiet", "-connect", "127.0.0.1:\(port)", "-servername", name] + more,
            capturesStderr: false
        )
    }

    func send(_ text: String) throws { try peer.stream.send(text) }

    func response(toHead: Bool = false) throws -> Message { try peer.stream.readResponse(toHead: toHead) }

    /// Sends a raw request and reads its response.
    func exchange(_ request: String) throws -> Message {
        try send(request)
        return try response(toHead: request.hasPrefix("HEAD "))
    }

    func get(_ path: String = "/") throws -> Message { try exchange(Request.get(path)) }

    func stop() { peer.stop() }

    /// The openssl handshake report, with the certificate, version and session.
    static func report(_ port: Int, name: String? = "a.example", _ more: String...) throws -> String {
        let sniArguments = name.map { ["-servername", $0] } ?? ["-noservername"]
        let peer = try ExternalProgram(
            command: ["openssl", "s_client", "-connect", "127.0.0.1:\(port)"] + sniArguments + more
        )
        peer.stream.finish()
        return try peer.waitForExit().text
    }

    /// The common name of the certificate that a client gets for a name.
    static func certificate(_ port: Int, name: String?) throws -> String {
        let report = try report(port, name: name)
        let line = report.split(separator: "\n").first { $0.hasPrefix("subject=") }
        return line?.split(separator: " ").last.map(String.init) ?? report
    }
}

/// Runs curl with `--silent` and a timeout, trusting `ca`.
func curl(_ ca: OpenSSLTestCA, _ words: String...) throws -> (status: CInt, text: String) {
    try ExternalProgram(
        command: ["curl", "--silent", "--show-error", "--max-time", "20", "--cacert", ca.certificate] + words
    ).waitForExit()
}
