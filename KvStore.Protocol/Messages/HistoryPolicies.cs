using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>Says how much history the keys with a prefix have.</summary>
/// <param name="Keep">The most changes of one key.</param>
/// <param name="ForMs">How long a value is kept after it was replaced or deleted.</param>
internal sealed record HistoryPolicy(ReadOnlyMemory<byte> Prefix, ushort Keep, ulong ForMs)
{
    public const ushort DefaultKeep = 20;
    public const ushort MaxKeep = 1_000;
    public const ulong DefaultForMs = 30 * 86_400_000UL;

    /// <summary>
    /// The first recorded change of a key also stores the old value, as its baseline. One entry stores at most this
    /// many bytes of baselines, because it is applied in memory.
    /// </summary>
    public const int BaselineBytes = 32 << 20;

    /// <summary>Replaces <see cref="BaselineBytes"/> at feature level 4, except in a merge.</summary>
    public const int BaselineBytesAtLevel4 = 64 << 20;

    public const ulong MinForMs = 1_000;
    public const ulong MaxForMs = 36_500 * 86_400_000UL;

    private const byte ManualFlag = 1;
    private const byte LineageFlag = 2;

    /// <summary>In a partition: the entry since which it records these keys without a break.</summary>
    public ulong SinceIndex { get; init; }

    /// <summary>In a partition: the log time since which each key that has changed has a history.</summary>
    public long CompleteMs { get; init; }

    /// <summary>Whether it records only manual changes. Such a policy has the empty prefix, and needs feature level 4.</summary>
    public bool IsManual { get; init; }

    /// <summary>In a partition. It is null until the partition has logged its policies at feature level 5.</summary>
    public PolicyLineage? Lineage { get; init; }

    public (ushort Keep, ulong ForMs, bool IsManual) Rules => (Keep, ForMs, IsManual);

    /// <summary>Whether a bootstrap has made it. No manual change precedes it, however late a partition logs it.</summary>
    public bool IsInitial => IsManual && SinceIndex == 1 && CompleteMs == 0;

    /// <summary>The policy of a new cluster.</summary>
    public static HistoryPolicy Initial => Manual with { SinceIndex = 1 };

    public static HistoryPolicy Manual { get; } = new(default, DefaultKeep, 7 * 86_400_000UL) { IsManual = true };

    public bool HasPrefix(ReadOnlySpan<byte> prefix) => Prefix.Span.SequenceEqual(prefix);

    /// <summary>As <see cref="CompleteMs"/>, for one key or prefix. A history that was disabled there counts, too.</summary>
    public long CompleteMsOf(ReadOnlySpan<byte> name, bool isPrefix = false)
    {
        var completeMs = CompleteMs;
        foreach (var (prefix, atMs) in Lineage?.Disabled ?? [])
        {
            var overlaps = name.StartsWith(prefix.Span) || (isPrefix && prefix.Span.StartsWith(name));
            if (overlaps) completeMs = Math.Max(completeMs, atMs);
        }

        return completeMs;
    }

    /// <summary>bytes16 prefix, u16 keep, u64 for, u64 since index, u64 complete, and unless empty u8 flags, lineage.</summary>
    public static void Encode(ref WireWriter writer, HistoryPolicy policy)
    {
        writer.Bytes16(policy.Prefix.Span);
        writer.UInt16(policy.Keep);
        writer.UInt64(policy.ForMs);
        writer.UInt64(policy.SinceIndex);
        writer.UInt64((ulong)policy.CompleteMs);
        var flags = (byte)((policy.IsManual ? ManualFlag : 0) | (policy.Lineage is null ? 0 : LineageFlag));
        if (flags != 0) writer.UInt8(flags);
        if (policy.Lineage is not (null or (0, []))) policy.Lineage.Encode(ref writer);
    }

