import ApusConfiguration
import Base

extension Configuration.Cluster {
    /// The maximum number of seeds; a few are enough to find all members.
    private static let maxSeeds = 64
    private static let expectedInterface: String = "the name of an interface, such as eth1"
    private static let expectedNetwork: String = "a network such as 10.0.0.0/24"

    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, TopLevelKeys.cluster) else { return nil }
        var cluster = Self.defaults
        cluster.name = section.read("name", default: cluster.name) { $0.parseName() }
        cluster.address = section.read("address", default: cluster.address) { $0.endpoint(for: .gossip) }
        cluster.interface = section.readOptional("interface", readInterface)
        cluster.network = section.readOptional("network", readNetwork)
        cluster.checkAddressSelection(section)
        cluster.advertisedAddress = section.readOptional("advertise", readAdvertisedAddress)
        cluster.seedAddresses = section.field("join").map(readSeeds) ?? cluster.seedAddresses
        cluster.security = readSecurity(section) ?? cluster.security
        cluster.gossipInterval = section.duration("gossip_interval") ?? cluster.gossipInterval
        cluster.joinTimeout = section.duration("join_timeout") ?? cluster.joinTimeout
        return cluster
    }

    private static func readInterface(_ field: ConfigurationValue) -> String? {
        guard let name = field.text(expecting: expectedInterface) else { return nil }
        let isAddress: Bool = ScopedIPAddress(name.prefix { $0 != "/" }) != nil
        // An interface's alternative names have up to 127 bytes.
        let isValid: Bool =
            (1...127).contains(name.utf8.count)
            && name.utf8.allSatisfy { $0 > 32 && $0 < 127 && !"/:".utf8.contains($0) }
        guard !isAddress, isValid else {
            field.reportExpected(expectedInterface, remedy: isAddress ? "for a network, use cluster.network" : nil)
            return nil
        }
        return name
    }

    private static func readNetwork(_ field: ConfigurationValue) -> AddressRange? {
        guard let text = field.text(expecting: expectedNetwork) else { return nil }
        guard ScopedIPAddress(text.prefix { $0 != "/" }) != nil else {
            field.reportExpected(expectedNetwork, remedy: "for an interface, use cluster.interface")
            return nil
        }
        return field.addressRange()
    }

    /// Rejects `interface` or `network` beside a fixed address, and warns if they select no address of this host.
    private func checkAddressSelection(_ section: ConfigurationSection) {
        guard interface != nil || network != nil, case .ip(let host, let port) = address,
            let field = section.field(interface == nil ? "network" : "interface")
        else { return }
        guard ScopedIPAddress(host)?.address.isWildcard == true else {
            return field.reportError(
                "cluster.address already names an address; remove it, or set only its port, as in 0.0.0.0:\(port)"
            )
        }
        // The file may be meant for another host, or the address may appear later.
        if let problem = field.report.host.checkGossipAddress(self) { field.reportWarning(problem) }
    }

    private static func readAdvertisedAddress(_ field: ConfigurationValue) -> Endpoint? {
        guard let endpoint = field.endpoint(for: .advertising) else { return nil }
        guard case .ip(let text, _) = endpoint, let literal = ScopedIPAddress(text), !literal.address.isWildcard
        else {
            field.reportError(
                "\(field.value.displayText) is not reachable by other members; use the address they see, or omit it"
            )
            return nil
        }
        return endpoint
    }

    private static func readSeeds(_ list: ConfigurationValue) -> [Endpoint] {
        var owners: [String: String] = [:]
        return list.list(of: "members", limit: maxSeeds).compactMap { field in
            guard let endpoint = field.endpoint(for: .joining) else { return nil }
            let identity = endpoint.canonicalAddressKey ?? endpoint.text
            if let other = owners[identity] {
                field.reportError("\(other) is the same member; remove one")
            }
            owners[identity] = owners[identity] ?? field.keyPath
            return endpoint
        }
    }

    /// Parses `key_file` or `insecure: true`, and reports an error unless exactly one is set.
    private static func readSecurity(_ section: ConfigurationSection) -> Security? {
        let insecureField = section.field("insecure")
        let isInsecure = insecureField.map { $0.boolean() } ?? false
        guard let field = section.field("key_file") else {
            switch isInsecure {
            case true?: return .insecure
            case false?:
                _ = section.requiredField(
                    "key_file",
                    hintIfMissing: "create a key with 'apus keygen', or set 'insecure: true'"
                )
            // `insecure` is not a valid Boolean, and that error has already been reported.
            case nil: break
            }
            return nil
        }
        if isInsecure == true {
            insecureField?.reportError("'key_file' and 'insecure: true' are mutually exclusive; remove one")
        }
        guard let path = field.absolutePath(of: "a file") else { return nil }
        field.report.deferCheck(file: .clusterKeys(path), at: field)
        return .keyFile(path)
    }
}
