using System.Buffers;
using System.Buffers.Binary;
using KvStore.Core.Primitives;
using KvStore.Daemon.Listeners.Http;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.RawHttp2;

namespace KvStore.Tests.Daemon.Listeners;

[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
internal sealed class Http2BacklogTests
{
    private const long Ms = 1_000_000;
    private const int Round = Http2Backlog.CallsPerRound;
    private const byte Continuation = 9;

    private readonly Http2Backlog _backlog = new();
    private readonly ArrayBufferWriter<byte> _sent = new(), _released = new();
    private int _added;
    private int _opened = -1, _finished = -1;
    private long _nowNs;
    private bool _needsBackpressure;

    public Http2BacklogTests() => _sent.Write(Preface);

    [Test]
    public void Calls_wait_for_their_data_and_then_begin_in_rounds()
    {
        Step(opens: 1_000, finishes: 0);
        FramesOf(_released).Count.ShouldBe(Round);
        _backlog.HasReady.ShouldBeFalse();

        Step(opens: 0, finishes: 1_000);
        FramesOf(_released).Count(frame => frame.Type == Headers).ShouldBe(2 * Round);

        while (_backlog.HasReady) Step(0, 0);
        (_released.WrittenCount, _backlog.Bytes).ShouldBe((_sent.WrittenCount, 0));
    }

    [Test]
    public void Header_blocks_and_the_frames_of_each_stream_keep_their_order([Range(1, 10)] int seed)
    {
        var random = new Prng((ulong)seed);
        for (var i = 0; i < 300; i++)
        {
            for (var opens = random.Next(1, 80); opens > 0; opens--) Send(Headers, EndHeaders, _opened += 2);
            var earlier = random.Next(_opened) | 1;
            var kind = random.Next(12);
            if (kind == 0) Send(Settings, 0, 0);
            if (kind == 1) Send(Headers, EndHeaders | EndStream, random.Chance(1, 2) ? earlier : _opened += 2);
            if (kind == 2) Send(Headers, 0, _opened += 2);
            if (kind == 2) Send(Continuation, EndHeaders, _opened);
            if (kind > 2) Send(kind == 3 ? Reset : Data, 0, earlier);
            Deliver(random.Next(_added, _sent.WrittenCount));
        }

        Deliver(_sent.WrittenCount);
        _backlog.ReleaseAll(_released);

        var (sent, released) = (FramesOf(_sent), FramesOf(_released));
        released.SequenceEqual(sent).ShouldBeFalse("no frame has waited");
        released.OrderBy(frame => frame.Stream).ShouldBe(sent.OrderBy(frame => frame.Stream));
        released.Where(frame => frame.Type is not (Data or Reset))
            .ShouldBe(sent.Where(frame => frame.Type is not (Data or Reset)));
        released.Zip(released.Skip(1))
            .ShouldAllBe(pair => pair.Second.Type != Continuation || pair.First.Stream == pair.Second.Stream);
    }

    [Test]
    public void The_head_of_an_oversized_frame_passes_at_once()
    {
        _sent.Write<byte>([0xff, 0xff, 0xff, Data, 0, 0, 0, 0, 1, 7]);

        Deliver(_sent.WrittenCount);

        _released.WrittenSpan.ToArray().ShouldBe(_sent.WrittenSpan.ToArray());
    }

    [TestCase(12_000, 1_000, true, Description = "the client has used up its streams")]
    [TestCase(6_000, 6_000, true, Description = "the calls wait for 1.9 s")]
    [TestCase(3_000, 3_000, false, Description = "a closed loop")]
    [TestCase(6_000, 0, false, Description = "a narrow link")]
    public void Only_a_long_backlog_that_has_stood_for_five_seconds_is_shed(int calls, int withData, bool isShed)
    {
        Step(calls, withData);
        while (_nowNs < 5_000 * Ms) Step(Round, Round).ShouldBeFalse();
        while (_nowNs < 9_000 * Ms) Step(Round, Round).ShouldBe(isShed);

        Step(0, calls - withData);
        while (_backlog.HasReady) Step(0, 0);
        Step(1, 1).ShouldBeFalse();
    }

    [Test]
    public void No_call_begins_under_backpressure()
    {
        Step(opens: 1_000, finishes: 1_000);
        var released = _released.WrittenCount;

        _needsBackpressure = true;
        while (_nowNs < 3_000 * Ms) Step(0, 0).ShouldBeFalse();
        (_backlog.IsPaused, _released.WrittenCount).ShouldBe((true, released));

        _needsBackpressure = false;
        while (_backlog.HasReady) Step(0, 0).ShouldBeFalse();
        (_backlog.IsPaused, _released.WrittenCount).ShouldBe((false, _sent.WrittenCount));
    }

    [Test]
    public void Five_seconds_of_backpressure_are_an_overload()
    {
        _needsBackpressure = true;
        Step(opens: 1_000, finishes: 1_000);

        while (_nowNs < 5_000 * Ms) Step(0, 0).ShouldBeFalse();
        while (_backlog.HasReady) Step(0, 0).ShouldBeTrue();

        _nowNs.ShouldBeLessThan(5_500 * Ms);
    }

    [Test]
    public void After_an_early_refusal_a_long_backlog_is_shed_at_once_until_the_refusals_end()
    {
        var isFlowOverloaded = true;
        _backlog.Refusals.AddRule(stream: 1, () => isFlowOverloaded);
        Call(1, withData: true);
        _backlog.Refusals.AddRule(stream: 1, () => isFlowOverloaded);

        Call(1, withData: true);
        _backlog.Refusals.HasOutput.ShouldBeTrue();
        isFlowOverloaded = false;
        var released = _released.WrittenCount;
        Call(Http2Backlog.MaxCalls + 1, withData: false);
        (_backlog.IsOverloaded, _backlog.MustShed).ShouldBe((true, true));
        _released.WrittenCount.ShouldBe(released, "these calls may be refused, so none begins before its data");

        _backlog.ReleaseAll(_released);
        _nowNs += 3_000 * Ms;
        Call(1, withData: true);
        (_backlog.IsOverloaded, _backlog.MustShed).ShouldBe((false, false));

        void Call(int calls, bool withData)
        {
            while (calls-- > 0) WriteFrame(_sent, Headers, EndHeaders, _opened += 2, HeadersOf("KV/Put", "t"));
            if (withData) Send(Data, EndStream, _opened);
            Deliver(_sent.WrittenCount);
        }
    }

    private static List<(byte Type, int Stream, int Number)> FramesOf(ArrayBufferWriter<byte> bytes) =>
    [
        .. bytes.WrittenSpan[Preface.Length..].ToArray().Chunk(HeadBytes + sizeof(int)).Select(frame =>
            (frame[3], BinaryPrimitives.ReadInt32BigEndian(frame.AsSpan(5)), BitConverter.ToInt32(frame, HeadBytes))),
    ];

    private void Send(byte type, byte flags, int stream) =>
        WriteFrame(_sent, type, flags, stream, BitConverter.GetBytes(_sent.WrittenCount));

    /// <summary>Runs one round of 10 ms, and returns whether its writes are refused.</summary>
    private bool Step(int opens, int finishes)
    {
        while (opens-- > 0) Send(Headers, EndHeaders, _opened += 2);
        while (finishes-- > 0) Send(Data, EndStream, _finished += 2);
        Deliver(_sent.WrittenCount);
        _nowNs += 10 * Ms;
        return _backlog.MustShed;
    }

    private void Deliver(int end)
    {
        var input = new ReadOnlySequence<byte>(_sent.WrittenMemory[_added..end]);
        _added += (int)input.Slice(0, _backlog.Add(input, _nowNs)).Length;
        _backlog.ReleaseRound(_released, _nowNs, _needsBackpressure);
    }
}
