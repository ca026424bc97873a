using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The zones and teams of a cluster, which a cancelled rebalance restores.
/// <code>
/// list of members, each: u16 node, u8 team, string zone; list of strings: the preferred zones; bytes16 team of each partition
/// </code>
/// </summary>
internal sealed record Arrangement(
    IReadOnlyList<(ushort Node, byte Team, string Zone)> Members,
    IReadOnlyList<string> PreferredZones,
    IReadOnlyList<byte> PartitionTeams)
{
    public void Encode(ref WireWriter writer)
    {
        writer.List(Members, static (ref element, member) =>
        {
            element.UInt16(member.Node);
            element.UInt8(member.Team);
            element.String(member.Zone);
        });
        writer.List(PreferredZones, static (ref element, zone) => element.String(zone));
        writer.Bytes16(PartitionTeams.ToArray());
    }

    public static Arrangement Decode(ref WireReader reader) => new(
        reader.ReadList(static (ref element) => (element.ReadUInt16(), element.ReadUInt8(), element.ReadString()), Limits.MaxNodes),
        reader.ReadList(static (ref element) => element.ReadString(), Limits.MaxNodes),
        reader.ReadBytes16().ToArray());
}
