package import ApusConfiguration
import Auth
import Base
import TLS

/// Validates and parses password files (`basic_auth`) and key files (`jwt`).
package enum CredentialFileValidator {
    /// Validates a file, or a password hash given inline in the configuration.
    ///
    /// - Parameter file: The file and its purpose.
    /// - Returns: Each problem with its remedy; empty if the file is valid.
    package static func diagnostics(for file: ReferencedFile) -> [ReferencedFileDiagnostic] {
        do {
            switch file {
            case .users(let path):
                let bytes = try TLSFileContents(path: path).bytes
                let users = try self.parsePasswordFile(bytes, path)
                let text = try self.decode(bytes, path)
                if let warning = text.encodingWarning(path: path) {
                    return [ReferencedFileDiagnostic(warning, isWarning: true)]
                }
                if let line = self.firstIndentedUserLine(in: text) {
                    return [
                        ReferencedFileDiagnostic(
                            "\(path):\(line): the indentation is part of the user name; remove it",
                            isWarning: true
                        )
                    ]
                }
                guard users.userCount > 0 else {
                    return [
                        ReferencedFileDiagnostic("\(path): has no users, so all requests are rejected", isWarning: true)
                    ]
                }
                return FileChangeStamp(path: path)?.isWorldReadable == true
                    ? [
                        ReferencedFileDiagnostic(
                            "\(path): password file is world-readable; run chmod o-r",
                            isWarning: true
                        )
                    ] : []
            case .jwks(let path): _ = try self.parseJWKSFile(try TLSFileContents(path: path).bytes, path)
            case .passwordHash(let text):
                guard PasswordHash(text) == nil else { break }
                return [
                    ReferencedFileDiagnostic("must be a password hash; generate one with apus passwd or htpasswd -nB")
                ]
            default: break
            }
        } catch {
            return [ReferencedFileDiagnostic("\(error)")]
        }
        return []
    }

    private static func firstIndentedUserLine(in file: TextFile) -> Int? {
        Array(file.lines).firstIndex { line in
            let text = line.drop { $0 <= UInt8(ascii: " ") }
            return text.count < line.count && text.first != UInt8(ascii: "#")
        }.map { $0 + 1 }
    }

    private static func decode(_ bytes: [UInt8], _ path: String) throws -> TextFile {
        guard let file = TextFile(bytes) else { throw TLSFileError(path, TextFile.encodingError) }
        return file
    }

    static func parsePasswordFile(_ bytes: [UInt8], _ path: String) throws -> PasswordTable {
        let file = try self.decode(bytes, path)
        do throws(PasswordTable.ParseError) {
            return try PasswordTable(file: file)
        } catch {
            throw TLSFileError(path, "line \(error.line): \(error.message)")
        }
    }

    static func parseJWKSFile(_ bytes: [UInt8], _ path: String) throws -> JWKSet {
        do throws(JWKSet.ParseError) {
            return try JWKSet(document: bytes)
        } catch {
            throw TLSFileError(path, error.message)
        }
    }
}
