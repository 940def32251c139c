import ApusConfiguration
import Base

/// A parsed http or https URL.
struct ParsedHTTPURL {
    /// The URL as written.
    var text: String
    var isHTTPS: Bool
    /// The URL's scheme, host and explicit port, if any.
    var origin: String
    /// The explicit port, or the scheme's default.
    var port: Int
    var address: Endpoint
    /// The URL's path and query.
    var pathAndQuery: Substring
}

extension ConfigurationValue {
    /// Parses an http or https URL without a fragment or credentials.
    ///
    /// Errors omit the credentials and query, which may be secret.
    func parseHTTPURL(expecting expected: String) -> ParsedHTTPURL? {
        guard let text = text(expecting: expected) else { return nil }
        let shown: ConfigurationValue = replacing(value: text.firstIndex(of: "?").map { .quoted("\(text[...$0])...") })
        func fail(_ remedy: String?) -> ParsedHTTPURL? {
            shown.reportExpected(expected, remedy: remedy)
            return nil
        }
        let scheme = ["http://", "https://"].first { text.lowercased().hasPrefix($0) }
        let rest = text.dropFirst(scheme?.count ?? 0)
        let authority = rest.prefix { $0 != "/" && $0 != "?" }
        guard !authority.unicodeScalars.contains("@") else {
            self.reportError("must be \(expected); put credentials in an 'authorization' entry of 'headers'")
            return nil
        }
        guard let scheme else {
            return fail((try? Endpoint(text, for: .connecting)).map { _ in "write http://\(text)" })
        }
        guard NameSyntax.isVisibleASCII(text), !text.contains("#") else {
            return fail("percent-encode spaces, # and non-ASCII characters")
        }
        let hasPort = authority.last != "]" && authority.contains(":")
        let standard = scheme == "http://" ? 80 : 443
        do throws(AddressParseError) {
            let address = try Endpoint(hasPort ? String(authority) : "\(authority):\(standard)", for: .connecting)
            switch address {
            case .ip(_, let port), .host(_, let port):
                let origin = "\(scheme)\(authority)"
                let target = rest.dropFirst(authority.count)
                return ParsedHTTPURL(
                    text: text,
                    isHTTPS: standard == 443,
                    origin: origin,
                    port: port,
                    address: address,
                    pathAndQuery: target
                )
            case .unix: return fail(nil)
            }
        } catch {
            return fail(error.remedy)
        }
    }
}
