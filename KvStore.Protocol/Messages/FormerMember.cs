using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// A removed node that has not confirmed that it handed over all its fast writes. It may have unreplicated ones, so the GC horizon waits for it.
/// </summary>
/// <param name="Node">Its id, which no other node gets.</param>
/// <param name="Name">Its name, which another node may have now.</param>
/// <param name="SinceMs">The time of its last heartbeat, in cluster time: milliseconds since the Unix epoch.</param>
public sealed record FormerMember(ushort Node, string Name, ulong SinceMs)
{
    internal void Encode(ref WireWriter writer)
    {
        writer.UInt16(Node);
        writer.String(Name);
        writer.UInt64(SinceMs);
    }

    /// <exception cref="WireException">Truncated.</exception>
    internal static FormerMember Decode(ref WireReader reader) => new(reader.ReadUInt16(), reader.ReadString(), reader.ReadUInt64());
}
