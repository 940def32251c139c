package import ApusConfiguration

// Who decides by a request's path. Where anybody does, segments `.` and `..` are resolved first, and a path that readers take for
// different ones is refused.

extension Listener {
    /// Whether its own limits count requests by their paths.
    package var countsPaths: Bool {
        self.rateLimit?.key?.looksAtPath == true || self.clientLimit?.key.looksAtPath == true
    }
}

extension Route {
    /// Whether anything that it does depends on the path, or changes it.
    var looksAtPath: Bool {
        if case .redirect(let redirect) = self.target, redirect.path != nil { return true }
        // A map may have looked up the path.
        if case .named = self.target { return true }
        return self.match.path != nil || self.files != nil || self.rewrite.path != nil || !self.match.maps.isEmpty
            || self.isGuarded || self.countsPaths || self.hasMapsForBackend
    }

    /// Whether others than the listener's routes decide by the whole path: a service that is asked who gets in, or a limit.
    var hasPathJudge: Bool {
        if case .service = self.authentication { return true }
        return self.countsPaths
    }

    /// The same route, whose backend hears of no path but the one that a service was asked about.
    ///
    /// Some frameworks take the path from a field that IIS sets, also where a client sends it, and many an underscore or a dot for a hyphen.
    var withoutOtherPaths: Self {
        guard case .service = self.authentication else { return self }
        var route = self
        for name in ["original", "rewrite"] {
            route.requestHeaders.remove += "-_.".flatMap { first in "-_.".map { "x\(first)\(name)\($0)url" } }
        }
        return route
    }

    /// Whether clients have to prove who they are.
    private var isGuarded: Bool {
        switch self.authentication {
        case .password, .token, .service, .openID: true
        case .open, nil: false
        }
    }

    private var countsPaths: Bool {
        self.rateLimit?.key?.looksAtPath == true || self.clientLimit?.key.looksAtPath == true
    }

    /// Whether the backend is told what maps have for the request.
    private var hasMapsForBackend: Bool {
        let fields = (self.requestHeaders.set + self.requestHeaders.add).map(\.value)
        let texts = fields + [self.rewrite.host].compactMap(\.self) + (self.rewrite.query?.texts ?? [])
        return texts.contains { !Template($0).maps.isEmpty }
    }
}

extension Pool.HashKey {
    /// Whether it has the path, or what a map may have for it.
    fileprivate var looksAtPath: Bool {
        switch self {
        case .path: return true
        case .clientIP, .header, .cookie: return false
        case .template(let text):
            let template = Template(text)
            return !template.maps.isEmpty
                || template.parts.contains { if case .value(.path, _) = $0 { true } else { false } }
        }
    }
}
