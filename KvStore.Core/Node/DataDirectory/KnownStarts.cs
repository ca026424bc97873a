using System.Buffers;
using System.Collections.Immutable;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>A start of a member that another member has admitted.</summary>
/// <param name="Name">The member's name. It outlives the member, which gets another number when it rejoins. Empty if it is not known.</param>
/// <param name="Recovered">The last LSN that the start found in its WAL.</param>
/// <param name="Durable">The greatest LSN that it has reported as durable.</param>
/// <param name="Acknowledged">What <paramref name="Durable"/> was when an operator last acknowledged an old copy of this member.</param>
internal readonly record struct AdmittedStart(NodeId Node, string Name, ulong Boot, Lsn Recovered, Lsn Durable, Lsn Acknowledged = default)
{
    public ulong Number => NodeIdentity.StartsOf(Boot);

    /// <summary>
    /// Whether this start lacked what another one had made durable. A start finds everything that earlier starts have synced, and no two starts have the
    /// same number, unless one of them ran on a stale clone.
    /// </summary>
    public bool LostWritesOf(AdmittedStart other) =>
        Node == other.Node && Boot != other.Boot && Number >= other.Number && Recovered < other.Durable && IsUnacknowledged && other.IsUnacknowledged;

    private bool IsUnacknowledged => Durable > Acknowledged;
}

/// <summary>
/// The starts that members have admitted. Two of them can prove that a member took part in the cluster on a stale clone of its data. Different nodes usually
/// know these two, so the nodes exchange their histories. The value is immutable, and merges give the same result in any order.
/// </summary>
/// <remarks>Encoding: a list, each element u16 node, string name, u64 boot, u64 recovered LSN, u64 durable LSN, u64 acknowledged LSN.</remarks>
internal sealed class KnownStarts
{
    public static readonly KnownStarts Empty = new([]);

    internal const int StartsPerNode = 32;
    internal const int FormerMembers = 16;

    private KnownStarts(ImmutableArray<AdmittedStart> starts)
    {
        Starts = starts;
        OldCopies = [.. from node in starts.GroupBy(start => start.Node) from late in node from lost in node where late.LostWritesOf(lost) select (late, lost)];
    }

    /// <summary>By node, and then the newest first.</summary>
    public ImmutableArray<AdmittedStart> Starts { get; }

    /// <summary>The proofs that no operator has acknowledged: a start, and the one whose state it lacked.</summary>
    public ImmutableArray<(AdmittedStart Late, AdmittedStart Lost)> OldCopies { get; }

    /// <summary>The names of the members in <see cref="OldCopies"/>.</summary>
    public IReadOnlyList<string> OnOldCopies =>
        [.. OldCopies.Select(proof => FirstName([proof.Late, proof.Lost]) is { Length: > 0 } name ? name : $"node {proof.Late.Node.Value}").Distinct()];

    public KnownStarts Merge(IEnumerable<AdmittedStart> others) => new(
    [
        .. Starts.Concat(others).GroupBy(start => (start.Node, start.Boot)).Select(same => new AdmittedStart(
            same.Key.Node, FirstName(same), same.Key.Boot,
            same.Min(start => start.Recovered), same.Max(start => start.Durable), same.Max(start => start.Acknowledged)))
            .OrderBy(start => start.Node).ThenByDescending(start => start.Boot),
    ]);

    /// <summary>Drops old starts, and those of members that left long ago. Proofs stay until they are acknowledged.</summary>
    public KnownStarts Trim(Func<NodeId, bool> isMember)
    {
        var proofs = OldCopies.SelectMany(proof => (AdmittedStart[])[proof.Late, proof.Lost]).ToHashSet();
        var ancient = Starts.Select(start => start.Node).Distinct().Where(node => !isMember(node)).SkipLast(FormerMembers).ToHashSet();
        ImmutableArray<AdmittedStart> kept =
        [
            .. Starts.GroupBy(start => start.Node)
                .SelectMany(node => node.Where((start, age) => proofs.Contains(start) || (age < StartsPerNode && !ancient.Contains(start.Node)))),
        ];
        return kept.Length == Starts.Length ? this : new KnownStarts(kept);
    }

    /// <summary>Ends all present proofs. A start that still runs counts again as soon as it writes more, so a later old copy is found.</summary>
    public KnownStarts Acknowledge()
    {
        var nodes = OldCopies.Select(proof => proof.Late.Node).ToHashSet();
        return new KnownStarts([.. Starts.Select(start => nodes.Contains(start.Node) ? start with { Acknowledged = start.Durable } : start)]);
    }

    /// <summary>
    /// Whether the node that had this history is a witness of an old copy in a merged one: it knew the state that was lost, and not the start that lacked it.
    /// So it may hold writes that the others do not have.
    /// </summary>
    public bool IsWitnessOf(KnownStarts merged) => merged.OldCopies.Any(
        proof => !Starts.Any(own => own.Node == proof.Late.Node && own.Boot == proof.Late.Boot) && Starts.Any(proof.Late.LostWritesOf));

    /// <summary>Whether another history differs by more than the progress of running starts.</summary>
    public bool DiffersFrom(KnownStarts other) => OldCopies.Length != other.OldCopies.Length
        || !Starts.Select(start => start with { Durable = default }).SequenceEqual(other.Starts.Select(start => start with { Durable = default }));

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.List(Starts, static (ref WireWriter element, AdmittedStart start) =>
        {
            element.UInt16(start.Node.Value);
            element.String(start.Name);
            element.UInt64(start.Boot);
            element.UInt64(start.Recovered.Value);
            element.UInt64(start.Durable.Value);
            element.UInt64(start.Acknowledged.Value);
        });
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static KnownStarts Decode(ReadOnlySpan<byte> body) => Empty.Merge(WireReader.OpenAtEnd(body).ReadList(
        static (ref WireReader element) => new AdmittedStart(
            new NodeId(element.ReadUInt16()), element.ReadString(), element.ReadUInt64(),
            new Lsn(element.ReadUInt64()), new Lsn(element.ReadUInt64()), new Lsn(element.ReadUInt64())),
        ushort.MaxValue));

    private static string FirstName(IEnumerable<AdmittedStart> starts) => starts.Select(start => start.Name).FirstOrDefault(name => name.Length > 0, "");
}
