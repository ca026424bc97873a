using KvStore.Core.Primitives;
using KvStore.Daemon.Api.Waits;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Api;

internal sealed class WaitSetTests
{
    private const long Never = long.MaxValue;

    [Test]
    public void No_answer_is_older_than_its_request_and_no_wait_sleeps_through_a_change()
    {
        var answers = Enumerable.Range(0, 1_000).Sum(seed => new Interleaving((ulong)seed).Run());

        answers.ShouldBeGreaterThan(5_000);
    }

    [Test]
    public void Idle_waits_share_one_read_in_each_period()
    {
        var (set, reads, answers) = (Watching(), 0, 0);
        for (long nowMs = 0; nowMs < 60_000; nowMs += 10)
        {
            set.Add(WaitAt(nowMs));
            if (set.TickAtMs <= nowMs) answers += set.Tick(nowMs).Unchanged.Count;
            if (set.ReadAtMs > nowMs) continue;
            answers += Read(set, "A", nowMs).Count;
            reads++;
        }

        reads.ShouldBe(5);
        answers.ShouldBeInRange(4_970, 5_000);
    }

    [Test]
    public void A_wait_whose_watch_was_silent_ends_with_a_read_and_not_with_304()
    {
        var (set, wait) = (new WaitSet<Wait>(), WaitAt(0));
        set.Add(wait);
        Read(set, "A", 0).ShouldBeEmpty();

        set.Tick(wait.DueMs).Unchanged.ShouldBeEmpty();

        set.ReadAtMs.ShouldBe(wait.DueMs);
        set.BeginRead(wait.DueMs);
        set.OnReadFailed(wait.DueMs).ShouldBe([wait]);
    }

    [Test]
    public void Each_wait_has_its_own_timeout()
    {
        var set = new WaitSet<Wait>();
        Wait[] waits = [WaitAt(0, timeoutMs: 1_000), WaitAt(0), WaitAt(0, timeoutMs: 30_000)];
        Array.ForEach(waits, set.Add);
        set.BeginRead(0);

        set.ReadTimeoutMs.ShouldBe(5_000);
        set.TickAtMs.ShouldBe(1_000 + WaitSet<Wait>.GraceMs);
        set.Tick(set.TickAtMs).TimedOut.ShouldBe([waits[0]]);
        set.OnReadFailed(5_900).ShouldBe([waits[1]]);
        (set.ReadAtMs, set.ReadTimeoutMs).ShouldBe((5_900, 30_000));
        set.BeginRead(5_900);
        set.OnReadFailed(5_901).ShouldBe([waits[2]]);
    }

    [Test]
    public void A_busy_prefix_whose_page_stays_the_same_is_read_for_a_tenth_of_the_time()
    {
        var (set, readingMs) = (Watching(), 0);
        set.Add(WaitAt(0));
        for (long nowMs = 0; nowMs < 9_000; nowMs += 10)
        {
            set.OnSignal(nowMs);
            if (set.ReadAtMs > nowMs) continue;
            set.BeginRead(nowMs);
            set.OnRead("A", null, nowMs + 10).ShouldBeEmpty();
            readingMs += 10;
        }

        readingMs.ShouldBeInRange(700, 900);
        set.Add(new Wait(["B"], 9_000, 10_000, 5_000));
        set.ReadAtMs.ShouldBeLessThanOrEqualTo(9_000);
    }

    [TestCase(1, 0)]
    [TestCase(1_000, 31)]
    [TestCase(300_000, 256)]
    public void A_wait_never_ends_early_and_only_a_little_late(long waitMs, long slackMs)
    {
        for (var atMs = 0; atMs < 1_000; atMs++)
            (new Wait([], atMs, waitMs, 1).DueMs - atMs - waitMs).ShouldBeInRange(0, slackMs);
    }

    private static Wait WaitAt(long nowMs, long timeoutMs = 5_000) => new(["A"], nowMs, 10_000, timeoutMs);

    private static List<Wait> Read(WaitSet<Wait> set, string tag, long nowMs)
    {
        set.BeginRead(nowMs);
        return set.OnRead(tag, null, nowMs);
    }

    private static WaitSet<Wait> Watching()
    {
        var set = new WaitSet<Wait>();
        set.OnSignal(0);
        Read(set, "A", 0);
        return set;
    }

