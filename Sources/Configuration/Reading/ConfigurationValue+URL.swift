/// A parsed http or https URL.
struct WebURL {
    /// The URL as written.
    var text: String
    var isHTTPS: Bool
    /// Scheme, host and, where one is written, port.
    var origin: String
    /// The explicit port, or the scheme's default.
    var port: Int
    var address: Endpoint
    /// Path and query.
    var target: Substring
}

extension ConfigurationValue {
    /// Parses an http or https URL without a fragment or credentials.
    ///
    /// Errors omit the credentials and query, which may be secret.
    func webURL(expecting expected: String) -> WebURL? {
        guard let text = text(expecting: expected) else { return nil }
        var shown = self
        if let query = text.firstIndex(of: "?") { shown.value = .quoted("\(text[...query])...") }
        func fail(_ remedy: String?) -> WebURL? {
            shown.failExpecting(expected, remedy: remedy)
            return nil
        }
        let scheme = ["http://", "https://"].first { text.lowercased().hasPrefix($0) }
        let rest = text.dropFirst(scheme?.count ?? 0)
        let authority = rest.prefix { $0 != "/" && $0 != "?" }
        guard !authority.unicodeScalars.contains("@") else {
            self.fail("must be \(expected); put credentials in an 'authorization' entry of 'headers'")
            return nil
        }
        guard let scheme else {
            return fail((try? Endpoint(text, for: .connecting)).map { _ in "write http://\(text)" })
        }
        guard NameSyntax.isVisibleASCII(text), !text.contains("#") else {
            return fail("percent-encode other characters")
        }
        let hasPort = authority.last != "]" && authority.contains(":")
        let standard = scheme == "http://" ? 80 : 443
        do throws(AddressParseError) {
            let address = try Endpoint(hasPort ? String(authority) : "\(authority):\(standard)", for: .connecting)
            switch address {
            case .ip(_, let port), .host(_, let port):
                let origin = "\(scheme)\(authority)"
                let target = rest.dropFirst(authority.count)
                return WebURL(
                    text: text,
                    isHTTPS: standard == 443,
                    origin: origin,
                    port: port,
                    address: address,
                    target: target
                )
            case .unix: return fail(nil)
            }
        } catch {
            return fail(error.remedy)
        }
    }
}
