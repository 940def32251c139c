package import HTTPWire

extension RequestPath {
    /// Calls `body` with the normalized path, so that all spellings of a path are equal.
    package static func withNormalized<Result>(
        _ path: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result {
        guard !self.isNormalized(path) else { return body(path) }
        return withUnsafeTemporaryAllocation(byteCount: 2 * path.count, alignment: 1) { memory in
            var path = path
            if DotSegments.arePresent(in: path), let length = DotSegments.writeResolvedPath(path, into: memory) {
                path = UnsafeRawBufferPointer(rebasing: memory[..<length])
            }
            let compared = UnsafeMutableRawBufferPointer(rebasing: memory[path.count...])
            let length = self.writeNormalized(path, into: compared)
            return body(length.map { UnsafeRawBufferPointer(rebasing: compared[..<$0]) } ?? path)
        }
    }
}
