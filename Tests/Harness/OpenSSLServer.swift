/// An `openssl s_server` backend, for TLS features that nginx lacks.
struct OpenSSLServer {
    let address: String
    private let peer: ExternalProgram

    /// Starts the server in a directory.
    ///
    /// `more` adds command-line arguments.
    init(_ issued: OpenSSLTestCA.Issued, in directory: PrivateDirectory, _ more: String) throws {
        peer = try ExternalProgram(
            "sh",
            "-c",
            "cd \(directory.path) && exec openssl s_server -accept 127.0.0.1:0 "
                + "-cert \(issued.certificate) -key \(issued.key) \(more)"
        )
        var line = ""
        while !line.hasPrefix("ACCEPT ") {
            guard let next = try peer.stream.readLineFeed() else { throw WireError.malformed(line) }
            line = next
        }
        address = String(line.dropFirst("ACCEPT ".count))
    }

    func stop() { peer.stop() }
}

extension ByteStream {
    /// A line that ends in a line feed alone.
    fileprivate func readLineFeed() throws -> String? {
        var line: [UInt8] = []
        while let byte = try? read(1).first {
            if byte == UInt8(ascii: "\n") { return String(decoding: line, as: UTF8.self) }
            line.append(byte)
        }
        return nil
    }
}
