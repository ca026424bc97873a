using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>A prefix whose own history was disabled, and so deleted, at a log time.</summary>
internal readonly record struct DisabledPrefix(ReadOnlyMemory<byte> Prefix, long AtMs);

/// <summary>
/// What a partition's policy has inherited from the policies before it. It needs feature level 5.
/// <code>u64 manual since index, list of disabled prefixes, each: bytes16 prefix, u64 time</code>
/// </summary>
/// <param name="ManualSinceIndex">
/// For a policy of all changes: the manual histories that have changed since this entry continue under it. 0 for none.
/// </param>
/// <param name="Disabled">For the manual policy, oldest first: the prefixes under which it lacks earlier changes.</param>
internal sealed record PolicyLineage(ulong ManualSinceIndex, DisabledPrefix[] Disabled)
{
    public const int MaxDisabled = 32;

    public static PolicyLineage None { get; } = new(0, []);

    public void Encode(ref WireWriter writer)
    {
        writer.UInt64(ManualSinceIndex);
        writer.List(Disabled, static (ref WireWriter element, DisabledPrefix disabled) =>
        {
            element.Bytes16(disabled.Prefix.Span);
            element.UInt64((ulong)disabled.AtMs);
        });
    }

    public static PolicyLineage Decode(ref WireReader reader) =>
        new(reader.ReadUInt64(), reader.ReadList(DecodeDisabled, MaxDisabled));

    private static DisabledPrefix DecodeDisabled(ref WireReader reader) =>
        new(reader.ReadBytes16().ToArray(), (long)reader.ReadUInt64());
}
