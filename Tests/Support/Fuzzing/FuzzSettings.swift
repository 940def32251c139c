import Synchronization

#if canImport(Glibc)
import Glibc
#elseif canImport(Darwin)
import Darwin
#endif

/// Fuzz test settings from the environment.
package enum FuzzSettings {
    /// The duration of each test in a long run; nil for a normal run.
    static let time: Duration? = number("APUS_LONG_SECONDS").map { .seconds(Int64(clamping: $0)) }
    /// The single seed to replay, if any.
    static let seed = number("APUS_SEED")
    /// Whether a test gets at least all its fixed seeds, which assertions on its coverage need.
    package static let triesAllSeeds: Bool = seed == nil && (time != nil || number("APUS_SIMULATE") == 1)

    /// Writes a line unbuffered, so that a crash cannot lose it.
    static func log(_ line: String) {
        let bytes = Array("\(line)\n".utf8)
        _ = write(2, bytes, bytes.count)
    }

    private static func number(_ name: String) -> UInt64? {
        getenv(name).flatMap { UInt64(String(cString: $0)) }
    }
}

/// Prints the seed of the input that was being tried when the process crashed.
struct CrashSeedReporter {
    /// Never freed: a thread may still point to it when its test is over.
    private let text: UnsafeMutableBufferPointer<UInt8>
    /// Digits of the largest seed, and the line feed.
    private static let digits = 20

    init(_ name: String) {
        let words = Array("crashed: \(name) APUS_SEED=".utf8)
        self.text = .allocate(capacity: words.count + Self.digits + 2)
        _ = self.text.initialize(from: words + [UInt8](repeating: UInt8(ascii: "0"), count: Self.digits) + [10, 0])
        _ = Self.isWatching
    }

    /// Records the seed that this thread is about to run.
    func begin(_ seed: UInt64) {
        var rest = seed
        for index in (self.text.count - 2 - Self.digits..<self.text.count - 2).reversed() {
            self.text[index] = UInt8(ascii: "0") + UInt8(rest % 10)
            rest /= 10
        }
        pthread_setspecific(Self.key, self.text.baseAddress)
        Self.latest.store(UInt(bitPattern: self.text.baseAddress), ordering: .relaxed)
    }

    /// Clears this thread's current seed.
    func end() { pthread_setspecific(Self.key, nil) }

    /// The most recently started input's message, used for crashes on a node's threads.
    private static let latest = Atomic<UInt>(0)

    private static let key: pthread_key_t = {
        var key = pthread_key_t()
        pthread_key_create(&key, nil)
        return key
    }()

    /// Whether crashes are reported; not when a single seed is repeated, so that the runtime's own report is seen.
    private static let isWatching: Bool = {
        guard FuzzSettings.seed == nil else { return false }
        _ = Self.key
        for number in [SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGABRT] {
            signal(number) { number in
                if let note = pthread_getspecific(CrashSeedReporter.key).map(UnsafeRawPointer.init)
                    ?? UnsafeRawPointer(bitPattern: CrashSeedReporter.latest.load(ordering: .relaxed))
                {
                    _ = write(2, note, strlen(note.assumingMemoryBound(to: CChar.self)))
                }
                // The process crashes once more, now with the default action.
                signal(number, SIG_DFL)
            }
        }
        return true
    }()
}
