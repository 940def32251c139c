import ConfigurationReader

/// A sample fetch with converters, such as `path_beg` or `req.hdr(host),lower`: what an ACL compares.
struct HAProxySampleFetch {
    /// The fetch name without a legacy match suffix such as `_beg`.
    var name: String
    /// The argument of the sample fetch, such as `host` in `req.hdr(host)`.
    var argument: String
    /// The matching method: `str`, `beg`, `reg` and so on; nil for the default.
    var matchMethod: String?
    /// The HAProxy converters, such as `lower`, that transform the fetched value before it is compared.
    var converters: [String]

    private static let matchMethodsBySuffix = [
        "_beg": "beg", "_end": "end", "_reg": "reg", "_sub": "sub", "_dir": "dir", "_dom": "dom",
        "_len": "len",
    ]

    init(_ text: String) {
        let parts = Self.splitAtCommas(text)
        var first = parts[0]
        argument = ""
        if let open = first.firstIndex(of: "("), first.hasSuffix(")") {
            argument = String(first[first.index(after: open)...].dropLast())
            first = String(first[..<open])
        }
        for (ending, method) in Self.matchMethodsBySuffix where first.hasSuffix(ending) && first != "req_len" {
            first.removeLast(ending.count)
            self.matchMethod = method
        }
        name = first
        converters = Array(parts.dropFirst())
    }

    /// Splits a sample fetch expression at the commas that are outside parentheses.
    static func splitAtCommas(_ text: String) -> [String] {
        var parts = [""]
        var depth = 0
        for character in text {
            if character == "(" { depth += 1 }
            if character == ")" { depth -= 1 }
            if character == ",", depth == 0 { parts.append("") } else { parts[parts.count - 1].append(character) }
        }
        return parts
    }

    /// Converters that strip the port from a host.
    static let portStrippingConverters: Set = ["field(1,:)", "host_only"]

    /// The equivalent request attribute in Apus, or nil if there is none.
    var requestAttribute: RequestCondition.Subject? {
        let others = converters.filter { !["lower", "upper"].contains($0) }
        guard
            others.isEmpty
                || requestAttributeBeforeConverters == .host && others.allSatisfy(Self.portStrippingConverters.contains)
        else { return nil }
        return requestAttributeBeforeConverters
    }

    /// The request attribute that the sample fetch reads, before any converter is applied.
    private var requestAttributeBeforeConverters: RequestCondition.Subject? {
        let field = argument.split(separator: ",").first.map(String.init)?.lowercased() ?? ""
        switch name {
        case "hdr", "req.hdr", "req.fhdr", "fhdr", "hdr_ip", "req.hdr_ip":
            return field == "host" ? .host : .header(field)
        case "path", "url", "pathq", "uri", "capture.req.uri": return .path
        case "method", "req.method", "capture.req.method": return .method
        case "src": return .client
        case "cook", "req.cook", "cookie": return .cookie(argument)
        case "urlp", "url_param", "req.urlp": return .query(argument.split(separator: ",").first.map(String.init) ?? "")
        case "req_ssl_sni", "req.ssl_sni", "ssl_fc_sni": return .serverName
        case "ssl_c_used", "ssl_fc_has_crt": return .header("x-forwarded-client-cert")
        default: return nil
        }
    }
}
