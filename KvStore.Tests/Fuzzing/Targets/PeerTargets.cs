using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Requests.Data;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Scrub;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Messages;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>The peer messages. Their decoders refuse bad input without an exception.</summary>
internal static class PeerTargets
{
    public static IEnumerable<IDecoderTarget> All =>
    [
        new DecoderTarget
        {
            Name = "peer-raft",
            Covers = [$"{nameof(RaftBatch)}.{nameof(RaftBatch.TryTake)}", $"{nameof(RaftBatch)}.{nameof(RaftBatch.TryDecode)}",
                $"{nameof(RaftBatch)}.{nameof(RaftBatch.TryTakeEntry)}"],
            Valid = Messages,
            Read = ReadMessages,
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "peer-heartbeat",
            Covers = [$"{nameof(Heartbeat)}.{nameof(Heartbeat.TryDecode)}", "PeerClaims.Apply"],
            Valid = random => BytesOf(RandomHeartbeat(random).Encode),
            Read = ReadHeartbeat,
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "peer-digest",
            Covers = [$"{nameof(ReplicaReport)}.{nameof(ReplicaReport.TryDecode)}"],
            Valid = random => BytesOf(
                new ReplicaReport(new PartitionId(7), new LogIndex(9), random.Next(2) == 0, random.Next(2) == 0 ? null : (UInt128)random.NextInt64()).Encode),
            Read = bytes => ReplicaReport.TryDecode(bytes.Span) is { } report ? Decoded.Of(BytesOf(report.Encode)) : Decoded.Refused,
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "peer-divergence",
            Covers = [$"{nameof(DivergenceNotice)}.{nameof(DivergenceNotice.TryDecode)}"],
            Valid = random => BytesOf(new DivergenceNotice(new PartitionId(7), new ReplicaId((ulong)random.NextInt64()), new LogIndex(9)).Encode),
            Read = bytes => DivergenceNotice.TryDecode(bytes.Span) is { } notice ? Decoded.Of(BytesOf(notice.Encode)) : Decoded.Refused,
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "peer-forward",
            Covers = [$"{nameof(ForwardCodec)}.{nameof(ForwardCodec.TryReadRequest)}", $"{nameof(ForwardCodec)}.{nameof(ForwardCodec.TryReadReply)}"],
            Valid = random =>
                BytesOf(buffer => ForwardCodec.WriteRequest(buffer, new NodeId((ushort)random.Next(1, 4)), FrameType.Get, random.NextInt64(),
                    new ClientAddress((ulong)random.NextInt64(), (ushort)random.Next()), RandomMessages.All[5].Make(random))),
            Read = ReadForward,
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "peer-forward-author",
            Covers = [$"{nameof(ForwardCodec)}.{nameof(ForwardCodec.TakeAuthor)}"],
            Valid = random => BytesOf(buffer => ForwardCodec.WriteAuthor(buffer, new Author(AuthorKind.Token, new string('t', random.Next(1, 30)), "h"))),
            Read = ReadAuthor,
        },
        new DecoderTarget
        {
            Name = "peer-read-indexes",
            Covers = [$"{nameof(ReplicaTerm)}.{nameof(ReplicaTerm.Decode)}"],
            Valid = random => RandomBytes(random, 26 * random.Next(1, 5)),
            Read = body => Decoded.Of(BytesOf(buffer => ReplicaTerm.Encode(buffer, ReplicaTerm.Decode(body.Span)))),
            Refuses = [typeof(WireException)],
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "peer-scan-share",
            Covers = [$"{nameof(PartitionSet)}.{nameof(PartitionSet.Read)}"],
            Valid = random => RandomBytes(random, 8),
            Read = bits => Decoded.Of(PartitionSet.Read(bits.Span, 64).Bits.ToArray()),
            Refuses = [typeof(WireException)],
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "peer-arrival",
            Covers = [$"{nameof(JoinApplication)}.{nameof(JoinApplication.Decode)}"],
            Valid = random =>
                RandomMessages.Bytes(
                    new JoinApplication { Proof = RandomBytes(random, 20), Incarnation = (ulong)random.NextInt64(), Name = "n2", Address = "b:7400",
                    Reached = [1, 2], BlockedReason = "n2 cannot reach n3", Members = random.Next(2) == 0 ? [] : ["a:7400", "b:7400"] }.Encode),
            Read = bytes => Decoded.Of(RandomMessages.Bytes(JoinApplication.Decode(bytes.Span).Encode)),
            Refuses = [typeof(WireException)],
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "peer-welcome",
            Covers = [$"{nameof(JoinAnswer)}.{nameof(JoinAnswer.Decode)}"],
            Valid = random =>
                RandomMessages.Bytes(
                    new JoinAnswer { ClusterFile = RandomBytes(random, 50), Size = 3, Arrived = [new BootstrapCandidate(7, "n1", "a:7400")],
                    BlockedReason = "n2 cannot reach n3" }.Encode),
            Read = bytes => Decoded.Of(RandomMessages.Bytes(JoinAnswer.Decode(bytes.Span).Encode)),
            Refuses = [typeof(WireException)],
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "raft-configuration",
            Covers = [$"{nameof(RaftConfiguration)}.{nameof(RaftConfiguration.Decode)}"],
            Valid = random => RandomConfiguration(random).Encode(),
            Read = bytes => Decoded.Of(RaftConfiguration.Decode(bytes.Span).Encode()),
            Refuses = [typeof(FormatException)],
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "log-entry",
            Covers = [$"{nameof(EntryHeader)}.{nameof(EntryHeader.Read)}", nameof(EntryOperations), nameof(EntryId), nameof(WriteOperationView),
                nameof(MergeHead)],
            Valid = RandomEntry,
            Read = ReadEntry,
            Refuses = [typeof(InvariantException), typeof(WireException)],
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "conflict",
            Covers = [$"{nameof(Conflict)}.{nameof(Conflict.Decode)}"],
            Valid = random =>
                RandomMessages.Bytes(
                    new Conflict { Reason = ConflictReason.LaterWrite, Ticks = (ulong)random.NextInt64(), Node = 3, Key = RandomBytes(random, 9),
                    Value = RandomBytes(random, 20) }.Encode),
            Read = bytes => Decoded.Of(RandomMessages.Bytes(Conflict.Decode(bytes.Span).Encode)),
            Refuses = [typeof(WireException)],
        },
        new DecoderTarget
        {
            Name = "log-entry-of-peer",
            Covers = [$"{nameof(EntryCheck)}.{nameof(EntryCheck.IsWellFormed)}"],
            Valid = RandomEntry,
            Read = entry => EntryCheck.IsWellFormed(entry.Span) ? UseEntry(entry) : Decoded.Refused,
            RoundTrips = true,
        },
    ];