    public static HistoryPolicy Decode(ref WireReader reader)
    {
        var policy = new HistoryPolicy(reader.ReadBytes16().ToArray(), reader.ReadUInt16(), reader.ReadUInt64())
        {
            SinceIndex = reader.ReadUInt64(),
            CompleteMs = (long)reader.ReadUInt64(),
        };
        var flags = reader.Remaining > 0 ? reader.ReadFlags(ManualFlag | LineageFlag) : 0;
        var lineage = (flags & LineageFlag) == 0 ? null
            : reader.Remaining > 0 ? PolicyLineage.Decode(ref reader)
            : PolicyLineage.None;
        return policy with { IsManual = (flags & ManualFlag) != 0, Lineage = lineage };
    }
}

/// <summary>
/// The history policies of a cluster, in the order of their prefixes. The topology has the wanted ones, and each
/// partition has those that its log has applied.
/// </summary>
internal sealed record HistoryPolicies(HistoryPolicy[] All)
{
    public const int MaxCount = 32;

    public static HistoryPolicies None { get; } = new([]);

    /// <summary>In a partition: the version of the topology that they come from.</summary>
    public ulong Version { get; init; }

    public bool IsEmpty => All.Length == 0;

    public bool HasManual => All is [{ IsManual: true }, ..];

    /// <summary>Whether a policy records the changes of programs.</summary>
    public bool HasOrdinary => All.Length > (HasManual ? 1 : 0);

    /// <summary>Returns the policies that apply to a manual change, or to that of a program.</summary>
    public HistoryPolicies For(bool isManual) => isManual || !HasManual ? this
        : HasOrdinary ? this with { All = All[1..] }
        : None;

    /// <summary>Returns the policy with the longest prefix of a key, or null. It allocates nothing.</summary>
    public HistoryPolicy? Find(ReadOnlySpan<byte> key)
    {
        for (var i = All.Length - 1; i >= 0; i--)
            if (key.StartsWith(All[i].Prefix.Span)) return All[i];
        return null;
    }

    /// <summary>Whether an operation names a key with a history.</summary>
    public bool Cover(WriteOperations operations, bool isManual)
    {
        if (isManual ? IsEmpty : !HasOrdinary) return false;
        foreach (var operation in operations)
            if (!operation.IsOnLease && Find(operation.Key) is { } policy && (isManual || !policy.IsManual)) return true;
        return false;
    }

    /// <summary>Returns the policies that apply to some key with a prefix.</summary>
    public HistoryPolicies Within(ReadOnlyMemory<byte> prefix)
    {
        var around = Find(prefix.Span);
        return this with
        {
            All = Array.FindAll(All, policy => ReferenceEquals(policy, around) || policy.Prefix.Span.StartsWith(prefix.Span)),
        };
    }

    /// <summary>Whether both have the same prefixes, limits and format.</summary>
    public bool HasRulesOf(HistoryPolicies other) => All.Length == other.All.Length && All.Zip(other.All).All(pair =>
        pair.First.HasPrefix(pair.Second.Prefix.Span) && pair.First.Rules == pair.Second.Rules
        && pair.First.Lineage is null == pair.Second.Lineage is null);

    public HistoryPolicies Without(ReadOnlyMemory<byte> prefix) =>
        this with { All = Array.FindAll(All, policy => !policy.HasPrefix(prefix.Span)) };

    /// <summary>Adds a policy, or replaces the one with its prefix.</summary>
    public HistoryPolicies With(HistoryPolicy policy) =>
        this with { All = [.. Without(policy.Prefix).All.Append(policy).OrderBy(one => one.Prefix, KeyComparer.Instance)] };

    /// <summary>u64 version, list of policies.</summary>
    public void Encode(ref WireWriter writer)
    {
        writer.UInt64(Version);
        writer.List(All, HistoryPolicy.Encode);
    }

    public static HistoryPolicies Decode(ref WireReader reader)
    {
        var version = reader.ReadUInt64();
        return new HistoryPolicies(reader.ReadList(HistoryPolicy.Decode, MaxCount)) { Version = version };
    }
}
