/// Runs a node with these routes on listener `web`, and a pool with one backend per name.
///
/// `listener` and `pool` take extra keys in YAML flow syntax, such as `keepalive: 0`.
func serve<Result>(
    routes: [String],
    pools: KeyValuePairs<String, Backend>,
    listener: String = "",
    pool: String = "",
    rest: String = "",
    _ body: (RunningNode) async throws -> Result
) async throws -> Result {
    let yaml = """
        listeners:
          web:
            address: "127.0.0.1:0"
            \(listener)
            routes:
        \(routes.map { "      - \($0)" }.joined(separator: "\n"))
        pools:
        \(pools.map { "  \($0): {backends: [\"\($1.address)\"]\(pool.isEmpty ? "" : ", \(pool)")}" }.joined(separator: "\n"))
        \(rest)
        """
    return try await serve(yaml: yaml, stopping: pools.map(\.value), body)
}

/// Runs two chained proxy hops with HTTP/2 between them.
func serveByTwoNodes<Result>(
    _ backend: Backend,
    _ body: (RunningNode) async throws -> Result
) async throws -> Result {
    let directory = try PrivateDirectory()
    defer { directory.remove() }
    let yaml = """
        listeners:
          web: {address: "127.0.0.1:0", pool: inner}
          inner: {address: "unix:\(directory.path)/inner", pool: main}
        pools:
          inner: {protocol: h2, backends: ["unix:\(directory.path)/inner"]}
          main: {backends: ["\(backend.address)"]}
        """
    return try await serve(yaml: yaml, stopping: [backend], body)
}
