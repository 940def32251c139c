import ApusConfiguration
import Discovery

extension Node {
    /// Validates a backend list file.
    ///
    /// No problem prevents startup, since the file may be created or fixed at any time. If `isStrict` is true, an
    /// unparsable list is an error instead of a warning.
    static func validateBackendListFile(at path: String, isStrict: Bool) -> [ReferencedFileDiagnostic] {
        let file = BackendListFile(path: path)
        switch file.result {
        case .found, .foundLocally:
            return []
        case .none(let reason, _):
            return [
                ReferencedFileDiagnostic("\(path): \(reason), so the pool gets no backends from it", isWarning: true)
            ]
        case .failed(let reason) where file.isMissing:
            return [
                ReferencedFileDiagnostic(
                    "\(path): \(reason); the pool gets no backends from it until it exists",
                    isWarning: true
                )
            ]
        case .failed(let reason):
            return [
                ReferencedFileDiagnostic(reason.hasPrefix(path) ? reason : "\(path): \(reason)", isWarning: !isStrict)
            ]
        }
    }
}
