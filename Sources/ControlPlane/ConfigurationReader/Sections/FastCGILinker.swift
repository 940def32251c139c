import ApusConfiguration
import FastCGI

/// Connects the routes of all listeners with their FastCGI pools, and reports unsafe combinations.
struct FastCGILinker {
    let pools: [Pool]

    /// Gives each route its applications, and keeps `files` from serving their source.
    func link(_ listeners: inout [(listener: Listener, field: ConfigurationValue)]) {
        var extensions: Set<[UInt8]> = Route.Files.phpExtensions
        var directories: Set<String> = []
        for index in listeners.indices {
            let (listener, field): (Listener, ConfigurationValue) = listeners[index]
            self.rejectLayer4(listener, field)
            for (position, route) in listener.routes.enumerated() {
                let applications: [String: FastCGIApplication] = self.applications(of: route)
                guard !applications.isEmpty else { continue }
                listeners[index].listener.routes[position].fastCGIByPool = applications
                directories.formUnion(
                    applications.values.map(\.root) + [route.staticFiles?.directory].compactMap(\.self)
                )
                for rule in applications.values.map(\.rule) {
                    let scripts: [ScriptPattern] =
                        rule.scripts + [rule.fallback.flatMap { ScriptPattern($0) }].compactMap(\.self)
                    extensions.formUnion(scripts.compactMap(\.fileExtension))
                }
            }
            self.check(listeners[index].listener.routes, field)
        }
        let hidden: [[UInt8]] = extensions.sorted { $0.lexicographicallyPrecedes($1) }
        for index in listeners.indices where !directories.isEmpty {
            Self.hide(hidden, on: &listeners[index].listener, orIn: directories)
        }
    }

    private func applications(of route: Route) -> [String: FastCGIApplication] {
        var indices: [Int] = route.targetPoolIndices
        if case .named = route.target { indices = Array(self.pools.indices) }
        if case .split(let shares, _) = route.target { indices = shares.compactMap(\.poolIndex) }
        var applications: [String: FastCGIApplication] = [:]
        for index in indices where self.isFastCGI(index) {
            applications[self.pools[index].name] = self.pools[index].fastCGI.map {
                route.fastCGI?.applied(to: $0) ?? $0
            }
        }
        return applications
    }

    private func isFastCGI(_ index: Int) -> Bool {
        self.pools.indices.contains(index) && self.pools[index].fastCGI != nil
    }

    /// Hides source files on a listener that runs scripts, and elsewhere if a route serves an application's directory.
    private static func hide(_ extensions: [[UInt8]], on listener: inout Listener, orIn directories: Set<String>) {
        let runsScripts: Bool = listener.routes.contains { !$0.fastCGIByPool.isEmpty }
        let parents: Set<String> = runsScripts ? [] : Set(directories.flatMap(self.parents(of:)))
        for index in listener.routes.indices {
            guard let files = listener.routes[index].staticFiles,
                runsScripts
                    || ([files.directory] + files.linkDirectories).contains(where: {
                        parents.contains($0) || self.parents(of: $0 + "/").contains(where: directories.contains)
                    })
            else { continue }
            listener.routes[index].staticFiles?.hiddenExtensions = extensions
        }
    }

    /// Returns the part of a path before each of its slashes.
    private static func parents(of path: String) -> [String] {
        path.indices.filter { path[$0] == "/" }.map { String(path[..<$0]) }
    }

    private func rejectLayer4(_ listener: Listener, _ field: ConfigurationValue) {
        let indices: [Int] =
            listener.udpSessionLimits == nil
            ? (listener.tcpRoutes ?? []).map(\.poolIndex) : listener.routes.flatMap(\.targetPoolIndices)
        for index in Set(indices).sorted() where self.isFastCGI(index) {
            (field.entry("pool") ?? field.entry("routes"))?.reportError(
                "pool \(DiagnosticFormatter.quoted(self.pools[index].name)) has 'fastcgi', which only HTTP listeners support; use another pool"
            )
        }
    }

    private func check(_ routes: [Route], _ field: ConfigurationValue) {
        guard routes.contains(where: { $0.fastCGI != nil || $0.mirror != nil }),
            let fields = field.entry("routes")?.list(of: "routes", limit: .max), fields.count == routes.count
        else { return }
        for (index, route) in routes.enumerated() {
            if route.fastCGI != nil, route.fastCGIByPool.isEmpty, route.localResponseSettingName == nil {
                fields[index].entry("fastcgi")?.reportError(
                    "requires a pool with 'fastcgi'; add it there, or remove it"
                )
            }
            if let mirror = route.mirror, self.isFastCGI(mirror.poolIndex) {
                fields[index].entry("mirror")?.reportError("cannot copy requests to a FastCGI pool; use an HTTP pool")
            }
        }
    }
}
