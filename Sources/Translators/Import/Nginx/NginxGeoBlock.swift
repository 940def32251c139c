import Base

/// The effective entries of a `geo` block, in which a later entry replaces or deletes an earlier one.
struct NginxGeoBlock {
    /// Identifies a network, however it is written.
    private enum NetworkKey: Hashable {
        case parsed(IPAddress, prefixLength: Int)
        case invalid(String)

        init(_ text: String) {
            let address: IPAddress? = IPAddress(CIDRNotation.clearingHostBits(text).prefix { $0 != "/" })
            self = address.map { .parsed($0, prefixLength: CIDRNotation.prefixLength(text)) } ?? .invalid(text)
        }
    }

    /// The `default` and network entries, and any unsupported parameters such as `ranges`, in order.
    let entries: [NginxDirective]

    init(_ geo: NginxDirective) {
        let block: [NginxDirective] = geo.block ?? []
        var indexByNetwork: [NetworkKey: Int] = [:]
        for (index, entry) in block.enumerated() {
            switch entry.name {
            case "proxy", "proxy_recursive", "volatile": continue
            case "delete": indexByNetwork[NetworkKey(entry.firstArgument)] = nil
            case "default":
                for network in ["0.0.0.0/0", "::/0"] { indexByNetwork[NetworkKey(network)] = nil }
                fallthrough
            default: indexByNetwork[NetworkKey(entry.name)] = index
            }
        }
        entries = indexByNetwork.values.sorted().map { block[$0] }
    }
}

extension NginxImporter {
    /// Reports the `geo` blocks that read the client IP from X-Forwarded-For.
    func reportGeoProxies(in httpBlock: [NginxDirective]) {
        for geo in httpBlock where geo.name == "geo" {
            guard let proxy = geo.block?.first(where: { $0.name == "proxy" }) else { continue }
            let advice: String =
                "Apus looks up the listener's client IP: add this geo block's proxies to trusted_proxies"
            importedConfig.comments.append(diagnostics.add(.notImported, proxy.text, at: proxy.position, advice))
        }
    }
}