    public static byte[] BytesOf(Action<ByteBuffer> encode)
    {
        var buffer = new ByteBuffer();
        encode(buffer);
        return buffer.Written.ToArray();
    }

    public static RaftConfiguration RandomConfiguration(Random random) =>
        new(Members(random, 3, 0), Members(random, random.Next(2) * 3, 10), Members(random, random.Next(2), 20), new LogIndex((ulong)random.Next()));

    /// <summary>An entry of any kind, as a leader makes it.</summary>
    public static byte[] RandomEntry(Random random)
    {
        if (random.Next(10) == 0) return EtcdHistoryTrimEntry.Of(random.Next(100), DeletedRanges.At(random.Next(9)), [EtcdHistoryRow.KeyOf(random.Next(9))]);
        if (random.Next(10) == 0) return KeyHistoryPolicyEntry.Of(RandomHistories.Policies(random));
        if (random.Next(10) == 0) return KeyHistoryTrimEntry.Of([(RandomBytes(random, random.Next(1, 9)), new KeyHistoryCutoff(random.NextInt64(), 7))]);
        var kind = (EntryKind)random.Next(6);
        return BytesOf(buffer =>
        {
            var hasId = kind == EntryKind.Write && random.Next(2) == 0;
            new EntryHeader(kind, !hasId && random.Next(2) == 0, new NodeId((ushort)random.Next(65536)), (ulong)random.NextInt64()) { HasId = hasId }.Write(
                buffer.Take(EntryHeader.Size));
            if (kind == EntryKind.Configuration) buffer.Append(RandomConfiguration(random).Encode());
            if (kind == EntryKind.Merge) buffer.Append(RandomBytes(random, MergeHead.End - EntryHeader.Size));
            if (kind == EntryKind.GcHorizon) buffer.Append(RandomBytes(random, GcHorizonEntry.Size - EntryHeader.Size));
            if (kind is not (EntryKind.Write or EntryKind.Merge)) return;
            if (hasId) AddId(buffer, random);
            var count = random.Next(1, 5);
            BitConverter.TryWriteBytes(buffer.Take(2), (ushort)count);
            for (; count > 0; count--) AddOperation(buffer, random, hasConditions: kind == EntryKind.Write);
            if (random.Next(4) == 0) buffer.Append(new KeyHistoryNote(RandomHistories.Author(random)).Encode());
        });
    }

