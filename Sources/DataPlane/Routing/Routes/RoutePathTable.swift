/// The routes of one host pattern, indexed by path.
///
/// Exact paths and prefixes are looked up by hash, so a thousand routes cost the same as ten. Only regex routes and
/// routes without a path are tried sequentially, and those whose `path_starts_with` has the same parent directory.
struct RoutePathTable: Sendable {
    /// Maps paths to their candidate route lists in ``CandidateRouteLists``.
    final class PathLookupTables: Sendable {
        let exact: ByteStringTable
        /// Maps each path prefix, without its trailing slash, to its list of candidate routes.
        let prefixes: ByteStringTable
        /// The highest number of slashes in a prefix; -1 if there are no prefixes.
        let maxPrefixDepth: Int

        init(exact: ByteStringTable, prefixes: ByteStringTable, maxPrefixDepth: Int) {
            self.exact = exact
            self.prefixes = prefixes
            self.maxPrefixDepth = maxPrefixDepth
        }
    }

    /// With up to this many routes, a linear scan is faster than hashing.
    private static let maxRoutesForLinearScan = 8
    /// The maximum number of path segments to index.
    ///
    /// Routes with deeper prefixes are tried sequentially.
    private static let maxIndexedPathDepth = 64

    /// The index in ``CandidateRouteLists`` of the routes that must be tried for every path.
    let anyPathRouteListIndex: Int
    /// The path index; nil if all routes are in `anyPathRouteListIndex`.
    let paths: PathLookupTables?
    /// The maximum number of candidate route lists that one request path can select.
    var maxCandidateListCount: Int { 1 + (self.paths.map { $0.maxPrefixDepth + 2 } ?? 0) }

    /// Indexes the routes at the ascending `indices`, storing the resulting lists in `lists`.
    init(_ indices: [Int], paths: [CompiledRoute.PathMatcher], _ lists: inout CandidateRouteLists) {
        guard indices.count > Self.maxRoutesForLinearScan else {
            self.anyPathRouteListIndex = lists.addList(indices)
            self.paths = nil
            return
        }
        var unindexedRouteList: [Int] = []
        var exact: [[UInt8]: [Int]] = [:]
        var prefixes: [[UInt8]: [Int]] = [:]
        var maxDepth = -1
        func add(_ index: Int, under prefix: [UInt8]) {
            let depth = prefix.count { $0 == UInt8(ascii: "/") }
            guard depth <= Self.maxIndexedPathDepth else { return unindexedRouteList.append(index) }
            prefixes[prefix, default: []].append(index)
            maxDepth = max(maxDepth, depth)
        }
        for index in indices {
            switch paths[index] {
            case .any, .regex: unindexedRouteList.append(index)
            case .exact(let path): exact[path, default: []].append(index)
            case .prefix(let prefix): add(index, under: prefix)
            case .startsWith(let start):
                add(index, under: Array(start[..<(start.lastIndex(of: UInt8(ascii: "/")) ?? 0)]))
            }
        }
        self.anyPathRouteListIndex = lists.addList(unindexedRouteList)
        self.paths = PathLookupTables(
            exact: ByteStringTable(exact.mapValues { lists.addList($0) }),
            prefixes: ByteStringTable(prefixes.mapValues { lists.addList($0) }),
            maxPrefixDepth: maxDepth
        )
    }
}
