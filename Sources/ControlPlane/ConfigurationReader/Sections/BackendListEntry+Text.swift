package import ApusConfiguration
import Base

extension BackendListEntry {
    /// Serializes a backend list as YAML that ``parseList(bytes:file:maxSize:)`` parses back unchanged.
    package static func serializedYAML(of list: [Self]) -> [UInt8] {
        var text = ""
        for backend in list {
            text += "- {name: \(quoted(backend.name)), address: \(quoted(backend.address.text))"
            if let weight = backend.weight { text += ", weight: \(weight)" }
            if let maxConnections = backend.maxConnections { text += ", max_connections: \(maxConnections)" }
            if let zone = backend.zone { text += ", zone: \(quoted(zone))" }
            if let backup = backend.backupLevel { text += ", backup: \(backup == 0 ? "false" : "\(backup)")" }
            if let addresses = backend.addressSelection { text += ", addresses: \(addresses.rawValue)" }
            if case .port(let port)? = backend.checkTarget { text += ", check_port: \(port)" }
            if case .address(let address)? = backend.checkTarget { text += ", check_address: \(quoted(address.text))" }
            text += "}\n"
        }
        return Array(text.utf8)
    }

    /// Double-quotes a string that has no control characters.
    private static func quoted(_ text: String) -> String {
        "\"\(text.replacing("\\", with: "\\\\").replacing("\"", with: "\\\""))\""
    }
}
