import ApusConfiguration
import HTTPWire

/// A listener's ordered routes, indexed by host and path to narrow down the candidates.
struct RouteIndex: Sendable {
    private let routes: [CompiledRoute]
    private let hosts: HostPatterns
    /// The path table of each host pattern.
    private let pathTables: [PathTable]
    /// For each host pattern, the maximum number of candidate route lists per path, including those of less specific
    /// patterns.
    private let maxCandidateListCounts: [Int]
    private let routeLists: RouteIndexLists

    /// The number of entries: one per route and host, and one per route without a host.
    var count: Int { self.routeLists.count }

    /// Builds the index.
    ///
    /// `hosts` holds each route's host patterns.
    init(_ routes: [CompiledRoute], hosts: [[Route.Host]]) {
        var indices: [[Int]] = []
        let patterns = HostPatterns(hosts, routes: &indices)
        var routeLists = RouteIndexLists()
        let pathTables = indices.map { PathTable($0, of: routes, &routeLists) }
        self.maxCandidateListCounts = pathTables.indices.map { pattern in
            var count = 0
            patterns.forEach(from: pattern) { count += pathTables[$0].maxCandidateListCount }
            return count
        }
        self.routes = routes
        self.hosts = patterns
        self.pathTables = pathTables
        self.routeLists = routeLists
    }

    /// The most specific pattern for a host, to pass to ``find(_:under:)``.
    func hostPatternIndex(for host: UnsafeRawBufferPointer) -> Int { self.hosts.mostSpecificPattern(for: host) }

    /// The first matching route among those of a host pattern and of all less specific patterns.
    func find(_ request: RouteMatchContext, under pattern: Int) -> RouteMatchResult {
        withUnsafeTemporaryAllocation(
            of: RouteIndexLists.MergeIterator.Cursor.self,
            capacity: self.maxCandidateListCounts[pattern]
        ) {
            memory in
            var walk = RouteIndexLists.MergeIterator(in: memory)
            self.addCandidateLists(for: request.path, under: pattern, to: &walk)
            while let index = walk.next(of: self.routeLists) {
                let route = self.routes[index]
                guard route.skippedClientTLSState != request.client.isSecure, route.matches(request) else { continue }
                if let found = route.matchBody(request) { return found }
            }
            return RouteMatchResult(target: .none)
        }
    }

    /// Adds every candidate list for a path.
    ///
    /// Each prefix is hashed once for all patterns.
    private func addCandidateLists(
        for path: UnsafeRawBufferPointer,
        under pattern: Int,
        to walk: inout RouteIndexLists.MergeIterator
    ) {
        var (hasExact, maxDepth) = (false, -1)
        self.hosts.forEach(from: pattern) { pattern in
            walk.add(self.pathTables[pattern].unindexedRouteList, of: self.routeLists)
            guard let paths = self.pathTables[pattern].paths else { return }
            hasExact = hasExact || !paths.exact.isEmpty
            maxDepth = max(maxDepth, paths.maxDepth)
        }
        func add(_ key: ByteStringTable.Key, _ table: (PathTable.PathLookupTables) -> ByteStringTable) {
            self.hosts.forEach(from: pattern) { pattern in
                guard let list = self.pathTables[pattern].paths.flatMap({ table($0).value(of: key) }) else { return }
                walk.add(list, of: self.routeLists)
            }
        }
        if hasExact { add(ByteStringTable.Key(path)) { $0.exact } }
        guard maxDepth >= 0, path.first == UInt8(ascii: "/") else { return }
        var depth = 0
        // The prefix `/` is the empty key, found at the first slash.
        for end in 0...path.count where end == path.count || path[end] == UInt8(ascii: "/") {
            add(ByteStringTable.Key(UnsafeRawBufferPointer(rebasing: path[..<end]))) { $0.prefixes }
            depth += 1
            if depth > maxDepth { break }
        }
    }
}
