/// The routes of one host pattern, indexed by path.
///
/// Exact paths and prefixes are looked up by hash, so a thousand routes cost the same as ten. Only regex routes and
/// routes without a path are tried sequentially.
struct PathTable: Sendable {
    /// Maps paths to their candidate route lists in ``RouteIndexLists``.
    final class PathLookupTables: Sendable {
        let exact: ByteStringTable
        /// Maps each path prefix, without its trailing slash, to its list of candidate routes.
        let prefixes: ByteStringTable
        /// The highest number of slashes in a prefix; -1 if there are no prefixes.
        let maxDepth: Int

        init(exact: ByteStringTable, prefixes: ByteStringTable, maxDepth: Int) {
            self.exact = exact
            self.prefixes = prefixes
            self.maxDepth = maxDepth
        }
    }

    /// With up to this many routes, a linear scan is faster than hashing.
    private static let maxRoutesForLinearScan = 8
    /// The maximum number of path segments to index.
    ///
    /// Routes with deeper prefixes are tried sequentially.
    private static let maxIndexedPathDepth = 64

    /// The index in ``RouteIndexLists`` of the routes that must be tried for every path.
    let unindexedRouteList: Int
    /// The path index; nil if all routes are in `unindexedRouteList`.
    let paths: PathLookupTables?
    /// The maximum number of candidate route lists that one request path can select.
    var maxCandidateListCount: Int { 1 + (self.paths.map { $0.maxDepth + 2 } ?? 0) }

    /// Indexes the routes at the ascending `indices`, storing the resulting lists in `lists`.
    init(_ indices: [Int], of routes: [CompiledRoute], _ lists: inout RouteIndexLists) {
        guard indices.count > Self.maxRoutesForLinearScan else {
            self.unindexedRouteList = lists.add(indices)
            self.paths = nil
            return
        }
        var unindexedRouteList: [Int] = []
        var exact: [[UInt8]: [Int]] = [:]
        var prefixes: [[UInt8]: [Int]] = [:]
        var maxDepth = -1
        for index in indices {
            switch routes[index].path {
            case .any, .regex: unindexedRouteList.append(index)
            case .exact(let path): exact[path, default: []].append(index)
            case .prefix(let prefix):
                let depth = prefix.count { $0 == UInt8(ascii: "/") }
                guard depth <= Self.maxIndexedPathDepth else {
                    unindexedRouteList.append(index)
                    continue
                }
                prefixes[prefix, default: []].append(index)
                maxDepth = max(maxDepth, depth)
            }
        }
        self.unindexedRouteList = lists.add(unindexedRouteList)
        self.paths = PathLookupTables(
            exact: ByteStringTable(exact.mapValues { lists.add($0) }),
            prefixes: ByteStringTable(prefixes.mapValues { lists.add($0) }),
            maxDepth: maxDepth
        )
    }
}
