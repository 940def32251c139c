import Glibc

/// Searches lines for words and phrases, using libc as a fast prefilter.
enum Words {
    /// Whether `needle` occurs anywhere in `text`; many times faster than `String.contains`.
    static func occurs(_ needle: String, in text: String) -> Bool { strstr(text, needle) != nil }

    /// Whether `needle` occurs in `line` at word boundaries.
    static func contains(_ needle: String, in line: String) -> Bool {
        guard occurs(needle, in: line) else { return false }
        let line = Array(line.utf8)
        let needle = Array(needle.utf8)
        guard let first = needle.first, let last = needle.last, line.count >= needle.count else { return false }
        return (0...(line.count - needle.count)).contains { start in
            let end = start + needle.count
            return line[start] == first && line[start..<end].elementsEqual(needle)
                && !(isWord(first) && start > 0 && isWord(line[start - 1]))
                && !(isWord(last) && end < line.count && isWord(line[end]))
        }
    }

    /// Whether a phrase occurs in any spelling: `real server`, `real-server`, `realServer`, `REAL_SERVER`,
    /// `RealServers`.
    static func containsPhrase(_ phrase: String, in line: String) -> Bool {
        guard self.mayContain(phrase, in: line) else { return false }
        let words = phrase.split(separator: " ").map(String.init)
        let separated = split(line)
        guard separated.count >= words.count else { return false }
        return (0...(separated.count - words.count)).contains { start in
            words.indices.allSatisfy { offset in
                let found = separated[start + offset]
                return found == words[offset] || offset == words.count - 1 && found == words[offset] + "s"
            }
        }
    }

    /// A fast check that each word of the phrase occurs somewhere in the text.
    static func mayContain(_ phrase: String, in text: String) -> Bool {
        let lowerCase = text.lowercased()
        return phrase.lowercased().split(separator: " ").allSatisfy { strstr(lowerCase, String($0)) != nil }
    }

    /// Lower-case words of a line.
    ///
    /// Camel case and `_` separate words; other punctuation separates phrases and counts as a word of its own.
    private static func split(_ line: String) -> [String] {
        var words: [String] = []
        var word = ""
        var previousIsLower = false
        for character in line {
            if !character.isLetter || character.isUppercase && previousIsLower {
                if !word.isEmpty { words.append(word) }
                word = ""
                if character.isPunctuation || character == "=", character != "_", character != "-" {
                    words.append(String(character))
                }
            }
            if character.isLetter { word += character.lowercased() }
            previousIsLower = character.isLowercase
        }
        if !word.isEmpty { words.append(word) }
        return words
    }

    private static func isWord(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"):
            return true
        default:
            return false
        }
    }
}
