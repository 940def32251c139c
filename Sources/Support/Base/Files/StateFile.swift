import Glibc

/// A file in the state directory, whose format supplies the codec and checksum; all methods block.
package struct StateFile: Sendable {
    /// What happens to a file that cannot be read; a damaged file is always moved aside.
    package enum Policy: Sendable {
        /// The file stays, and its owner must not replace it.
        case protect
        case moveAside
    }

    package enum FormatError: Error, Equatable {
        case damaged
        /// The file is intact, but only a later release knows its format.
        case newerFormat
    }

    package enum Outcome<Value> {
        case loaded(Value)
        case missing
        case invalid(FormatError)
        case unreadable(String)
    }

    package let path: String
    private let maxSize: Int
    private let policy: Policy
    private let requiresRegularFile: Bool

    package init(path: String, maxSize: Int, ifUnreadable policy: Policy, requiresRegularFile: Bool = true) {
        (self.path, self.maxSize, self.policy) = (path, maxSize, policy)
        self.requiresRegularFile = requiresRegularFile
    }

    /// Returns `DIRECTORY/KIND-NODE` with a suffix; the node's name is encoded, so that it cannot leave the directory.
    package static func path(_ kind: String, node: String, suffix: String = "", in directory: String) -> String {
        "\(directory)/\(kind)-\(PercentEncoding.encode(node))\(suffix)"
    }

    /// Where an unusable file is kept for inspection, since the next save would overwrite it.
    package var damagedPath: String { self.path + ".damaged" }

    /// Reads and decodes the file; unless `isReadOnly` is set, an unusable file is treated as the policy says.
    package func load<Value>(isReadOnly: Bool = false, _ decode: ([UInt8]) throws -> Value?) -> Outcome<Value> {
        let outcome: Outcome<Value> = self.read(decode)
        switch outcome {
        case .loaded, .missing: break
        case .invalid(.damaged): if !isReadOnly { self.moveAside() }
        case .invalid, .unreadable: if !isReadOnly, self.policy == .moveAside { self.moveAside() }
        }
        return outcome
    }

    package func moveAside() { rename(self.path, self.damagedPath) }

    /// Replaces the file atomically, or returns an error message.
    package func replace(with bytes: [UInt8], isPrivate: Bool = true) -> String? {
        do throws(FileOperations.Failure) {
            try FileOperations.replaceAtomically(self.path, with: bytes, isPrivate: isPrivate)
            return nil
        } catch {
            return "\(self.path): \(error.message)"
        }
    }

    private func read<Value>(_ decode: ([UInt8]) throws -> Value?) -> Outcome<Value> {
        do {
            let bytes: [UInt8] = try FileContents(
                path: self.path,
                maxSize: self.maxSize,
                requiresRegularFile: self.requiresRegularFile
            )
            .bytes
            guard bytes.count <= self.maxSize else { return .unreadable("file exceeds \(self.maxSize >> 20) MiB") }
            return try decode(bytes).map { .loaded($0) } ?? .invalid(.damaged)
        } catch let error as FileReadError {
            // If the state directory is not a directory, there is nothing to move aside.
            return error.isMissing || self.policy == .moveAside && error == .system(ENOTDIR)
                ? .missing : .unreadable(error.reason)
        } catch {
            return .invalid(error as? FormatError ?? .damaged)
        }
    }
}

/// The framing of text state files: a header line, the entries, and `end COUNT CHECKSUM`.
package struct LineFraming: Sendable {
    private let header: [UInt8]
    private let checksum: @Sendable ([UInt8]) -> String

    package init(header: String, checksum: @escaping @Sendable ([UInt8]) -> String) {
        (self.header, self.checksum) = (Array(header.utf8), checksum)
    }

    package func encode(_ lines: [[UInt8]]) -> [UInt8] {
        let body: [UInt8] = ([self.header] + lines).flatMap { $0 + [UInt8(ascii: "\n")] }
        return body + "end \(lines.count) \(self.checksum(body))\n".utf8
    }

    package func decode(_ bytes: [UInt8]) throws(StateFile.FormatError) -> ArraySlice<ArraySlice<UInt8>> {
        let lines: [ArraySlice<UInt8>] = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        let last: Int = lines.count - 2
        guard last >= 1, lines[last + 1].isEmpty,
            lines[last].elementsEqual("end \(last - 1) \(self.checksum(Array(bytes[..<lines[last].startIndex])))".utf8)
        else { throw .damaged }
        guard lines[0].elementsEqual(self.header) else { throw .newerFormat }
        return lines[1..<last]
    }
}
