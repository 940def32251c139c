import ApusConfiguration
import ConfigurationReader

extension DiscoveryResult<BackendListEntry> {
    /// Parses a backend list, reporting the first error.
    ///
    /// - Parameters:
    ///   - bytes: The content.
    ///   - name: The name to use in errors.
    ///   - maxSize: The maximum size in bytes.
    ///   - lifetime: How long the result is valid.
    init(list bytes: [UInt8], named name: String, maxSize: Int = Configuration.maxBackendListBytes, lifetime: Duration)
    {
        do throws(ConfigurationErrors) {
            let list = try BackendListEntry.parseList(bytes: bytes, file: name, maxSize: maxSize)
            self =
                list.isEmpty
                ? .none(reason: "the list is empty", lifetime: lifetime) : .found(list, lifetime: lifetime)
        } catch {
            let more = error.errors.count > 1 ? ", and \(error.errors.count - 1) more errors" : ""
            self = .failed(reason: "\(error.errors.first?.description ?? "")\(more)")
        }
    }
}
