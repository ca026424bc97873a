using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Scrub;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Manifest;
using KvStore.Protocol.Wire;
using KvStore.Tests.Node;
using KvStore.Tests.Simulation;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>
/// Files that name things: identity, cluster, the cluster that a node waits for, topology, CURRENT. All end with the XXH3-64 of what stands before.
/// </summary>
internal static class SmallFileTargets
{
    private const string Directory = "/data";

    public static IEnumerable<IDecoderTarget> All =>
    [
        new DecoderTarget
        {
            Name = "topology",
            Covers = [$"{nameof(Topology)}.{nameof(Topology.Decode)}", $"{nameof(TopologyCodec)}.{nameof(TopologyCodec.Decode)}"],
            Valid = random => RandomTopology(random).Encode(),
            Read = bytes => Decoded.Of(Topology.Decode(bytes.Span).Encode()),
            Refuses = [typeof(TopologyException)],
            Checksums = RepairEnd,
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "cluster-file",
            Covers = [$"{nameof(ClusterFile)}.{nameof(ClusterFile.TryDecode)}"],
            Valid = random => new ClusterFile(RandomTopology(random), new byte[ClusterFile.SecretBytes]).Encode(),
            Read = bytes => ClusterFile.TryDecode(bytes.Span) is { } file ? Decoded.Of(file.Encode()) : Decoded.Refused,
            Checksums = RepairCluster,
            RoundTrips = true,
        },
        OnDisk("cluster-file-on-disk", [$"{nameof(ClusterFile)}.{nameof(ClusterFile.Read)}", $"{nameof(SmallFile)}.{nameof(SmallFile.Read)}"], "cluster",
            RepairCluster,
            (disk, random) => new ClusterFile(RandomTopology(random), new byte[ClusterFile.SecretBytes]).Write(disk, Directory),
            disk => ClusterFile.Read(disk, Directory)!.Encode()),
        new DecoderTarget
        {
            Name = "pending-cluster",
            Covers = [$"{nameof(PendingCluster)}.{nameof(PendingCluster.TryDecode)}"],
            Valid = random => RandomPending(random).Encode(),
            Read = bytes => PendingCluster.TryDecode(bytes.Span) is { } pending ? Decoded.Of(pending.Encode()) : Decoded.Refused,
            Checksums = RepairEnd,
            RoundTrips = true,
        },
        OnDisk("pending-cluster-on-disk", [$"{nameof(PendingCluster)}.{nameof(PendingCluster.Read)}"], "cluster.pending", RepairEnd,
            (disk, random) => RandomPending(random).Write(disk, Directory), disk => PendingCluster.Read(disk, Directory)!.Encode()),
        new DecoderTarget
        {
            Name = "rescue-order",
            Covers = [$"{nameof(ForcedRecoveryOrder)}.{nameof(ForcedRecoveryOrder.TryDecode)}",
                $"{nameof(ForcedRecoveryOrder)}.{nameof(ForcedRecoveryOrder.Finish)}"],
            Valid = random => new ForcedRecoveryOrder(
                new ClusterFile(RandomTopology(random), new byte[ClusterFile.SecretBytes]), new NodeId(1),
                [.. Enumerable.Range(0, random.Next(3))
                    .Select(i => new RecoveredReplica(new PartitionId((ushort)i), new NodeId(1), new LogIndex((ulong)random.NextInt64()), 0))]).Encode(),
            Read = bytes => ForcedRecoveryOrder.TryDecode(bytes.Span) is { } order ? Decoded.Of(order.Encode()) : Decoded.Refused,
            Checksums = RepairEnd,
            RoundTrips = true,
        },
        new DecoderTarget
        {
            Name = "survivor",
            Covers = [$"{nameof(Survivor)}.{nameof(Survivor.Decode)}"],
            Valid = random => PeerTargets.BytesOf(new Survivor(
                (ulong)random.NextInt64(), RandomTopology(random), random.Next(2) == 0,
                [.. Enumerable.Range(0, random.Next(3)).Select(i => RandomReplica(new PartitionId((ushort)i), random))]) { LivePeers =
                    [.. Enumerable.Range(1, random.Next(3)).Select(i => (ushort)i)] }.Encode),
            Read = bytes => Decoded.Of(PeerTargets.BytesOf(Survivor.Decode(bytes.Span).Encode)),
            Refuses = [typeof(WireException)],
        },
        OnDisk("identity", [$"{nameof(NodeIdentity)}.{nameof(NodeIdentity.Open)}", $"{nameof(NodeIdentity)}.{nameof(NodeIdentity.Peek)}"], "identity",
            RepairEnd,
            (disk, random) => NodeIdentity.Open(disk, Directory, new Prng((ulong)random.NextInt64())), ReadIdentity),
        OnDisk("peers", ["PeerWatermarks"], PeerWatermarks.FileName, RepairEnd,
            (disk, random) => disk.SetContent($"{Directory}/{PeerWatermarks.FileName}", RandomMarks(random).Encode()), disk =>
                PeerWatermarks.Open(disk, Directory, new NodeNotes()).Encode()),
        OnDisk("starts", [nameof(StartsFile), nameof(KnownStarts), nameof(OldCopyDetector)], StartsFile.FileName, RepairEnd,
            (disk, random) => new StartsFile(RandomStarts(random), new NodeId(1)).Write(disk, Directory), disk =>
                StartsFile.Read(disk, Directory, new NodeNotes()).Encode()),
        OnDisk("scrubs", [nameof(ScrubTimes)], ScrubTimes.FileName, RepairEnd, WriteScrubTimes, disk => ScrubTimes.Open(disk, Directory).Encode()),
        OnDisk("clock", [nameof(ClockFile)], ClockFile.FileName, RepairEnd,
            (disk, random) => new ClockFile((ulong)random.NextInt64(), random.NextInt64()).Write(disk, Directory),
            disk => ClockFile.Read(disk, Directory)?.Encode() ?? []),
        OnDisk("log-tail", [nameof(LogTail)], "0000.tail", RepairEnd,
            (disk, random) => disk.SetContent(
                LogTail.PathOf(Directory, default), new LogTail(default, [(new Term(1), new byte[random.Next(20, 60)])]).Encode()),
            disk => LogTail.Read(disk, Directory, default)?.Encode() ?? []),
        OnDisk("origin", [nameof(OriginFile)], OriginFile.FileName, RepairEnd,
            (disk, random) => new OriginFile((ulong)random.NextInt64(), 3, 1, new Lsn(2)).Write(disk, Directory), disk =>
                OriginFile.Read(disk, Directory)?.Encode() ?? []),
        OnDisk("current", [$"{nameof(CurrentFile)}.{nameof(CurrentFile.Read)}"], CurrentFile.Name, RepairEnd,
            (disk, random) => CurrentFile.Write(disk, Directory, (ulong)random.Next(1000)), disk => BitConverter.GetBytes(CurrentFile.Read(disk, Directory))),
    ];

