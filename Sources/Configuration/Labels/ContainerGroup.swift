/// Containers that serve the same, so that they are backends of the same pools.
struct ContainerGroup {
    /// The oldest first; never empty.
    let containers: [Container]

    /// Whose labels count: while a service is replaced, its containers may have different ones.
    var newest: Container { containers[containers.count - 1] }

    /// What people call them: `service web of shop`, or `container blog`.
    var origin: String {
        guard let service = containers[0].service else { return containers[0].origin }
        return "service \(service.name) of \(service.project)"
    }

    /// The name of their main pool.
    var pool: String {
        guard let service = containers[0].service else { return "container" }
        let name = Names.nameLike(service.name, length: 32)
        return Names.isName(name) ? name : "service"
    }

    /// The groups of containers that have labels for this node: those of one Compose service, and those with the same routes.
    static func groups(of containers: [Container]) -> [Self] {
        let labelled = containers.filter(\.isLabelled).sorted { ($0.created, $0.name) < ($1.created, $1.name) }
        let services = joined(labelled.map { [$0] }) { group in
            group[0].service.map { "\($0.project)/\($0.name)" }
        }
        return joined(services) { $0[$0.count - 1].claims }.map { group in
            Self(containers: group.sorted { ($0.created, $0.name) < ($1.created, $1.name) })
        }
    }

    /// Joins groups with the same key, at the place of the first; those without one stay alone.
    private static func joined(_ groups: [[Container]], by key: ([Container]) -> String?) -> [[Container]] {
        var all: [[Container]] = []
        var places: [String: Int] = [:]
        for group in groups {
            if let key = key(group) {
                if let place = places[key] {
                    all[place] += group
                    continue
                }
                places[key] = all.count
            }
            all.append(group)
        }
        return all
    }
}

extension Container {
    /// Whether its own labels are Apus's, which then count in place of Traefik's.
    var hasOwnLabels: Bool {
        labels.keys.contains { label in
            let name = label.lowercased()
            return name.hasPrefix("apus.") && name != "apus.enable"
        }
    }

    /// The labels of this name, in capitals or not, and what each says; nil as an answer is neither yes nor no.
    private func answers(to name: String) -> [(label: String, isYes: Bool?)] {
        labels.filter { $0.key.lowercased() == name }.sorted { $0.key < $1.key }.map { label, value in
            // Files of labels keep the quotes around values.
            let word = value.lowercased().filter { !"\"' ".contains($0) }
            return switch word {
            case "", "1", "t": (label, true)
            case "0", "f": (label, false)
            default: (label, Tree.Value.plain(word).truth)
            }
        }
    }

    func isOff(_ name: String) -> Bool { answers(to: name).contains { $0.isYes == false } }

    /// A label that may be meant to hide the container, but does not say so.
    var unclearSwitch: String? {
        let names = hasOwnLabels ? ["apus.enable"] : ["apus.enable", "traefik.enable"]
        return names.flatMap(answers).first { $0.isYes == nil }?.label
    }

    /// Whether labels say that it is to be served.
    fileprivate var isLabelled: Bool {
        guard !isOneOff, !isOff("apus.enable") else { return false }
        if hasOwnLabels { return true }
        let names = labels.keys.map { $0.lowercased() }
        return !isOff("traefik.enable")
            && names.contains {
                $0 == "traefik.enable" || $0.hasPrefix("traefik.http.routers.") || $0.hasPrefix("traefik.tcp.")
            }
    }

    /// The labels that say which requests are for it, and who may send them; nil without any.
    ///
    /// A copy that says less of who may must not open the others, as it would where its labels count for all of them.
    fileprivate var claims: String? {
        let (routes, guards) =
            hasOwnLabels ? ("apus.route", "apus.listener") : ("traefik.http.routers.", "traefik.http.middlewares.")
        let names = labels.keys.filter { label in
            let name = label.lowercased()
            return name.hasPrefix(routes) || name.hasPrefix(guards)
        }
        guard names.contains(where: { $0.lowercased().hasPrefix(routes) }) else { return nil }
        return names.sorted().map { "\($0)=\(labels[$0] ?? "")" }.joined(separator: "\n")
    }
}
