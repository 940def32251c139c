package import HTTPWire

extension ScriptRule {
    /// Returns the other paths of the code that runs for a path as the request spells it.
    package func aliases(of rawPath: UnsafeRawBufferPointer) -> [PathAlias] {
        guard let script = self.script(for: rawPath)?.name else { return [] }
        let path: [UInt8] = RequestPath.normalized(rawPath)
        let index: [UInt8] = [.slash] + Self.indexFileName.utf8
        let isFallback: Bool = self.fallback?.utf8.elementsEqual(script) == true
        let getsPath: Bool = isFallback && self.fallbackGetsPath
        guard path.starts(with: script) else {
            return [PathAlias(script, routePart: isFallback ? script : index)]
                + (getsPath ? [PathAlias(script + path, routePart: script)] : [])
        }
        let rest: ArraySlice<UInt8> = path.dropFirst(script.count)
        let directory: [UInt8] = Array(script[...(script.lastIndex(of: .slash) ?? 0)])
        let isIndex: Bool = script.suffix(index.count).elementsEqual(index)
        var aliases: [PathAlias] = rest.isEmpty ? [] : [PathAlias(script)]
        if isIndex, rest.isEmpty || !isFallback { aliases.append(PathAlias(directory, routePart: [.slash])) }
        // Frameworks read `/index.php/admin` as `/admin`.
        if isIndex || isFallback, !rest.isEmpty { aliases.append(PathAlias(directory + rest, frontController: script)) }
        if getsPath, !rest.isEmpty, directory.count > 1 {
            aliases.append(PathAlias(Array(rest), frontController: script))
        }
        return aliases
    }
}
