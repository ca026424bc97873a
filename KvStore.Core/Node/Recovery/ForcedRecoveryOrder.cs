using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Recovery;

/// <summary>
/// One node's part in a forced recovery (<see cref="ForcedRecoveryPlan"/>). The node stores it first, so that it can finish it after a crash.
/// </summary>
/// <remarks>
/// File <c>cluster.rescue</c>, little-endian: 8 bytes "KVDRESCU", u16 own node id, u16 count, for each partition u16 partition, u16 node, u64 index and
/// u64 time, the content of the file <c>cluster</c>, u64 XXH3-64 of all before.
/// </remarks>
/// <param name="Cluster">The cluster after the recovery.</param>
/// <param name="Self">The node's id in that cluster.</param>
/// <param name="Partitions">The partitions that continue from a single replica, on this node or on another one.</param>
internal sealed record ForcedRecoveryOrder(ClusterFile Cluster, NodeId Self, IReadOnlyList<RecoveredReplica> Partitions)
{
    private const string FileName = "cluster.rescue";
    private const string Remedy = "A 'kvctl cluster recover' has stopped, because it needs this data. If a disk is not mounted, mount it, and restart kvd. "
        + "If the data is permanently lost, stop kvd here, and run 'sudo kvctl cluster recover --lost NAME' on another node, with the name of this one";
    private const int HeadSize = 12;
    private const int EntrySize = 20;

    /// <summary>The partitions that continue from this node's replica.</summary>
    public IEnumerable<RecoveredReplica> Kept => Partitions.Where(partition => partition.Node == Self);

    /// <summary>
    /// Adapts the order to the topology that the node already knows. The node may have learned the order's topology, and even later changes, from a node that
    /// got its order earlier. Returns null if the order is void, because there was another forced recovery since, or the node is no longer a member.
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

        return ClusterFile.TryDecode(rest) is { } cluster && cluster.Topology.Find(self) is not null
            ? new ForcedRecoveryOrder(cluster, self, partitions)
            : null;
    }

    public void Write(IFileSystem files, string directory) => SmallFile.Replace(files, Path.Combine(directory, FileName), Encode());

    /// <summary>Whether an order was written that has not been carried out.</summary>
    public static bool IsPending(IFileSystem files, string directory) => files.FileExists(Path.Combine(directory, FileName));

    /// <summary>Carries out the stored order, if there is one and a newer topology has not made it void. Called while no node runs in the directory.</summary>
    /// <param name="open">Opens the replicas in the directory.</param>
    /// <exception cref="CorruptionException">The order, the store or a record is corrupt. The order stays.</exception>
    /// <exception cref="DiskException">The store is missing, or the disk is full or fails. The order stays.</exception>
    public static void Finish(IFileSystem files, string directory, Func<OfflineReplicas> open)
    {
        if (!IsPending(files, directory)) return;
        var path = Path.Combine(directory, FileName);
        var written = TryDecode(SmallFile.Read(files, path))
            ?? throw new CorruptionException(path, 0, "not a forced recovery file, or its checksum does not match");
        var order = ClusterFile.Read(files, directory) is { } known ? written.After(known) : written;
        order?.CarryOut(files, directory, open);
        Delete(files, directory);
    }

    /// <summary>
    /// Deletes the order after a transient failure, so that the node continues as before and still answers reads. The operator then repeats the command.
    /// Returns false, and keeps the order, if the data is corrupt or the node has already become another member.
    /// </summary>
    /// <param name="failure">The exception of <see cref="Finish"/>.</param>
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
        if (isSuccessor || Partitions.Count > 0) Recover(files, directory, open, self, isSuccessor);
        if (isSuccessor)
        {
            // The WAL is set aside under the previous member's id, as in a rejoin.
            var before = ClusterFile.Read(files, directory)?.Topology.Members.FirstOrDefault(member => member.Incarnation == identity.Incarnation);
            DataReset.SetAside(files, Path.Combine(directory, DataDirectoryInspection.LogName), before?.Id ?? Self);
            identity.Successor(files, directory, self.Incarnation);
        }

        Cluster.Write(files, directory);

        // The operator has decided which data counts. A witness that was still running keeps its id, and would be quarantined again by the first peer.
        StartsFile.ClearWitness(files, directory);
    }

    /// <summary>The cluster counts on this data, so a store that cannot be read must not pass for an empty one.</summary>
    private void Recover(IFileSystem files, string directory, Func<OfflineReplicas> open, ClusterMember self, bool isSuccessor)
    {
        if (!OfflineReplicas.Exist(files, directory) && Kept.Any(kept => kept.TimeMs > 0))
            throw new DiskException("open", Path.Combine(directory, DataDirectoryInspection.StoreName), 2, $"there is no store. {Remedy}");
        try
        {
            using var replicas = open();
            replicas.Recover(Partitions, self);
            if (isSuccessor) replicas.DropAllBut(Partitions);
        }
        catch (CorruptionException corruption)
        {
            throw new CorruptionException(corruption.Path, corruption.Offset, $"{corruption.What}. {Remedy}");
        }
    }
}
