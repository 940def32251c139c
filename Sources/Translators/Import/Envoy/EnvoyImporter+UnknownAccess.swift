import ApusConfiguration
import ConfigurationReader

// Finds access control in the filters and fields that the importer does not read.

extension EnvoyImporter {
    /// Returns steps that deny all clients if an unread part of a message is likely to control access.
    func unknownAccessDenials(in document: EnvoyValue, messageType: String) -> [RoutingTreeNode] {
        document.entries.filter { entry in
            switch entry.key {
            case "listener_filters": entry.document.elements.contains(where: \.isLikelyAccessFilter)
            case "upgrade_configs": entry.document.containsAccessFilter
            // Other overrides have no effect without their filter, which is either imported or denies all clients.
            case "typed_per_filter_config": entry.document.filterConfig("basic_auth")?["users"] != nil
            default:
                EnvoyFieldTable.rule(for: entry.key, inMessageType: messageType) == nil
                    && (AccessControlNames.matches(entry.key) || entry.document.containsAccessFilter)
            }
        }.map { entry in
            let position: FilePosition = filePosition(ofLine: entry.line)
            let comment: String = diagnostics.add(.denied, entry.key, at: position, AccessControlNames.advice)
            return .route(.constant(true), .responding(withStatus: 403, comments: [comment]))
        }
    }
}

extension EnvoyValue {
    /// Whether a filter's name or type suggests access control, or its configuration comes from a server.
    var isLikelyAccessFilter: Bool {
        AccessControlNames.matches(self["name"]?.text ?? "") || self["config_discovery"] != nil || containsAccessFilter
    }

    /// Whether the type of a filter at any depth suggests access control.
    ///
    /// Envoy selects a filter by its type, so its name may be anything.
    var containsAccessFilter: Bool {
        if case .list(let elements) = value { return elements.contains(where: \.containsAccessFilter) }
        return entries.contains { entry in
            guard let text = entry.document.text else { return entry.document.containsAccessFilter }
            let isType: Bool =
                ["@type", "type_url"].contains(entry.key) || entry.key == "name" && text.hasPrefix("envoy.")
            return isType && AccessControlNames.matches(text)
        }
    }
}
