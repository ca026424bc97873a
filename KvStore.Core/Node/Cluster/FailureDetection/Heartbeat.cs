using System.Buffers.Binary;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>A node's claim that it leads a partition in a term, with the end of its log. Term 0 withdraws the claim.</summary>
internal readonly record struct LeaderClaim(PartitionId Partition, Term Term, LogIndex LastIndex, LogIndex Commit)
{
    public bool IsWithdrawn => Term.Value == 0;

    /// <summary>What the claim adds to the digest of the whole list. The digest is a sum, so that it can follow each change of a claim.</summary>
    public ulong Digest()
    {
        var h = (Partition.Value + 1UL) * 0x9E3779B97F4A7C15;
        h = Mix(h ^ Term.Value);
        h = Mix(h ^ LastIndex.Value);
        return Mix(h ^ Commit.Value);
    }

    private static ulong Mix(ulong z)
    {
        z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
        z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
        return z ^ (z >> 31);
    }
}

/// <summary>A partition that the receiver claims to lead, but in which the sender does not follow it. The term is the sender's.</summary>
internal readonly record struct ClaimException(PartitionId Partition, Term Term);

/// <summary>
/// A replica of the sender that is halted or cannot serve a Raft snapshot, and its applied index. A leader that has applied as much repairs it.
/// </summary>
internal readonly record struct HaltedReplica(PartitionId Partition, LogIndex Applied)
{
    /// <summary>No leader can have applied this much, so none repairs the replica. It needs a newer release, not a Raft snapshot.</summary>
    private static readonly LogIndex s_notToBeRepaired = new(ulong.MaxValue);

    public bool NeedsNewerRelease => Applied == s_notToBeRepaired;

    /// <summary>Returns null if the replica is healthy.</summary>
    public static HaltedReplica? Of(ReplicaStatus status) => !status.IsCorrupt
        ? null
        : new HaltedReplica(status.Id, status.Halt is { NeedsNewerRelease: true } ? s_notToBeRepaired : status.Read().Applied);
}

/// <summary>The message that each node sends to each peer, by default ten times a second: it is alive, what it leads, and what it has received.</summary>
/// <remarks>
/// Layout, little-endian: u64 sender boot, u64 receiver boot as the sender knows it (0 = not yet), u64 HLC ticks,
/// i64 the sender's wall clock in ms,
/// i64 sender's clock in ns (s), i64 echo (the newest s of the receiver that had arrived before the claims were read; 0 = none),
/// u64 sequence of the sender's list, u64 base (the list of that sequence plus the changes is the whole list; 0 = the changes are the whole list),
/// u64 digest of the whole list, u64 confirmed (sequence of the receiver's list that the sender holds whole; 0 = none),
/// u64 the sender's log is durable up to this LSN,
/// u32 us from the arrival of what is echoed to this heartbeat, u32 condition of the sender (<see cref="NodeCondition"/>), u32 us to the node
/// nearest to it and back, u32 us that a sync of its log takes,
/// u32 n changes (u16 partition, u64 term, u64 last index, u64 commit), u32 m exceptions (u16 partition, u64 term),
/// u32 k halted replicas of the sender (u16 partition, u64 applied index). Only now and then: u32 h holds (u16 partition, u64 index).
/// </remarks>
internal sealed class Heartbeat
{
    private const int FixedSize = (11 * 8) + (4 * 4);
    private const int ClaimSize = 26;
    private const int PairSize = 10;
    private const int CountSize = 4;

    public ulong SenderBoot { get; set; }

    public ulong ReceiverBoot { get; set; }

    /// <summary>The newest timestamp that the sender has issued or received.</summary>
    public ulong HlcTicks { get; set; }

    /// <summary>The wall clock of the sender's host, right or wrong.</summary>
    public long WallMs { get; set; }

    public long SentNs { get; set; }

    public long EchoNs { get; set; }

    public ulong Sequence { get; set; }

    public ulong BaseSequence { get; set; }

    public ulong Digest { get; set; }

