using System.Buffers;
using System.Buffers.Binary;
using KvStore.Core.Node;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Snapshots;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Checksums;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Messages;
using KvStore.Tests.Simulation;
using KvStore.Tests.Storage;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>
/// A whole node that a peer sends changed frames: u8 frame type, u8 request id, u32 length, body, one after the other. Whatever they hold, the
/// node does not fail. A replica may only halt, if they contradict what it has committed. A malformed body may end the connection
/// (<see cref="WireException"/>); what the connection brought before counts.
/// </summary>
internal static class NodeTargets
{
    private const byte CompressedStream = 3;
    private const int HeadBytes = 6;
    private const long AfterEachNs = 20_000_000;
    private const long TimeoutNs = 1_000_000_000;
    private static readonly NodeId Self = new(1);
    private static readonly NodeId Peer = new(2);
    private static readonly PartitionId Target = new(3);

    private static readonly Topology Members = Topology.Form(
        1, 16, [.. Enumerable.Range(1, 3)
            .Select(i => new ClusterMember { Id = new NodeId((ushort)i), Name = $"n{i}", Address = $"h{i}:1", Incarnation = (ulong)i })]);

    public static IEnumerable<IDecoderTarget> All =>
    [
        new DecoderTarget
        {
            Name = "node-peer-frames",
            Covers = ["KvNode.OnPeerFrame", "SnapshotTransfer.Receive", "Heartbeats.Receive", "HealthReporter.Receive", "Forwarder.OnForwarded",
                "Forwarder.OnForwardReply", "PeerBody.TryRead", "AppendFlowControl.TryRead", "FragmentReceiver.Receive", "RaftInbox",
                "GroupConfigSync.Receive", "TopologyGossip.Receive", "Scrubber.Receive"],
            Valid = RandomTalk,
            Read = Listen,
            Checksums = Repair,

            // A node: its log, its engine, and what its replies were built in.
            StatedBytes = 64 << 20,
            BytesPerByte = 1000,
        },
    ];

    /// <summary>Returns the frames of a peer that leads a partition: heartbeats, entries, a snapshot and forwarded requests.</summary>
    private static byte[] RandomTalk(Random random)
    {
        var talk = new ArrayBufferWriter<byte>();
        for (var left = random.Next(1, 5); left > 0; left--)
        {
            switch (random.Next(10))
            {
                case 0:
                    Say(talk, PeerFrame.Heartbeat, 0, Claim(random));
                    break;
                case 1:
                    Say(talk, PeerFrame.Raft, 0, Append(random));
                    break;
                case 2:
                    Snapshot(talk, (byte)random.Next(1, 4), random);
                    break;
                case 5:
                    Fragments(talk, (byte)random.Next(1, 10), Append(random), random);
                    break;
                case 7:
                    Say(talk, PeerFrame.Status, 0, RandomMessages.All.Single(message => message.Name == "StatusReply").Make(random));
                    break;
                case 8:
                    Say(talk, PeerFrame.GroupConfig, 0, [(byte)random.Next(20), 0, .. PeerTargets.RandomConfiguration(random).Encode()]);
                    break;
                case 9:
                    Say(talk, PeerFrame.Topology, 0, Members.Next([.. Members.Members]).Encode());
                    break;
                case 3 or 4:
                    var reply = RandomMessages.All.Where(message => message.Name is "GetReply" or "ScanReply" or "ExplainReply" or "Error")
                        .ElementAt(random.Next(4));
                    Say(talk, PeerFrame.ForwardReply, (byte)random.Next(1, 6), [(byte)Enum.Parse<FrameType>(reply.Name), .. reply.Make(random)]);
                    break;
                default:
                    var request = RandomMessages.All[random.Next(RandomMessages.All.Length)];
                    Say(talk, PeerFrame.Forward, (byte)random.Next(256),
                        PeerTargets.BytesOf(b => ForwardCodec.WriteRequest(b, new NodeId((ushort)random.Next(1, 4)), Enum.Parse<FrameType>(request.Name),
                        50_000_000, new ClientAddress((ulong)random.Next(3), 1), request.Make(random))));
                    break;
            }
        }

        return talk.WrittenSpan.ToArray();
    }

    private static void Say(ArrayBufferWriter<byte> talk, PeerFrame type, byte stream, ReadOnlySpan<byte> body)
    {
        talk.Write([(byte)type, stream]);
        BinaryPrimitives.WriteInt32LittleEndian(talk.GetSpan(4), body.Length);
        talk.Advance(4);
        talk.Write(body);
    }

