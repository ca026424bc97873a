using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>A partition is near a limit.</summary>
/// <param name="What">A clause that follows the name of the partition's primary.</param>
/// <param name="Advice">Sentences.</param>
internal sealed record UsageWarning(string What, string Advice);

/// <summary>
/// What the partitions that a node leads store on kvd's own account.
/// <code>u64 history bytes, u64 journal bytes, u64 id bytes, list of warnings, each: string what, string advice; u64 key history bytes</code>
/// </summary>
internal sealed record UsageReport(ulong HistoryBytes, ulong JournalBytes, ulong IdBytes, IReadOnlyList<UsageWarning> Warnings, ulong KeyHistoryBytes = 0)
{
    public const int MaxWarnings = 8;

    public static UsageReport None { get; } = new(0, 0, 0, []);

    public void Encode(ref WireWriter writer)
    {
        writer.UInt64(HistoryBytes);
        writer.UInt64(JournalBytes);
        writer.UInt64(IdBytes);
        writer.List(Warnings, static (ref WireWriter element, UsageWarning warning) =>
        {
            element.String(warning.What);
            element.String(warning.Advice);
        });
        writer.UInt64(KeyHistoryBytes);
    }

    public static UsageReport Decode(ref WireReader reader) => new(
        reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadUInt64(),
        reader.ReadList(static (ref WireReader element) => new UsageWarning(element.ReadString(), element.ReadString()), ushort.MaxValue),
        reader.ReadUInt64());
}