    private static void AddId(ByteBuffer buffer, Random random)
    {
        var id = RandomBytes(random, random.Next(9, 65));
        var part = new byte[EntryHeader.Size + EntryId.SizeFor(id)];
        new EntryId(id, (ulong)random.NextInt64()).Write(part);
        buffer.Append(part.AsSpan(EntryHeader.Size));
    }

    private static void AddOperation(ByteBuffer buffer, Random random, bool hasConditions)
    {
        var operation = RandomMessages.Operation(random) with { Key = RandomBytes(random, random.Next(1, 40)) };
        if (operation.Kind != WriteKind.Put) operation = operation with { Value = default };
        if (!hasConditions) operation = operation with { Condition = default, Kind = operation.Kind == WriteKind.Check ? WriteKind.Delete : operation.Kind };
        buffer.Append(WriteRequestView.Decode(BytesOf(request => WriteRequest.Encode(request, WriteMode.Strong, [operation]))).Operations);
    }

    private static Decoded ReadEntry(ReadOnlyMemory<byte> input)
    {
        var header = EntryHeader.Read(input.Span);
        var buffer = new ByteBuffer();
        header.Write(buffer.Take(EntryHeader.Size));
        if (header.Kind is not (EntryKind.Write or EntryKind.Merge))
            return new Decoded($"{header.Kind}", [.. buffer.Written, .. input.Span[EntryHeader.Size..]]);
        var isMerge = header.Kind == EntryKind.Merge;
        var count = (ushort)EntryOperations.CountIn(input.Span, isMerge ? MergeHead.OperationsAt : EntryOperations.StartOf(input.Span));
        if (isMerge)
        {
            var head = new byte[MergeHead.End];
            MergeHead.Read(input.Span).Write(head);
            buffer.Append(head.AsSpan(EntryHeader.Size));
        }
        else buffer.Append(input.Span.Slice(EntryHeader.Size, EntryId.SizeIn(input.Span)));

        BitConverter.TryWriteBytes(buffer.Take(sizeof(ushort)), count);
        var operations = isMerge ? EntryOperations.OfMerge(input.Span) : EntryOperations.Of(input.Span);
        foreach (var operation in operations) buffer.Append(operation.Encoded);
        if (KeyHistoryNote.IsWellFormed(operations.Trailer) && KeyHistoryNote.Of(operations).Author is not null) buffer.Append(operations.Trailer);
        return new Decoded($"{count}", buffer.Written.ToArray());
    }

    /// <summary>What was found well-formed can be read without an exception, and nothing of it is left over.</summary>
    private static Decoded UseEntry(ReadOnlyMemory<byte> entry)
    {
        if (EntryCheck.UnknownOf(entry.Span) is { } unknown) return new Decoded(unknown, entry.ToArray());
        if (EntryHeader.Read(entry.Span).Kind == EntryKind.Configuration) RaftConfiguration.Decode(entry.Span[EntryHeader.Size..]);
        if (EntryHeader.Read(entry.Span).Kind == EntryKind.GcHorizon) GcHorizonEntry.IndexIn(entry.Span);
        var decoded = ReadEntry(entry);
        return decoded.Meaning!.Length == entry.Length ? decoded : throw new InvalidOperationException("bytes are left over");
    }

    private static System.Collections.Immutable.ImmutableArray<Member> Members(Random random, int count, int from) =>
        [.. Enumerable.Range(from + 1, count).Select(i => new Member(new NodeId((ushort)i), (ulong)random.NextInt64(), new ReplicaId((ulong)i)))];

    private static byte[] Messages(Random random) => BytesOf(buffer =>
    {
        for (var left = random.Next(1, 4); left > 0; left--)
        {
            var entries = random.Next(4);
            var start = RaftBatch.Begin(buffer, new PartitionId((ushort)random.Next(16)), RandomMessage(random, entries));
            for (; entries > 0; entries--) RaftBatch.AddEntry(buffer, new Term((ulong)random.Next(5)), RandomBytes(random, random.Next(60)));
            RaftBatch.End(buffer, start);
        }
    });

    private static RaftMessage RandomMessage(Random random, int entries) => new()
    {
        Type = (RaftMessageType)random.Next(10),
        Reject = (RejectReason)random.Next(3),
        Transfer = random.Next(2) == 0,
        From = new ReplicaId((ulong)random.NextInt64()),
        To = new ReplicaId((ulong)random.NextInt64()),
        Term = new Term((ulong)random.Next(100)),
        Index = new LogIndex((ulong)random.Next(100)),
        LogTerm = new Term((ulong)random.Next(100)),
        Commit = new LogIndex((ulong)random.Next(100)),
        Hint = new LogIndex((ulong)random.Next(100)),
        Context = (ulong)random.NextInt64(),
        EntryCount = entries,
    };

