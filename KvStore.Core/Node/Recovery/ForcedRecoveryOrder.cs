using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Recovery;

/// <summary>What a node does when an operator rescues the cluster. It is on the disk first, so a crash does not leave it half done.</summary>
/// <remarks>
/// File <c>cluster.rescue</c>, little-endian: 8 bytes "KVDRESCU", u16 own node id, u16 count, for each partition u16 partition, u16 node, u64 index and
/// u64 time, the content of the file <c>cluster</c>, u64 XXH3-64 of all before.
/// </remarks>
/// <param name="Cluster">As it goes on.</param>
/// <param name="Self">The node's id there.</param>
/// <param name="Partitions">Those that go on from one copy, on this node or on another one.</param>
public sealed record ForcedRecoveryOrder(ClusterFile Cluster, NodeId Self, IReadOnlyList<RecoveredReplica> Partitions)
{
    private const string FileName = "cluster.rescue";
    private const string Remedy = "A 'kvctl cluster recover' has stopped, because it needs this data. If a disk is not mounted, mount it, and restart kvd. "
        + "If the data is lost for good, stop kvd here, and type 'sudo kvctl cluster recover --lost NAME' on another node, with the name of this one";
    private const int HeadSize = 12;
    private const int EntrySize = 20;

    /// <summary>The partitions that go on from this node.</summary>
    public IEnumerable<RecoveredReplica> Kept => Partitions.Where(partition => partition.Node == Self);

    /// <summary>
    /// What there is to do for a node that knows a topology already. It may have heard of this one from a node that had its order earlier, and even of
    /// changes since. Null if the cluster was rescued again meanwhile, or does not want the node any more: then this order is void.
    /// </summary>
    public ForcedRecoveryOrder? After(ClusterFile known)
    {
        if (known.Topology.Version <= Cluster.Topology.Version) return this;
        var isVoid = known.Topology.Version - Cluster.Topology.Version > ForcedRecoveryPlan.SkippedVersions || known.Topology.Find(Self) is null;
        return isVoid ? null : this with { Cluster = known };
    }