    /// <summary>The file is read from a disk of its own each time; corruption is a <see cref="CorruptionException"/>.</summary>
    private static DecoderTarget OnDisk(
        string name, string[] covers, string file, DecoderTarget.RepairChecksums repair, Action<SimDisk, Random> write, Func<SimDisk, byte[]> read) => new()
        {
            Name = name,
            Covers = covers,
            Valid = random =>
            {
                var disk = NewDisk();
                write(disk, random);
                return disk.Content($"{Directory}/{file}");
            },
            Read = bytes =>
            {
                var disk = NewDisk();
                disk.SetContent($"{Directory}/{file}", bytes.Span);
                return Decoded.Of(read(disk));
            },
            Refuses = [typeof(CorruptionException), typeof(NewerReleaseException)],
            Checksums = repair,
        };

    private static SimDisk NewDisk()
    {
        var disk = new SimDisk(1);
        disk.CreateDirectory(Directory);
        return disk;
    }

    private static byte[] ReadIdentity(SimDisk disk)
    {
        var seen = NodeIdentity.Peek(disk, Directory);
        var opened = NodeIdentity.Open(disk, Directory, new Prng(1));
        if (opened.Incarnation != seen.Incarnation || opened.Starts != (uint)(seen.Starts + 1))
            throw new InvalidOperationException($"{seen} was opened as {opened}");
        return BitConverter.GetBytes(opened.Incarnation ^ opened.Boot);
    }

    private static Topology RandomTopology(Random random) => Topology.Form(
        (UInt128)random.NextInt64() + 1, 16,
        [.. Enumerable.Range(1, random.Next(3, 6)).Select(i => new ClusterMember
        {
            Id = new NodeId((ushort)i),
            Name = $"n{i}",
            Address = $"host{random.Next(10)}-{i}:1",
            Zone = random.Next(2) == 0 ? "" : $"z{i}",
            Incarnation = (ulong)random.NextInt64(),
        })]);

    private static KnownStarts RandomStarts(Random random) => KnownStarts.Empty.Merge(Enumerable.Range(0, random.Next(5)).Select(
        _ => new AdmittedStart(new NodeId((ushort)random.Next(1, 3)), "n", (ulong)random.NextInt64(), new Lsn((ulong)random.Next(9)),
            new Lsn((ulong)random.Next(9)))));

    private static PeerWatermarks RandomMarks(Random random)
    {
        var marks = PeerWatermarks.Open(NewDisk(), Directory, new NodeNotes());
        for (var peer = 1; peer <= 3; peer++) marks.TryAdmit(new NodeId((ushort)peer), (ulong)random.NextInt64(), new Lsn((ulong)random.NextInt64()), out _);
        return marks;
    }

    private static PendingCluster RandomPending(Random random) => new()
    {
        Address = "host0:7400",
        Invitation = new byte[20],
        Hosts = [.. Enumerable.Range(1, random.Next(1, 6)).Select(i => $"host{i}:7400")],
        Plan = random.Next(2) == 0 ? null : new BootstrapPlan((UInt128)random.NextInt64() + 1, 16 << random.Next(4), random.Next(3, 6), random.Next(2) == 0,
            new byte[ClusterFile.SecretBytes]),
    };

    private static void RepairEnd(Span<byte> input)
    {
        if (input.Length >= 8) BinaryPrimitives.WriteUInt64LittleEndian(input[^8..], StableHash.Of(input[..^8]));
    }

    /// <summary>The topology inside ends before the file's own checksum.</summary>
    private static SurvivingReplica RandomReplica(PartitionId partition, Random random)
    {
        var replica = new SurvivingReplica(partition, new Term(3), new LogIndex((ulong)random.NextInt64()), TimeMs: 7);
        return random.Next(2) == 0
            ? replica
            : replica with { Voter = new ReplicaId(4), Group = RaftConfiguration.Of(new Member(new NodeId(1), 1, new ReplicaId(4))) };
    }

    private static void RepairCluster(Span<byte> input)
    {
        const int documentAt = 16 + ClusterFile.SecretBytes;
        if (input.Length > documentAt + 8) RepairEnd(input[documentAt..^8]);
        RepairEnd(input);
    }

    private static void WriteScrubTimes(SimDisk disk, Random random)
    {
        var times = ScrubTimes.Open(disk, Directory);
        times.Follow([new(0), new(1)], random.NextInt64());
        times.OnScrubbed(new PartitionId((ushort)random.Next(4)), random.NextInt64());
        times.Save(write => write());
    }
}