    public ulong ConfirmedSequence { get; set; }

    /// <summary>
    /// The sender's WAL is durable up to this LSN. A later start of the sender must recover at least that much (<see cref="PeerWatermarks"/>).
    /// </summary>
    public Lsn Durable { get; set; }

    /// <summary>
    /// The time from the arrival of <see cref="EchoNs"/> to this heartbeat. It is rounded to microseconds on the wire, like the times of
    /// <see cref="Fitness"/>.
    /// </summary>
    public long EchoHeldNs { get; set; }

    /// <summary>The sender's own assessment of its fitness to lead.</summary>
    public LeaderFitness Fitness { get; set; }

    public List<LeaderClaim> Changes { get; } = [];

    public List<ClaimException> Exceptions { get; } = [];

    /// <summary>The sender's replicas that are halted or cannot serve a Raft snapshot.</summary>
    public List<HaltedReplica> Halted { get; } = [];

    /// <summary>
    /// The sender's holds on the GC horizons of all partitions of which it has data. Most heartbeats omit them (null). If one that has them is lost, a later
    /// one repeats them.
    /// </summary>
    public IReadOnlyList<ReplicaGcHold>? Holds { get; set; }

    /// <summary>When the heartbeat arrived (ns since boot), if it waits for the receiver's next beat. Otherwise null. It is not on the wire.</summary>
    public long? DeferredSinceNs { get; set; }

    private bool HasOnlyTimes => Changes.Count + Exceptions.Count + Halted.Count == 0 && Holds is null && EchoNs != 0 && BaseSequence == Sequence;

    /// <summary>Whether only the times differ from the sender's previous heartbeat, as they do in an idle cluster.</summary>
    public bool Repeats(Heartbeat previous) => HasOnlyTimes && previous.HasOnlyTimes
        && (SenderBoot, ReceiverBoot) == (previous.SenderBoot, previous.ReceiverBoot)
        && (Sequence, ConfirmedSequence) == (previous.Sequence, previous.ConfirmedSequence)
        && (Durable, Fitness.Condition, Fitness.SyncNs) == (previous.Durable, previous.Fitness.Condition, previous.Fitness.SyncNs);

    public void Encode(ByteBuffer buffer)
    {
        var span = buffer.Take(FixedSize + (3 * CountSize) + (Changes.Count * ClaimSize) + ((Exceptions.Count + Halted.Count) * PairSize)
            + (Holds is null ? 0 : CountSize + (Holds.Count * PairSize)));
        ReadOnlySpan<ulong> head =
            [SenderBoot, ReceiverBoot, HlcTicks, (ulong)WallMs, (ulong)SentNs, (ulong)EchoNs, Sequence, BaseSequence, Digest, ConfirmedSequence, Durable.Value];
        foreach (var field in head)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(span, field);
            span = span[8..];
        }