    private static void Fragments(ArrayBufferWriter<byte> talk, byte number, byte[] append, Random random)
    {
        for (var offset = 0; offset < append.Length;)
        {
            var bytes = Math.Min(random.Next(1, 100), append.Length - offset);
            var fragment = new byte[FragmentSender.HeadBytes + bytes];
            fragment[0] = (byte)PeerFrame.Raft;
            BinaryPrimitives.WriteInt32LittleEndian(fragment.AsSpan(9), append.Length);
            BinaryPrimitives.WriteInt32LittleEndian(fragment.AsSpan(13), offset);
            append.AsSpan(offset, bytes).CopyTo(fragment.AsSpan(FragmentSender.HeadBytes));
            Say(talk, PeerFrame.Fragment, number, fragment);
            offset += bytes;
        }
    }

    private static byte[] Claim(Random random)
    {
        var heartbeat = new Heartbeat { SenderBoot = 1, ReceiverBoot = 1, HlcTicks = 1UL << 50, SentNs = random.Next(), Sequence = 1, ConfirmedSequence = 1 };
        for (var partition = 0; partition < Members.PartitionCount; partition++)
            heartbeat.Changes.Add(new LeaderClaim(new PartitionId((ushort)partition), new Term(1), new LogIndex((ulong)random.Next(3)), LogIndex.Zero));
        heartbeat.Digest = heartbeat.Changes.Aggregate(0UL, (sum, claim) => sum + claim.Digest());
        return PeerTargets.BytesOf(heartbeat.Encode);
    }

    private static byte[] Append(Random random) => PeerTargets.BytesOf(buffer =>
    {
        var count = random.Next(3);
        var start = RaftBatch.Begin(buffer, Target, new RaftMessage
        {
            Type = RaftMessageType.Append,
            From = InitialReplicas.IdOf(Members, Target, Peer),
            To = InitialReplicas.IdOf(Members, Target, Self),
            Term = new Term(1),
            Commit = new LogIndex((ulong)count),
            EntryCount = count,
        });
        for (; count > 0; count--) RaftBatch.AddEntry(buffer, new Term(1), PeerTargets.RandomEntry(random));
        RaftBatch.End(buffer, start);
    });

    private static void Snapshot(ArrayBufferWriter<byte> talk, byte stream, Random random)
    {
        using var sim = new SimEngine(1);
        var source = sim.Engine.CreatePartition(Target, PeerTargets.RandomConfiguration(random).Encode());
        for (var index = 1UL; index <= 4; index++) source.Put(index, $"key{random.Next(20)}", new string('v', random.Next(80)));
        using var export = source.BeginExport();
        Say(talk, PeerFrame.SnapshotBegin, stream,
            [(byte)Target.Value, 0, .. Numbers(InitialReplicas.IdOf(Members, Target, Self).Value, export.State.Index.Value, 1_000)]);
        SayBlock(talk, stream, 0, [.. Numbers(export.State.Index.Value, 1, export.State.LogTime), .. export.Configuration]);
        for (var (more, number) = (true, 1U); more; number++)
        {
            var chunk = new ByteBuffer();
            more = export.Read(chunk, 150);
            SayBlock(talk, stream, number, chunk.Written);
        }
    }

    private static byte[] Numbers(params ulong[] numbers) => [.. numbers.SelectMany(BitConverter.GetBytes)];

    private static void SayBlock(ArrayBufferWriter<byte> talk, byte stream, uint number, ReadOnlySpan<byte> block)
    {
        var end = stream == CompressedStream ? SnapshotTransfer.EndOfCompressedBlock : SnapshotTransfer.EndOfBlock;
        if (stream == CompressedStream)
        {
            var stored = new byte[BlockCodec.MaxStoredBytes(block.Length)];
            var length = BlockCodec.Store(block, BlockKind.Data, compress: true, fileNumber: 0, offset: 0, stored).Length;
            block = stored.AsSpan(0, BlockCodec.MaxStoredBytes(length));
        }

        Say(talk, PeerFrame.SnapshotPart, stream, [.. BitConverter.GetBytes(number), end, .. block]);
    }

