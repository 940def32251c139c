import ApusConfiguration
import Base

extension ConfigurationValue {
    /// Reads an address; with a `defaultHost`, it may have the form `:PORT`.
    func endpoint(for purpose: Endpoint.Purpose, defaultHost: String = "") -> Endpoint? {
        guard var text = text(expecting: purpose.expectedFormat) else { return nil }
        if text.hasPrefix(":"), !text.dropFirst().contains(":") { text = defaultHost + text }
        do throws(AddressParseError) {
            let endpoint = try Endpoint(text, for: purpose)
            if case .unix = endpoint { rejectIfFromDynamicSource() }
            if case .unix(let path) = endpoint, let rolloutFiles {
                return resolveRolloutPath(path, in: rolloutFiles).map(Endpoint.unix)
            }
            return endpoint
        } catch {
            reportExpected(purpose.expectedFormat, remedy: error.remedy)
            return nil
        }
    }
}
