import ApusConfiguration
import ConfigurationReader

/// Replicas of one service, which become backends of the same pools.
struct ContainerReplicaGroup {
    /// The group's containers, oldest first; never empty.
    let containers: [Container]

    /// The newest replica, whose labels configure the whole service even if older replicas have different ones.
    var newestContainer: Container { containers[containers.count - 1] }

    /// The name used in messages: `service web of shop` or `container blog`.
    var displayName: String {
        guard let service = containers[0].composeService else { return containers[0].displayName }
        return "service \(service.name) of \(service.project)"
    }

    /// The name of the group's default pool.
    var defaultPoolName: String {
        guard let service = containers[0].composeService else { return "container" }
        let name = NameSyntax.sanitizedName(service.name, maxLength: 32)
        return NameSyntax.isValidName(name) ? name : "service"
    }

    /// A warning for each router, for a group that is not served because it lacks `traefik.enable`.
    var hiddenRouterWarnings: [DynamicConfigDiagnostic] {
        let routers: [String] = newestContainer.labels.keys.compactMap { label in
            let words: [Substring] = label.lowercased().split(separator: ".")
            return words.count > 4 && words[0] == "traefik" && words[2] == "routers"
                ? words.prefix(4).joined(separator: ".") : nil
        }
        return Set(routers).sorted().prefix(ContainerTranslator.maxLabelsPerContainer).map { router in
            DynamicConfigDiagnostic(
                origin: newestContainer.displayName,
                keyPath: router,
                message:
                    "is not served without the label traefik.enable=true; add it or set docker.exposed_by_default: true, "
                    + "or add traefik.enable=false to keep the container hidden",
                isWarning: true
            )
        }
    }

    /// Groups the enabled containers by Compose service, then merges groups with identical routes.
    static func groups(of containers: [Container]) -> [Self] {
        let labelled = containers.filter(\.isRoutingEnabled).sorted {
            ($0.creationTime, $0.name) < ($1.creationTime, $1.name)
        }
        let services = mergingGroups(labelled.map { [$0] }) { group in
            group[0].composeService.map { "\($0.project)/\($0.name)" }
        }
        return mergingGroups(services) { $0[$0.count - 1].routingLabelsFingerprint }.map { group in
            Self(containers: group.sorted { ($0.creationTime, $0.name) < ($1.creationTime, $1.name) })
        }
    }

    /// Merges the container groups for which `key` returns the same non-nil value, keeping the position of the first.
    private static func mergingGroups(_ groups: [[Container]], by key: ([Container]) -> String?) -> [[Container]] {
        var all: [[Container]] = []
        var indexByKey: [String: Int] = [:]
        for group in groups {
            if let key = key(group) {
                if let index = indexByKey[key] {
                    all[index] += group
                    continue
                }
                indexByKey[key] = all.count
            }
            all.append(group)
        }
        return all
    }
}

extension Container {
    /// Whether the container has Apus labels, which replace its Traefik labels.
    var hasApusLabels: Bool {
        labels.keys.contains { label in
            let name = label.lowercased()
            return name.hasPrefix("apus.") && name != "apus.enable"
        }
    }

    /// The labels with this name, ignoring case, and their boolean values; nil for an invalid value.
    private func booleanLabels(named name: String) -> [(label: String, isTrue: Bool?)] {
        labels.filter { $0.key.lowercased() == name }.sorted { $0.key < $1.key }.map { label, value in
            // Docker does not strip the quotes around values that come from a label file.
            let word = value.lowercased().filter { !"\"' ".contains($0) }
            return switch word {
            case "", "1", "t": (label, true)
            case "0", "f": (label, false)
            default: (label, ConfigurationTree.Value.plain(word).boolValue)
            }
        }
    }

    func isLabelFalse(_ name: String) -> Bool { booleanLabels(named: name).contains { $0.isTrue == false } }

    /// Whether the container has neither Apus labels nor an `enable` label.
    var lacksEnableLabel: Bool {
        !hasApusLabels && ["apus.enable", "traefik.enable"].flatMap(booleanLabels).isEmpty
    }

    /// Ranks how certainly Traefik would serve the container: 0 if it is enabled, 1 if that depends on
    /// `exposedByDefault`, and 2 if it is disabled.
    var traefikMiddlewareConflictRank: Int {
        isLabelFalse("traefik.enable") ? 2 : booleanLabels(named: "traefik.enable").isEmpty ? 1 : 0
    }

    /// An `enable` label with an invalid value, which may be meant to disable the container.
    var invalidEnableLabel: String? {
        let names = hasApusLabels ? ["apus.enable"] : ["apus.enable", "traefik.enable"]
        return names.flatMap(booleanLabels).first { $0.isTrue == nil }?.label
    }

    /// Whether the labels ask for the container to be served.
    fileprivate var isRoutingEnabled: Bool {
        guard !isComposeOneOff, !isLabelFalse("apus.enable") else { return false }
        if hasApusLabels { return true }
        let names = labels.keys.map { $0.lowercased() }
        return !isLabelFalse("traefik.enable")
            && names.contains {
                $0 == "traefik.enable" || $0.hasPrefix("traefik.http.routers.") || $0.hasPrefix("traefik.tcp.")
            }
    }

    /// The container's routing and access control labels as one string, for recognizing replicas; nil without a route.
    ///
    /// Access control is included so that a less restricted replica cannot lift the restrictions of the others.
    fileprivate var routingLabelsFingerprint: String? {
        let (routes, guards) =
            hasApusLabels ? ("apus.route", "apus.listener") : ("traefik.http.routers.", "traefik.http.middlewares.")
        let names = labels.keys.filter { label in
            let name = label.lowercased()
            return name.hasPrefix(routes) || name.hasPrefix(guards)
        }
        guard names.contains(where: { $0.lowercased().hasPrefix(routes) }) else { return nil }
        return names.sorted().map { "\($0)=\(labels[$0] ?? "")" }.joined(separator: "\n")
    }
}