    /// <param name="version">That of the page when the request arrived.</param>
    private sealed class Request(string known, int version, long nowMs, long waitMs) : Wait([known], nowMs, waitMs, 5_000)
    {
        public int Version => version;
    }

    /// <summary>
    /// One random order of writes, expiries, signals, the steps of reads, and requests of clients that also read on other
    /// nodes. There are only three ETags, so they return.
    /// </summary>
    private sealed class Interleaving(ulong seed)
    {
        private readonly Prng _random = new(seed);
        private readonly WaitSet<Request> _set = new();
        private readonly List<(string Tag, long? ExpiresAtMs)> _versions = [("0", null)];
        private readonly HashSet<Request> _waiting = [];
        private long _nowMs;
        private bool _isWatching;
        private bool _hasSignal;
        private bool _isReading;
        private int? _seen;
        private int _lastRead;
        private int _answers;

        private string Replay => $"seed {seed}; again: ./build.sh quick {nameof(WaitSetTests)}";

        public int Run()
        {
            Action[] steps = [Write, Arrive, Arrive, Watch, Pump, Pump, StepRead, StepRead, StepRead, Advance];
            for (var round = 0; round < 4; round++)
            {
                for (var i = _random.Next(40); i > 0; i--) steps[_random.Next(steps.Length)]();
                Settle();
                _waiting.All(wait => wait.Knows(_versions[^1].Tag)).ShouldBeTrue($"a wait sleeps through a change: {Replay}");
                _waiting.All(wait => wait.DueMs > _nowMs).ShouldBeTrue($"a wait outlasts its time: {Replay}");
            }

            return _answers;
        }

        /// <summary>Outlasts all pauses, expiries and short waits.</summary>
        private void Settle()
        {
            for (var untilMs = _nowMs + 1_500; _nowMs < untilMs; Advance())
            {
                Watch();
                Pump();
                while (_isReading) StepRead();
            }

            _set.ReadAtMs.ShouldBe(Never, Replay);
        }

        private void Write()
        {
            _versions.Add(($"{_random.Next(3)}", _random.Chance(1, 5) ? _nowMs + _random.Next(1, 300) : null));
            _hasSignal |= _isWatching;
        }

        private void Advance()
        {
            _nowMs += _random.Next(200);
            if (_versions[^1].ExpiresAtMs <= _nowMs) _versions.Add(($"{_random.Next(3)}", null));
        }

        private void Arrive()
        {
            var known = _versions[_random.Chance(1, 2) ? ^1 : _random.Next(_versions.Count)].Tag;
            var wait = new Request(known, _versions.Count - 1, _nowMs, _random.Chance(1, 2) ? 50 : 300_000);
            _waiting.Add(wait);
            _set.Add(wait);
        }

        private void Watch()
        {
            if (_hasSignal || !_isWatching) _set.OnSignal(_nowMs);
            (_isWatching, _hasSignal) = (true, false);
        }

        private void Pump()
        {
            if (_set.TickAtMs <= _nowMs) Answer(_set.Tick(_nowMs).Unchanged);
            if (_set.ReadAtMs > _nowMs) return;
            _set.BeginRead(_nowMs);
            _isReading = true;
        }

        private void StepRead()
        {
            if (!_isReading) return;
            if (_seen is not { } seen)
            {
                _seen = _versions.Count - 1;
                return;
            }

            (_isReading, _seen) = (false, null);
            if (_random.Chance(1, 20))
            {
                _waiting.ExceptWith(_set.OnReadFailed(_nowMs));
                return;
            }

            _lastRead = seen;
            Answer(_set.OnRead(_versions[seen].Tag, _versions[seen].ExpiresAtMs, _nowMs));
        }

        private void Answer(List<Request> waits)
        {
            foreach (var wait in waits)
            {
                _waiting.Remove(wait).ShouldBeTrue(Replay);
                _lastRead.ShouldBeGreaterThanOrEqualTo(wait.Version, $"an answer is older than its request: {Replay}");
                if (wait.Knows(_versions[_lastRead].Tag)) wait.DueMs.ShouldBeLessThanOrEqualTo(_nowMs, Replay);
                _answers++;
            }
        }
    }
}
