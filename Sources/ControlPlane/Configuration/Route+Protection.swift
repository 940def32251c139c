extension Route {
    /// The way in which a route keeps requests from a resource.
    package enum Protection: Sendable {
        case authentication
        /// A fixed response with a status from 400 to 499.
        case denial
        /// A fixed 5xx response, such as a tarpit, or the stand-in for access rules that Apus cannot apply.
        case closure
    }

    /// Where a route gets its content.
    package enum Source: Sendable, Hashable {
        case pool(Int)
        /// The pools that a template selects.
        case namedPool(String)
        case directory(String)
    }

    package var protection: Protection? {
        if case .respond(let response) = self.target, self.staticFiles == nil {
            if (400..<500).contains(response.status) { return .denial }
            if response.status >= 500, !self.match.dependsOnState { return .closure }
        }
        return self.authenticates ? .authentication : nil
    }

    package var authenticates: Bool {
        if case .open? = self.authentication { false } else { self.authentication != nil }
    }

    /// Whether the route serves files or a backend's responses, as opposed to fixed responses and redirects.
    package var servesContent: Bool { self.isProxied || self.staticFiles != nil }

    /// Whether the route serves the requested paths in place of later routes, depending on the node's state.
    ///
    /// A maintenance page does not: it is the same for all paths.
    package var isFallback: Bool {
        guard self.match.dependsOnState else { return false }
        if case .whole(let path)? = self.rewrite.path, !path.contains("${") { return false }
        return self.isProxied || self.staticFiles?.tryPaths.contains { $0.contains(Files.pathVariable) } == true
    }

    /// Whether both routes serve the same resource for a path.
    package func hasSameContent(as other: Route) -> Bool {
        self.rewrite.path == other.rewrite.path && self.hasSameSource(as: other)
    }

    /// Whether this route passes paths unchanged to the backends or the directory to which the other rewrites them.
    package func servesUnchanged(_ other: Route) -> Bool { self.rewrite.path == nil && self.sharesSource(with: other) }

    /// Whether a path, after any rewrite, may name the same resource on both routes.
    package func sharesSource(with other: Route) -> Bool {
        if let files = self.staticFiles, files.directory == other.staticFiles?.directory { return true }
        // A route that forwards the client's Host can send any.
        let hosts: [String] = [self.rewrite.host, other.rewrite.host].compactMap(\.self)
        return hosts.first == hosts.last && self.fastCGIByPool == other.fastCGIByPool
            && self.sources.contains(where: other.sources.contains)
    }

    /// Whether the route names paths and turns their authentication off.
    package var opensItsPaths: Bool {
        self.isPublic && self.rewrite.path == nil && !self.match.acceptsAllPaths
    }

    /// The route's pools and its directory.
    package var sources: [Source] {
        let pools: [Source] =
            switch self.target {
            case .pool(let pool): [.pool(pool)]
            case .split(let targets, _): targets.compactMap { $0.poolIndex.map(Source.pool) }
            case .named(let template, _): [.namedPool(template)]
            case .redirect, .respond: []
            }
        return self.staticFiles.map { pools + [.directory($0.directory)] } ?? pools
    }

    private func hasSameSource(as other: Route) -> Bool {
        self.target == other.target && (self.isProxied || self.staticFiles?.directory == other.staticFiles?.directory)
    }

    package var isProxied: Bool {
        switch self.target {
        case .pool, .split, .named: true
        case .redirect, .respond: false
        }
    }
}

extension Route.Match {
    /// Whether the conditions accept every request for their hosts.
    package var acceptsWholeHosts: Bool { self.hasOnlyHostAndPath && self.acceptsAllPaths }

    package var acceptsAllPaths: Bool {
        switch self.path {
        case nil, .prefix("/"), .startsWith("/"), .regex(".*"), .regex("/.*"): true
        default: false
        }
    }

    /// Whether the conditions accept GET but not HEAD, which backends serve with the same code.
    package var omitsHead: Bool { self.methods.contains("GET") && !self.methods.contains("HEAD") }

    /// Whether the conditions accept every host that the others do.
    package func coversHosts(of other: Self) -> Bool {
        self.hosts.isEmpty || !other.hosts.isEmpty && other.hosts.allSatisfy(self.covers(host:))
    }

    package func covers(host: Route.Host) -> Bool {
        self.hosts.isEmpty || host.coveringPatterns.contains(where: self.hosts.contains)
    }
}

extension Route.Host {
    /// The pattern itself and every wildcard pattern that covers it.
    package var coveringPatterns: [Self] {
        switch self {
        case .exact(let name), .wildcard(let name):
            [self] + name.indices.filter { name[$0] == "." }.map { .wildcard(suffix: String(name[$0...].dropFirst())) }
        }
    }
}

extension Listener {
    /// The authentication of the routes that set none.
    package var defaultAuthentication: Route.AuthenticationMethod? { self.access.authentication }
}
