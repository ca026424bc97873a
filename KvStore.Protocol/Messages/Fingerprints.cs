using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The fingerprints of revoked secrets and used invitations. They end a message or a block, as a u64 each.
/// </summary>
internal static class Fingerprints
{
    /// <summary>They take 64 KiB. Beyond this number, a cluster forgets the oldest.</summary>
    public const int MaxCount = 8_192;

    public static void Write(ref WireWriter writer, IEnumerable<ulong> fingerprints)
    {
        foreach (var fingerprint in fingerprints) writer.UInt64(fingerprint);
    }

    public static ulong[] Read(ref WireReader reader)
    {
        var fingerprints = new ulong[Math.Min(reader.Remaining / sizeof(ulong), MaxCount)];
        for (var i = 0; i < fingerprints.Length; i++) fingerprints[i] = reader.ReadUInt64();
        return fingerprints;
    }
}
