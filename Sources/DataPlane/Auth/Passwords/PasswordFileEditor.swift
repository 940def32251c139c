package import Base

/// Edits one user in an `htpasswd` file, preserving the other lines.
package enum PasswordFileEditor {
    /// Sets or removes a user's password.
    ///
    /// - Parameters:
    ///   - file: The current contents, in the format of ``PasswordTable``.
    ///   - user: The user name.
    ///   - hash: The new hash; nil removes the user.
    /// - Returns: The new contents; nil if the user to remove does not exist.
    package static func updating(_ file: TextFile, user: String, hash: PasswordHash?) -> [UInt8]? {
        let linePrefix = Array("\(user):".utf8)
        var exists = false
        var lines: [[UInt8]] = []
        for line in file.lines {
            guard line.starts(with: linePrefix) else {
                lines.append(Array(line))
                continue
            }
            // Drop duplicates, since only a user's first line is used.
            if !exists, let hash { lines.append(linePrefix + Array(hash.encodedHash.utf8)) }
            exists = true
        }
        guard exists || hash != nil else { return nil }
        if !exists, let hash { lines.append(linePrefix + Array(hash.encodedHash.utf8)) }
        return lines.reduce(into: []) { $0 += $1 + [UInt8(ascii: "\n")] }
    }
}