        ReadOnlySpan<uint> shortFields = [Microseconds(EchoHeldNs), (uint)Fitness.Condition, Microseconds(Fitness.RoundTripNs), Microseconds(Fitness.SyncNs)];
        foreach (var field in shortFields)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(span, field);
            span = span[4..];
        }

        span = WriteCount(span, Changes.Count);
        foreach (var claim in Changes)
        {
            BinaryPrimitives.WriteUInt16LittleEndian(span, claim.Partition.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(span[2..], claim.Term.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(span[10..], claim.LastIndex.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(span[18..], claim.Commit.Value);
            span = span[ClaimSize..];
        }

        span = WriteCount(span, Exceptions.Count);
        foreach (var exception in Exceptions) span = WritePair(span, exception.Partition, exception.Term.Value);
        span = WriteCount(span, Halted.Count);
        foreach (var halted in Halted) span = WritePair(span, halted.Partition, halted.Applied.Value);
        if (Holds is null) return;
        span = WriteCount(span, Holds.Count);
        foreach (var hold in Holds) span = WritePair(span, hold.Partition, hold.Index.Value);
    }

    /// <summary>Returns null if the bytes are not a heartbeat.</summary>
    public static Heartbeat? TryDecode(ReadOnlySpan<byte> body)
    {
        if (body.Length < FixedSize) return null;
        var heartbeat = new Heartbeat
        {
            SenderBoot = Field(body, 0),
            ReceiverBoot = Field(body, 1),
            HlcTicks = Field(body, 2),
            WallMs = (long)Field(body, 3),
            SentNs = (long)Field(body, 4),
            EchoNs = (long)Field(body, 5),
            Sequence = Field(body, 6),
            BaseSequence = Field(body, 7),
            Digest = Field(body, 8),
            ConfirmedSequence = Field(body, 9),
            Durable = new Lsn(Field(body, 10)),
            EchoHeldNs = Nanoseconds(body, 0),
            Fitness = new LeaderFitness((NodeCondition)ShortField(body, 1), Nanoseconds(body, 2), Nanoseconds(body, 3)),
        };
        body = body[FixedSize..];
        if (!TryTakeCount(ref body, ClaimSize, out var changes)) return null;
        for (; changes > 0; changes--, body = body[ClaimSize..])
        {
            heartbeat.Changes.Add(new LeaderClaim(
                new PartitionId(BinaryPrimitives.ReadUInt16LittleEndian(body)),
                new Term(BinaryPrimitives.ReadUInt64LittleEndian(body[2..])),
                new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(body[10..])),
                new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(body[18..]))));
        }

        if (!TryTakeCount(ref body, PairSize, out var exceptions)) return null;
        for (; exceptions > 0; exceptions--) heartbeat.Exceptions.Add(new ClaimException(TakePair(ref body, out var term), new Term(term)));
        if (!TryTakeCount(ref body, PairSize, out var halted)) return null;
        for (; halted > 0; halted--) heartbeat.Halted.Add(new HaltedReplica(TakePair(ref body, out var applied), new LogIndex(applied)));
        if (body.IsEmpty) return heartbeat;
        if (!TryTakeCount(ref body, PairSize, out var count)) return null;
        var holds = new ReplicaGcHold[count];
        for (var i = 0; i < holds.Length; i++) holds[i] = new ReplicaGcHold(TakePair(ref body, out var index), new LogIndex(index));
        heartbeat.Holds = holds;
        return heartbeat;
    }

    private static Span<byte> WriteCount(Span<byte> span, int count)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(span, (uint)count);
        return span[CountSize..];
    }

    private static Span<byte> WritePair(Span<byte> span, PartitionId partition, ulong number)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(span, partition.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(span[2..], number);
        return span[PairSize..];
    }

    /// <summary>Returns false if the rest of the body is too short for that many elements.</summary>
    private static bool TryTakeCount(ref ReadOnlySpan<byte> body, int elementSize, out uint count)
    {
        count = 0;
        if (body.Length < CountSize) return false;
        count = BinaryPrimitives.ReadUInt32LittleEndian(body);
        body = body[CountSize..];
        return count <= (uint)body.Length / elementSize;
    }

    private static PartitionId TakePair(ref ReadOnlySpan<byte> body, out ulong number)
    {
        var partition = new PartitionId(BinaryPrimitives.ReadUInt16LittleEndian(body));
        number = BinaryPrimitives.ReadUInt64LittleEndian(body[2..]);
        body = body[PairSize..];
        return partition;
    }

    private static uint Microseconds(long ns) => (uint)Math.Clamp(ns / 1_000, 0, uint.MaxValue);

    private static long Nanoseconds(ReadOnlySpan<byte> body, int number) => ShortField(body, number) * 1_000L;

    private static uint ShortField(ReadOnlySpan<byte> body, int number) => BinaryPrimitives.ReadUInt32LittleEndian(body[((11 * 8) + (number * 4))..]);

    private static ulong Field(ReadOnlySpan<byte> body, int number) => BinaryPrimitives.ReadUInt64LittleEndian(body[(number * 8)..]);
}
