import Base
import Control
import NIOConcurrencyHelpers
import Proxy
import ServiceLifecycle
import Statistics

/// Keeps the top lists of the last minutes and the watches of those who follow requests, and asks the members for theirs.
final class RequestService: Service {
    private static let topics = (requests: MemberQuestions.Topic("requests"), top: MemberQuestions.Topic("top"))
    /// Between two readings of the event loops' counts.
    private static let interval = Duration.seconds(2)
    /// A watch ends when nobody has asked for so long.
    private static let watchTime = Duration.seconds(5)
    private static let watchesMax = 32
    /// Texts of each kind and minute that a member is told.
    private static let toldMax = 100

    private let proxy: ProxyServer
    private let questions: MemberQuestions
    private let minutes = NIOLockedValueBox(TopMinutes())
    private let watches = NIOLockedValueBox<[RequestFilter: (watch: RequestWatch, asked: ContinuousClock.Instant)]>([:])

    init(of proxy: ProxyServer, questions: MemberQuestions) {
        (self.proxy, self.questions) = (proxy, questions)
        questions.answer(Self.topics.requests) { (filter: RequestFilter) in self.own(filter) }
        questions.answer(Self.topics.top) { (_: NoContent) in self.minutes.withLockedValue { $0 }.keeping(Self.toldMax)
        }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while (try? await Task.sleep(for: Self.interval)) != nil {
                await self.readCounts()
                self.watches.withLockedValue { watches in
                    let left = watches.filter { .now - $0.value.asked < Self.watchTime }
                    if left.count < watches.count { self.proxy.use(left.values.map(\.watch)) }
                    watches = left
                }
            }
        }
    }

    private func readCounts() async {
        let traffic = await self.proxy.takeTopTraffic()
        self.minutes.withLockedValue { $0.add(traffic, minute: WallClock.milliseconds / 60_000) }
    }

    /// This node's requests for a watch, which begins with the first question.
    private func own(_ filter: RequestFilter) -> RequestSample {
        let watch = self.watches.withLockedValue { watches -> RequestWatch? in
            let known = watches[filter]?.watch
            guard known != nil || watches.count < Self.watchesMax else { return nil }
            let watch = known ?? RequestWatch(filter)
            watches[filter] = (watch, .now)
            if known == nil { self.proxy.use(watches.values.map(\.watch)) }
            return watch
        }
        var sample = watch?.take() ?? RequestSample()
        sample.isRefused = watch == nil
        return sample
    }
}

extension RequestService: RequestDesk {
    func requests(_ filter: RequestFilter) async -> RequestSample {
        let own = self.own(filter)
        guard !own.isRefused else { return own }
        var samples = await self.questions.ask(Self.topics.requests, filter, for: RequestSample.self).filter {
            !$0.value.isRefused
        }
        samples[self.questions.ownName] = own
        var random = SystemRandomNumberGenerator()
        var all = RequestSample(of: samples, using: &random)
        all.missing = self.questions.missing(among: samples.keys)
        return all
    }

    func top(most: Int) async -> TopReport {
        await self.readCounts()
        let others = await self.questions.ask(Self.topics.top, NoContent(), for: TopMinutes.self)
        let all = others.values.reduce(into: self.minutes.withLockedValue { $0 }) { $0.add($1) }
        return TopReport(all, missing: self.questions.missing(among: others.keys), most: most)
    }
}
