using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// What a cluster writes, to its disks and between its nodes. A release reads everything up to its own level, and writes nothing above that of its cluster.
/// So the older release can still take over, until the cluster's level rises.
/// <code>
/// u8 number, string release, u8 trial, u16 trial hours
/// </code>
/// </summary>
/// <param name="Number">From 1.</param>
/// <param name="Release">The first release with this level. Older ones cannot run in the cluster.</param>
public sealed record FeatureLevel(byte Number, string Release)
{
    /// <summary>The level whose key histories keep values above <see cref="RecordedChange.MaxValueBytes"/>.</summary>
    internal const byte LargeValues = 8;

    /// <summary>The level whose nodes know <see cref="ReadConsistency.Default"/>, and promise their votes.</summary>
    internal const byte ReadLeases = 8;

    /// <summary>The level at which a lease says whether it is that of a lock, and writes leave locks alone.</summary>
    internal const byte GuardedLocks = 8;

    /// <summary>The level at which the topology remembers revoked secrets and used invitations.</summary>
    internal const byte SpentCredentials = 8;

    /// <summary>The level that brings <see cref="AccessToken.ReadsSinceMs"/>.</summary>
    internal const byte DatedRights = 8;

    /// <summary>The level whose nodes let the readers of a prefix use its <see cref="Services.TurnKey"/>.</summary>
    internal const byte DerivedTurns = 8;

    /// <summary>The level of <see cref="WriteKind.Expire"/> and <see cref="WriteOperation.KeepsTtl"/>.</summary>
    internal const byte ExpiryChanges = 8;

    /// <summary>What to do about a node below the <see cref="Floor"/>.</summary>
    internal static string FloorRemedy =>
        $"Stop all nodes, and then start them with this release. Or upgrade them to {Floor.Release}.0 first";

    /// <summary>
    /// The level of the preceding release. No node below it runs beside this release, and a stored topology below it is
    /// raised when it is read. Each release raises the floor, and deletes the constants that it reaches.
    /// </summary>
    public static FeatureLevel Floor { get; } = Of(7);

    /// <summary>
    /// The level of this release. Each of its new formats has a constant here with this number. A node
    /// writes it only when <c>Topology.Level</c> has reached that.
    /// </summary>
    public static FeatureLevel Newest { get; } = Of(8);

    /// <summary>The highest level that all members supported at the last check. The cluster's level can rise to it.</summary>
    public byte Trial { get; init; } = Number;

    /// <summary>For how many hours all members have supported <see cref="Trial"/>.</summary>
    public ushort TrialHours { get; init; }

    /// <param name="number">A level that this release supports.</param>
    public static FeatureLevel Of(byte number) => new(number, $"0.{number}");

    /// <summary>Closes a new connection to a node whose release is below the <see cref="Floor"/>.</summary>
    /// <exception cref="Client.KvException">It is below.</exception>
    internal static void RequireFloor(HelloAck node, string address, IDisposable connection)
    {
        if (node.FeatureLevel >= Floor.Number) return;
        connection.Dispose();
        var message = $"{address} runs kvd {Of(node.FeatureLevel).Release}, which is too old for this release";
        throw new Client.KvException(KvError.UnsupportedVersion, message) { Advice = FloorRemedy };
    }

    internal void Encode(ref WireWriter writer)
    {
        writer.UInt8(Number);
        writer.String(Release);
        writer.UInt8(Trial);
        writer.UInt16(TrialHours);
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static FeatureLevel Decode(ref WireReader reader) =>
        new(reader.ReadUInt8(), reader.ReadString()) { Trial = reader.ReadUInt8(), TrialHours = reader.ReadUInt16() };
}
