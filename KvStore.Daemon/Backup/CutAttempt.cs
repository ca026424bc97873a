using KvStore.Core.SnapshotFiles;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Backup;

/// <summary>One attempt to pin all partitions at the same moment. It takes answers, and returns the requests to send.</summary>
/// <remarks>
/// The rounds are Probe, Latch and Release. Each begins when the previous one has all its answers. So between the last
/// two, every latch was granted and none was released: that is the moment of the cut.
/// </remarks>
/// <param name="since">Each partition in the previous file. For a snapshot, they are empty.</param>
/// <param name="limitMs">The longest pause.</param>
internal sealed class CutAttempt(IReadOnlyList<SnapshotPartition> since, ushort limitMs)
{
    private readonly CutReply[] _pins = new CutReply[since.Count];
    private int _awaited = since.Count;

    /// <summary>The current round, or the last one.</summary>
    public CutAction Round { get; private set; } = CutAction.Probe;

    /// <summary>The first failure. An attempt that has ended without one is a cut.</summary>
    public KvException? Failure { get; private set; }

    /// <summary>The export of each partition.</summary>
    public IReadOnlyList<CutReply> Pins => _pins;

    /// <summary>The time of the cut. It is only a label.</summary>
    public ulong AsOfMs { get; private set; }

    public uint PauseUs { get; private set; }

    /// <summary>Returns a request for each partition. Those about an export leave out the partitions that have none.</summary>
    public CutRequest[] ToAll(CutAction action) =>
        [.. Enumerable.Range(0, since.Count).Select(partition => To(action, (ushort)partition))
            .Where(request => request.IsForPrimary || request.Node != 0)];

    /// <summary>Takes the reply to a request, or its failure. The caller must drop the exports after the attempt.</summary>
    public CutRequest[] OnAnswer(CutRequest request, CutReply reply, KvException? failure, ulong nowMs)
    {
        Failure ??= failure;
        if (request.Action == CutAction.Latch) _pins[request.Partition] = reply;
        PauseUs = Math.Max(PauseUs, reply.PauseUs);
        if (--_awaited > 0 || Failure is not null || Round == CutAction.Release) return [];
        Round = Round == CutAction.Probe ? CutAction.Latch : CutAction.Release;
        (_awaited, AsOfMs) = (since.Count, nowMs);
        return ToAll(Round);
    }

    private CutRequest To(CutAction action, ushort partition) => action <= CutAction.Pin
        ? new(action, partition, LimitMs: limitMs, Since: since[partition].Index, SinceLogTime: since[partition].LogTime)
        : new(action, partition, _pins[partition].Node, _pins[partition].Export);
}