    public byte[] Encode()
    {
        var cluster = Cluster.Encode();
        var bytes = new byte[HeadSize + (Partitions.Count * EntrySize) + cluster.Length + 8];
        "KVDRESCU"u8.CopyTo(bytes);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(8), Self.Value);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(10), (ushort)Partitions.Count);
        var at = bytes.AsSpan(HeadSize);
        foreach (var partition in Partitions)
        {
            BinaryPrimitives.WriteUInt16LittleEndian(at, partition.Partition.Value);
            BinaryPrimitives.WriteUInt16LittleEndian(at[2..], partition.Node.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(at[4..], partition.From.Value);
            BinaryPrimitives.WriteUInt64LittleEndian(at[12..], partition.TimeMs);
            at = at[EntrySize..];
        }

        cluster.CopyTo(at);
        return SmallFile.Seal(bytes);
    }

    /// <summary>Null when the bytes are not such an order.</summary>
    public static ForcedRecoveryOrder? TryDecode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeadSize + 8 || !SmallFile.IsIntact(bytes, "KVDRESCU"u8)) return null;
        var self = new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(bytes[8..]));
        var count = BinaryPrimitives.ReadUInt16LittleEndian(bytes[10..]);
        var rest = bytes[HeadSize..^8];
        if (rest.Length < count * EntrySize) return null;
        var partitions = new RecoveredReplica[count];
        for (var i = 0; i < partitions.Length; i++, rest = rest[EntrySize..])
        {
            partitions[i] = new RecoveredReplica(
                new PartitionId(BinaryPrimitives.ReadUInt16LittleEndian(rest)), new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(rest[2..])),
                new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(rest[4..])), BinaryPrimitives.ReadUInt64LittleEndian(rest[12..]));
        }

        return ClusterFile.TryDecode(rest) is { } cluster && cluster.Topology.Find(self) is not null ? new ForcedRecoveryOrder(cluster, self, partitions) : null;
    }

    public void Write(IFileSystem files, string directory) => SmallFile.Replace(files, Path.Combine(directory, FileName), Encode());

    /// <summary>Whether an order was written that has not been carried out.</summary>
    public static bool IsPending(IFileSystem files, string directory) => files.FileExists(Path.Combine(directory, FileName));

    /// <summary>
    /// Does what an order says that was written before, if there is one. Called while no node runs in the directory. The directory's topology may be newer
    /// than the order: then the order may be void.
    /// </summary>
    /// <param name="open">Opens the replicas in the directory.</param>
    /// <exception cref="CorruptionException">The order, the store or a record is damaged. The order stays.</exception>
    /// <exception cref="DiskException">The store is missing, or the disk is full or fails. The order stays.</exception>
    public static void Finish(IFileSystem files, string directory, Func<OfflineReplicas> open)
    {
        if (!IsPending(files, directory)) return;
        var path = Path.Combine(directory, FileName);
        var written = TryDecode(SmallFile.Read(files, path)) ?? throw new CorruptionException(path, 0, "not an order, or its checksum does not match");
        var order = ClusterFile.Read(files, directory) is { } known ? written.After(known) : written;
        order?.CarryOut(files, directory, open);
        Delete(files, directory);
    }

    /// <summary>
    /// After a failure that will pass, a node goes on as before, so that it still answers reads. The order is deleted, and the operator repeats his command.
    /// False if the data is damaged, or if the node is another member already: then the order stays, and so does the node.
    /// </summary>
    /// <param name="failure">Of <see cref="Finish"/>.</param>
    public static bool TryWithdraw(IFileSystem files, string directory, IOException failure)
    {
        if (failure is not (NewerReleaseException or DiskException { IsDiskFull: true } or DiskException { IsShortage: true })) return false;
        var incarnation = NodeIdentity.Peek(files, directory).Incarnation;
        if (ClusterFile.Read(files, directory)?.Topology.Members.Any(member => member.Incarnation == incarnation) != true) return false;
        Delete(files, directory);
        return true;
    }

    private static void Delete(IFileSystem files, string directory)
    {
        files.Delete(Path.Combine(directory, FileName));
        files.SyncDirectory(directory);
    }

    private void CarryOut(IFileSystem files, string directory, Func<OfflineReplicas> open)
    {
        var self = Cluster.Topology.Find(Self)!;
        var identity = NodeIdentity.Peek(files, directory);
        var isSuccessor = self.Incarnation != identity.Incarnation;
        if (isSuccessor || Partitions.Count > 0) GoOn(files, directory, open, self, isSuccessor);
        if (isSuccessor)
        {
            // Under its old number, as any other earlier life.
            var before = ClusterFile.Read(files, directory)?.Topology.Members.FirstOrDefault(member => member.Incarnation == identity.Incarnation);
            DataReset.SetAside(files, Path.Combine(directory, DataDirectoryInspection.LogName), before?.Id ?? Self);
            identity.Successor(files, directory, self.Incarnation);
        }

        Cluster.Write(files, directory);

        // The operator has decided which data counts. A witness that was still running keeps its id, and would be quarantined again by the first peer.
        StartsFile.ClearWitness(files, directory);
    }

    /// <summary>The cluster counts on this data, so a store that cannot be read must not pass for an empty one.</summary>
    private void GoOn(IFileSystem files, string directory, Func<OfflineReplicas> open, ClusterMember self, bool isSuccessor)
    {
        if (!OfflineReplicas.Exist(files, directory) && Kept.Any(kept => kept.TimeMs > 0))
            throw new DiskException("open", Path.Combine(directory, DataDirectoryInspection.StoreName), 2, $"there is no store. {Remedy}");
        try
        {
            using var replicas = open();
            replicas.GoOn(Partitions, self);
            if (isSuccessor) replicas.DropAllBut(Partitions);
        }
        catch (CorruptionException corruption)
        {
            throw new CorruptionException(corruption.Path, corruption.Offset, $"{corruption.What}. {Remedy}");
        }
    }
}
