using System.Buffers;
using System.Buffers.Binary;
using KvStore.Protocol.Wire;
using static KvStore.Daemon.Listeners.Http.Http2Frame;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// Refuses the gRPC calls of an overloaded flow in front of Kestrel, where a refusal would cost a third of a write.
/// </summary>
/// <remarks>
/// The listener adds a rule when it refuses a write, or has thousands in progress. For each later call with the same
/// <see cref="CallHeaders"/>, the rule says whether to refuse it. Kestrel must see all headers that use HPACK's dynamic
/// table, so a client that uses the table is asked to stop. A connection without such a load is not affected.
/// </remarks>
internal sealed class EarlyRefusals
{
    private const int MaxRules = 4, MaxOpeningBytes = 1 << 10;

    /// <summary>If the client leaves this much unread, its calls go to Kestrel, and the limits of calls apply.</summary>
    private const int MaxOutputBytes = 128 << 10;

    private readonly Lock _gate = new();
    private volatile FrameBuffer? _output;
    private volatile Rule[] _rules = [];
    private volatile bool _wantsSample;
    private volatile byte[]? _sample;
    private bool _isTableDisabled;
    private int _droppedBytes;

    /// <summary>Whether <see cref="TakeOutput"/> has frames. Any thread.</summary>
    public bool HasOutput => _output is not null;

    /// <summary>The headers and trailers of a refusal, as literals that leave the client's dynamic table alone.</summary>
    private static ReadOnlySpan<byte> Response =>
        "\0\u0007:status\u0003200"u8
        + "\0\u000ccontent-type\u0010application/grpc"u8
        + "\0\u000bgrpc-status\u00018"u8
        + "\0\u000cgrpc-message\u001detcdserver: too many requests"u8;

    /// <summary>The value 0 for SETTINGS_HEADER_TABLE_SIZE.</summary>
    private static ReadOnlySpan<byte> NoDynamicTable => [0, 1, 0, 0, 0, 0];

    /// <summary>Takes each HEADERS frame that opens a stream in Kestrel.</summary>
    public void OnOpened(byte[] opening)
    {
        if (_wantsSample && opening.Length <= MaxOpeningBytes) (_sample, _wantsSample) = (opening, false);
    }

    /// <summary>Offers a rule for the calls that are like the one on this stream. Most offers are dropped. Any thread.</summary>
    /// <param name="tryShed">Returns whether a call with the same headers must be refused now, and counts it.</param>
    public void AddRule(int stream, Func<bool> tryShed)
    {
        lock (_gate)
        {
            // Only one HEADERS frame is sampled at a time. Once a rule is offered for it or a later one, take another.
            var sample = _sample;
            var sampled = sample is null ? 0 : new Http2Frame(sample).Stream;
            if (stream >= sampled) _wantsSample = true;
            if (sample is null || stream != sampled) return;
            if (HeadersOf(sample) is { } headers)
            {
                var others = _rules.Where(rule => !rule.Headers.Matches(headers));
                _rules = [new Rule(headers, tryShed), .. others.Take(MaxRules - 1)];
            }
            else if (!_isTableDisabled)
            {
                _isTableDisabled = true;
                Write(_output ??= new FrameBuffer(), Settings, 0, 0, NoDynamicTable);
            }
        }
    }

    /// <summary>Returns whether the call has a rule. Such a call is unary, so its data follows unasked.</summary>
    public bool MayRefuse(byte[] opening) => RuleOf(opening) is not null;

    /// <summary>Returns true if it has answered the call. The caller then drops both frames.</summary>
    /// <param name="next">The frame that needs the opening. Only a call that is complete with it is refused here.</param>
    public bool TryRefuse(byte[] opening, Http2Frame next)
    {
        var stream = new Http2Frame(opening).Stream;
        if ((next.Type, next.Flags, next.Stream) != (Data, EndStream, stream)) return false;
        if (_output?.Length >= MaxOutputBytes || RuleOf(opening)?.TryShed() != true) return false;
        lock (_gate)
        {
            Write(_output ??= new FrameBuffer(), Headers, EndHeaders | EndStream, stream, Response);
            _droppedBytes += next.PayloadBytes;
        }

        return true;
    }

    /// <summary>Moves the frames for the client to the link, which must be between two frames. One thread at a time.</summary>
    public void TakeOutput(IBufferWriter<byte> link)
    {
        if (!HasOutput) return;
        lock (_gate)
        {
            using var output = _output!;

            // Kestrel returns only the bytes that it has seen to the client's flow-control window.
            Span<byte> increment = stackalloc byte[sizeof(int)];
            BinaryPrimitives.WriteInt32BigEndian(increment, _droppedBytes);
            if (_droppedBytes > 0) Write(link, WindowUpdate, 0, 0, increment);
            link.Write(output.Written);
            (_output, _droppedBytes) = (null, 0);
        }
    }

    /// <summary>Other flags mean that the payload has padding or a priority beside the header block.</summary>
    private static CallHeaders? HeadersOf(byte[] opening) =>
        new Http2Frame(opening).Flags == EndHeaders ? CallHeaders.Of(opening.AsMemory(HeadBytes)) : null;

    private Rule? RuleOf(byte[] opening)
    {
        if (_rules is [] || HeadersOf(opening) is not { } headers) return null;
        foreach (var rule in _rules)
            if (rule.Headers.Matches(headers)) return rule;
        return null;
    }

    private sealed record Rule(CallHeaders Headers, Func<bool> TryShed);
}