    private static Decoded Listen(ReadOnlyMemory<byte> input)
    {
        var world = new SimWorld(1);
        var scheduler = new NodeScheduler(world);
        var told = new List<string>();
        var fatal = new List<Exception>();
        var seams = new NodeSeams(new SimDisk(1), new SimClock(world), scheduler, new Mute(), new Notes(told), new DeafObserver(), new Prng(1), fatal.Add)
        {
            Secret = 1,
        };
        var options =
            new NodeOptions { Shards = 1, WalSegmentBytes = 1 << 20, WalRetentionBytes = 4 << 20, MemTableBytes = 1 << 20, BlockCacheBytes = 1 << 20 };
        var node = KvNode.Open(seams, options, new NodeIdentity(1, 1UL << 32), Self, Members, "/data");
        node.Start();
        try
        {
            foreach (var lane in Enum.GetValues<PeerLane>()) node.OnPeerLane(Peer, lane, true);
            node.OnPeerFrame(Peer, PeerFrame.Heartbeat, 0, Claim(new Random(1)));
            world.RunFor(AfterEachNs);
            var asked = Ask(node, world);
            var delivered = DeliverFrames(node, world, input.Span);
            world.RunFor(TimeoutNs);
            if (fatal.Find(cause => cause is not DivergedLogException) is { } cause) throw new InvalidOperationException("the node stopped", cause);
            if (asked.Find(reply => !reply.IsDone) is { } silent) throw new InvalidOperationException($"request {asked.IndexOf(silent)} was never answered");

            // A Raft configuration may have closed it.
            var status = node.StatusOf(Target)?.Read() ?? default;
            return new Decoded(
                $"{delivered} {status.Role} {status.Term.Value} {status.LastIndex.Value} {status.Applied.Value}",
                [(byte)told.Count, (byte)status.LastIndex.Value, (byte)status.Applied.Value]);
        }
        finally
        {
            scheduler.Kill(); // As a power cut: a node that is to end in order needs a scheduler that runs meanwhile.
        }
    }

    /// <summary>What the node has to ask the peer for: its answers are among what is changed. Whatever it says, every client gets an answer.</summary>
    private static List<SimReply> Ask(KvNode node, SimWorld world)
    {
        var replies = new List<SimReply>();
        foreach (var (type, body) in ((FrameType, byte[])[])
            [
                (FrameType.Get,
                    RandomMessages.Bytes(o => GetRequest.Encode(o, ReadConsistency.Quorum, [new GetKey("a"u8.ToArray()), new GetKey("b"u8.ToArray())]))),
                (FrameType.Explain, RandomMessages.Bytes(new ExplainRequest("a"u8.ToArray()).Encode)),
                (FrameType.Scan, RandomMessages.Bytes(new ScanRequest { Consistency = ReadConsistency.Quorum }.Encode)),
            ])
        {
            var reply = new SimReply();
            var context = new RequestContext { Sink = reply, Id = 1, DeadlineNs = world.NowNs + (TimeoutNs / 2) };
            new RequestFrame { Type = type, Body = body, Context = context }.SubmitTo(node.Coordinator);
            replies.Add(reply);
        }

        return replies;
    }

    private static int DeliverFrames(KvNode node, SimWorld world, ReadOnlySpan<byte> talk)
    {
        var delivered = 0;
        for (; talk.Length >= HeadBytes; delivered++)
        {
            var length = (int)Math.Min(BinaryPrimitives.ReadUInt32LittleEndian(talk[2..]), (uint)(talk.Length - HeadBytes));
            try
            {
                node.OnPeerFrame(Peer, (PeerFrame)talk[0], talk[1], talk.Slice(HeadBytes, length));
            }
            catch (WireException)
            {
                break;
            }

            world.RunFor(AfterEachNs);
            talk = talk[(HeadBytes + length)..];
        }

        return delivered;
    }

    private static void Repair(Span<byte> talk)
    {
        while (talk.Length >= HeadBytes)
        {
            var length = (int)Math.Min(BinaryPrimitives.ReadUInt32LittleEndian(talk[2..]), (uint)(talk.Length - HeadBytes));

            if (talk[0] == (byte)PeerFrame.SnapshotPart && length > 5 + 24) RepairPart(talk.Slice(HeadBytes, length));
            talk = talk[(HeadBytes + length)..];
        }
    }

    /// <summary>The first part of a stream has no checksum of its own, unless it is compressed.</summary>
    private static void RepairPart(Span<byte> part)
    {
        if (part[4] == SnapshotTransfer.EndOfCompressedBlock)
            BinaryPrimitives.WriteUInt64LittleEndian(part[^8..], StableHash.Of(part[5..^8], TableFormat.ChecksumSeed(0, 0)));
        else if (BinaryPrimitives.ReadUInt32LittleEndian(part) > 0)
            BinaryPrimitives.WriteUInt32LittleEndian(part[(5 + 4)..], Crc32C.Of(part[(5 + 8)..]));
    }

    private sealed class Mute : IPeerTransport
    {
        public bool TrySend(NodeId to, PeerLane lane, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body) => true;
    }

    private sealed class Notes(List<string> told) : INodeLog
    {
        public void Info(string message) => told.Add(message);

        public void Warn(string message) => told.Add(message);
    }
}
