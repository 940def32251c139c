import Base
package import NIOSSL

/// The text of a PEM file (RFC 7468).
struct PEMText {
    private let file: String
    /// The lines that are not empty, without the whitespace around them.
    let bytes: [UInt8]

    /// Decodes a file, whose name is used in the error.
    init(_ contents: [UInt8], file: String) throws(TLSFileError) {
        // An ASCII block that was appended to a UTF-16 file would decode as other characters, and be lost.
        guard let text = TextFile(contents), !contents.contains(0) || !contents.contains("-----".utf8) else {
            throw TLSFileError(file, "is binary or mixes encodings; save it as UTF-8 text in PEM format")
        }
        self.file = file
        self.bytes = text.lines.flatMap(Self.parts).filter { !$0.isEmpty }.flatMap { $0 + [0x0A] }
    }

    /// Splits a line after an `END` marker, where `cat` continues if a file has no final newline.
    private static func parts(of indented: ArraySlice<UInt8>) -> [ArraySlice<UInt8>] {
        let line: ArraySlice<UInt8> = indented.drop { $0 <= 0x20 }
        guard line.starts(with: "-----END ".utf8), let end = line.dropFirst(5).firstRange(of: "-----".utf8)?.upperBound
        else { return [line] }
        return [line[..<end], line[end...].drop { $0 <= 0x20 || $0 >= 0x80 }]
    }

    /// Parses the certificates, and throws unless all are valid and there is at least one.
    func certificates() throws(TLSFileError) -> [NIOSSLCertificate] {
        let certificates: [NIOSSLCertificate] = (try? NIOSSLCertificate.fromPEMBytes(self.bytes)) ?? []
        // BoringSSL silently skips a block whose first line is malformed.
        let blockCount: Int = self.bytes.split(separator: 0x0A).filter { $0.contains(0x20) }.reduce(0) { count, line in
            let text = String(decoding: line.prefix { $0 != UInt8(ascii: "#") }, as: UTF8.self)
            return count + text.ranges(of: #/BEGIN\s+(\w+\s+)?CERTIFICATE(?!\s+REQUEST)/#).count
        }
        guard certificates.count >= blockCount || certificates.isEmpty && blockCount == 1 else {
            let remedy: String = "put each -----BEGIN CERTIFICATE----- and -----END CERTIFICATE----- on its own line"
            throw TLSFileError(
                self.file,
                "contains a malformed PEM certificate; \(remedy), with only base64 between them"
            )
        }
        guard !certificates.isEmpty else { throw .noCertificate(self.file) }
        return certificates
    }

    func privateKey() throws(TLSFileError) -> NIOSSLPrivateKey {
        guard let key = try? NIOSSLPrivateKey(bytes: self.bytes, format: .pem) else {
            throw TLSFileError(self.file, "contains no readable PEM private key; use one without a passphrase")
        }
        return key
    }
}

extension NIOSSLCertificate {
    /// Parses the certificates of PEM text, and throws unless all are valid and there is at least one.
    package static func all(inPEM bytes: [UInt8], file: String = "PEM text") throws(TLSFileError) -> [NIOSSLCertificate]
    {
        try PEMText(bytes, file: file).certificates()
    }
}
