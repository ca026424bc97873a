using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Checkers;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>A write, or a batch of several to one partition. One with an idempotency id is sent until a node reports its outcome.</summary>
/// <param name="notes">Get one line for each key.</param>
/// <param name="writes">The writes of the request.</param>
/// <param name="isBatch">It was drawn as one.</param>
/// <param name="first">The first attempt, whose outcome was unknown. Null if this is the first attempt.</param>
internal sealed class WriteCall(ClientNotes notes, IReadOnlyList<ObservedWrite> writes, bool isBatch, WriteCall? first = null) : ClientCall
{
    private const int MaxAttempts = 12;

    public override FrameType Type => FrameType.Write;

    /// <summary>It has an id, and one outcome.</summary>
    public bool IsRepeatable { get; init; }

    private int Attempt { get; init; } = 1;

    public override void GiveUp() => Note(reply: null, isDecided: false, long.MaxValue);

    public override void Record((FrameType Type, byte[] Body)? reply, long nowNs)
    {
        // What refuses this attempt before it is logged says nothing of the earlier ones.
        var error = reply is { Type: FrameType.Error } failed ? ErrorReply.Decode(failed.Body) : null;
        var isDecided = reply is { Type: FrameType.WriteReply } || (error is { Outcome: Outcome.NotApplied } && (first is null || error.Code.IsVerdict()));
        if (!isDecided && IsRepeatable && Attempt < MaxAttempts && error?.Code != KvError.IdExpired)
        {
            Next = new WriteCall(notes, writes, isBatch, first ?? this) { Body = Body, IsRepeatable = true, Attempt = Attempt + 1 };
            return;
        }

        if (isDecided && first is not null) notes.CountToldLater();
        Note(reply, isDecided, nowNs);
    }

    private void Note((FrameType Type, byte[] Body)? reply, bool isDecided, long nowNs)
    {
        var (invokedNs, timeoutMs) = first is null ? (InvokedNs, TimeoutMs) : (first.InvokedNs, first.TimeoutMs);
        var results = reply is { Type: FrameType.WriteReply } answer ? WriteReply.Decode(answer.Body) : [];
        var error = reply is { Type: FrameType.Error } failed ? ErrorReply.Decode(failed.Body) : (ErrorReply?)null;
        for (var i = 0; i < writes.Count; i++)
        {
            var write = writes[i] with { InvokedNs = invokedNs, TimeoutMs = timeoutMs, Batch = isBatch ? $"{notes.Number} {invokedNs}" : null };
            notes.Add(error is { } all ? Ended(write, all, isDecided, nowNs) : i < results.Length ? Ended(write, results[i], nowNs) : write);
        }
    }

    private ObservedWrite Ended(ObservedWrite write, ErrorReply error, bool isDecided, long nowNs) => write with
    {
        CompletedNs = nowNs,
        Outcome = isDecided ? error.Outcome : Outcome.Unknown,
        Error = error.Code,

        // The revision that a failed condition names is that of the record of which it did not hold.
        Revision = error.Code == KvError.ConditionFailed && !(isBatch && write.Condition.Kind == ConditionKind.None) && error.CurrentRevision is { } met
            ? met
            : WireRevision.None,
    };

    private static ObservedWrite Ended(ObservedWrite write, in WriteResult result, long nowNs) => write with
    {
        CompletedNs = nowNs,
        Outcome = result.Outcome,
        Error = result.Error,
        Revision = result.Revision,
        Existed = result.Existed,
        Achieved = result.Achieved,
        Primary = result.Primary,
        AckedBy = result.AckedBy.ToArray(),
    };
}
