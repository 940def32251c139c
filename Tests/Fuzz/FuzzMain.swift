#if APUS_FUZZ
import FoundationEssentials
import Glibc

private typealias Arguments = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>

@_extern(c, "LLVMFuzzerRunDriver")
private func runLibFuzzer(
    _ count: UnsafeMutablePointer<CInt>,
    _ arguments: UnsafeMutablePointer<Arguments>,
    _ callback: @convention(c) (UnsafePointer<UInt8>?, Int) -> CInt
) -> CInt

/// Runs libFuzzer on the target that `APUS_FUZZ_TARGET` names, after writing its seeds to `./corpus`; else lists the targets.
@main enum FuzzMain {
    private static let target = FuzzTarget.all.first {
        $0.name == ProcessInfo.processInfo.environment["APUS_FUZZ_TARGET"]
    }

    static func main() throws {
        guard let target else {
            for target in FuzzTarget.all { print(target) }
            exit(CommandLine.argc == 1 ? 0 : 64)
        }
        for (index, seed) in try target.seeds().enumerated() {
            try Data(seed).write(to: URL(filePath: "corpus/seed-\(index)"))
        }
        var (count, arguments) = (CommandLine.argc, CommandLine.unsafeArgv)
        let status = runLibFuzzer(&count, &arguments) { start, count in
            _ = FuzzMain.target?.parse(Array(UnsafeBufferPointer(start: start, count: count)))
            return 0
        }
        exit(status)
    }
}
#endif
