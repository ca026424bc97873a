using System.Text;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Conversion;

/// <summary>A member of a cluster of format 0.</summary>
internal sealed record Format0Member(NodeId Id, ulong Incarnation, string Name);

/// <summary>The file <c>cluster</c> of format 0. Its members and replicas never changed after the cluster was formed.</summary>
/// <param name="Replicas">The three nodes of each partition.</param>
internal sealed record Format0Topology(UInt128 ClusterId, IReadOnlyList<Format0Member> Members, IReadOnlyList<Format0Member[]> Replicas)
{
    public const string FileName = "cluster";
    private const int DocumentOffset = 48;
    private const int ReplicasPerPartition = 3;

    /// <summary>The magic, format version 1 and a reserved zero. Later documents go on with a tag and the length 16.</summary>
    private static ReadOnlySpan<byte> DocumentHead => "KVTP\x01\0\0\0"u8;

    /// <summary>Null if the bytes are not such a file.</summary>
    public static Format0Topology? TryDecode(ReadOnlySpan<byte> file)
    {
        if (file.Length < DocumentOffset + 8 || !SmallFile.IsIntact(file, "KVDCLSTR"u8)) return null;
        var document = file[DocumentOffset..^8];
        if (!SmallFile.IsIntact(document, DocumentHead)) return null;
        try
        {
            var reader = new WireReader(document[DocumentHead.Length..^8]);
            var clusterId = reader.ReadUInt128();
            reader.ReadUInt64(); // the version of the document
            var partitions = reader.ReadUInt32();
            var members = new List<Format0Member>();
            for (int left = reader.ReadUInt16(); left > 0; left--) members.Add(ReadMember(ref reader));
            if (partitions is 0 or > Limits.MaxPartitions || members.DistinctBy(member => member.Id).Count() != members.Count) return null;
            var byId = members.ToDictionary(member => member.Id);
            var replicas = new List<Format0Member[]>();
            while (replicas.Count < partitions)
            {
                if (ReadReplicas(ref reader, byId) is not { } nodes) return null;
                replicas.Add(nodes);
            }

            return reader.Remaining == 0 ? new Format0Topology(clusterId, members, replicas) : null;
        }
        catch (WireException)
        {
            return null;
        }
    }

    private static Format0Member ReadMember(ref WireReader reader)
    {
        var id = new NodeId(reader.ReadUInt16());
        reader.ReadUInt16(); // state and weight
        var member = new Format0Member(id, reader.ReadUInt64(), Encoding.UTF8.GetString(reader.ReadBytes8()));
        reader.ReadBytes8(); // address
        reader.ReadBytes8(); // zone
        return member;
    }

    private static Format0Member[]? ReadReplicas(ref WireReader reader, Dictionary<NodeId, Format0Member> members)
    {
        var nodes = new Format0Member[ReplicasPerPartition];
        for (var i = 0; i < nodes.Length; i++)
        {
            if (!members.TryGetValue(new NodeId(reader.ReadUInt16()), out var member) || nodes.Contains(member)) return null;
            reader.ReadUInt64(); // the replica's id
            nodes[i] = member;
        }

        return nodes;
    }
}
