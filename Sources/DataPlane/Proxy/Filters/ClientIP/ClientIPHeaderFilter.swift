import HTTPWire
import Routing

/// Removes a `client_ip_header` that did not supply the client's address, since backends might trust it.
///
/// Other spellings of the name are always removed: a CDN passes them on from the client.
final class ClientIPHeaderFilter: HTTPFilter {
    private let name: [UInt8]
    private let spellings: HeaderNameSet

    init(name: String) { (self.name, self.spellings) = (Array(name.utf8), HeaderNameSet([name])) }

    var phases: FilterPhases { .extractCredentials }

    func extractCredentials(from request: RequestView, _ context: FilterContext) -> RequestHeadEdit? {
        RequestHeadEdit(removingHeadersFrom: request) { name, _ in
            guard self.spellings.contains(name) else { return false }
            return !request.client.isFromClientIPHeader
                || !self.name.withUnsafeBytes { ASCII.equals(name, lowercase: $0) }
        }
    }
}