    private static Decoded ReadMessages(ReadOnlyMemory<byte> input)
    {
        var (buffer, one) = (new ByteBuffer(), new ByteBuffer());
        var batch = input.Span;
        var count = 0;
        while (RaftBatch.TryTake(ref batch, out var partition, out var bytes))
        {
            if (!RaftBatch.TryDecode(bytes, out var message, out var entries)) continue;
            count++;
            one.Clear();
            var start = RaftBatch.Begin(one, partition, message);
            if (!TakeEntries(one, entries, message.EntryCount)) continue;
            RaftBatch.End(one, start);
            buffer.Append(one.Written);
        }

        return new Decoded($"{count}", buffer.Written.ToArray());
    }

    private static bool TakeEntries(ByteBuffer buffer, ReadOnlySpan<byte> entries, int count)
    {
        for (; count > 0; count--)
        {
            if (!RaftBatch.TryTakeEntry(ref entries, out var term, out var payload)) return false;
            RaftBatch.AddEntry(buffer, term, payload);
        }

        return true;
    }

    private static Heartbeat RandomHeartbeat(Random random)
    {
        var heartbeat = new Heartbeat
        {
            SenderBoot = (ulong)random.Next(3),
            ReceiverBoot = (ulong)random.Next(3),
            HlcTicks = (ulong)random.NextInt64(),
            WallMs = random.NextInt64(),
            SentNs = random.NextInt64(),
            EchoNs = random.NextInt64(),
            Sequence = (ulong)random.Next(10),
            BaseSequence = (ulong)random.Next(2),
            ConfirmedSequence = (ulong)random.Next(10),
            EchoHeldNs = random.NextInt64(),
            Fitness = new LeaderFitness((NodeCondition)random.Next(32), random.NextInt64(), random.NextInt64()),
        };
        for (var i = random.Next(5); i > 0; i--)
            heartbeat.Changes.Add(new LeaderClaim(new PartitionId((ushort)random.Next(16)), new Term((ulong)random.Next(5)), new LogIndex(9), new LogIndex(8)));
        for (var i = random.Next(5); i > 0; i--) heartbeat.Exceptions.Add(new ClaimException(new PartitionId((ushort)random.Next(16)), new Term(7)));
        for (var i = random.Next(5); i > 0; i--) heartbeat.Halted.Add(new HaltedReplica(new PartitionId((ushort)random.Next(16)), new LogIndex(3)));
        if (random.Next(2) == 0) heartbeat.Holds =
            [.. Enumerable.Range(0, random.Next(5)).Select(_ => new ReplicaGcHold(new PartitionId((ushort)random.Next(16)), new LogIndex(2)))];
        heartbeat.Digest = heartbeat.Changes.Aggregate(0UL, (sum, claim) => sum + claim.Digest());
        return heartbeat;
    }

    private static Decoded ReadHeartbeat(ReadOnlyMemory<byte> input)
    {
        if (Heartbeat.TryDecode(input.Span) is not { } heartbeat) return Decoded.Refused;
        var isWhole = new PeerClaims(16).Apply(heartbeat);
        return new Decoded($"{isWhole} {heartbeat.Changes.Count} {heartbeat.Exceptions.Count} {heartbeat.Halted.Count}", BytesOf(heartbeat.Encode));
    }

    private static Decoded ReadAuthor(ReadOnlyMemory<byte> input)
    {
        var rest = input.Span;
        if (ForwardCodec.TakeAuthor(ref rest) is not { } author) return Decoded.Refused;
        if (input.Length - rest.Length < 6 + author.Name.Length + author.Host.Length) throw new InvalidOperationException("the author is not taken");
        return Decoded.Of(BytesOf(buffer => ForwardCodec.WriteAuthor(buffer, author)));
    }

    private static Decoded ReadForward(ReadOnlyMemory<byte> input)
    {
        ForwardCodec.TryReadReply(input.Span, out var replyType, out var reply);
        if (!ForwardCodec.TryReadRequest(input.Span, out var to, out var type, out var remainingNs, out var client, out var body)) return Decoded.Refused;
        if (replyType != type || reply.Length != body.Length + 20) throw new InvalidOperationException("request and reply begin with the type");
        var bytes = body.ToArray();
        return Decoded.Of(BytesOf(buffer => ForwardCodec.WriteRequest(buffer, to, type, remainingNs, client, bytes)));
    }

    private static byte[] RandomBytes(Random random, int count)
    {
        var bytes = new byte[count];
        random.NextBytes(bytes);
        return bytes;
    }
}
