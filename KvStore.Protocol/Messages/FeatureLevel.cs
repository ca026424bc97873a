using System.ComponentModel;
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
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record FeatureLevel(byte Number, string Release)
{
    /// <summary>The level that brings leases, the operation add, the condition "if present" and previous values.</summary>
    public const byte Coordination = 2;

    /// <summary>The level that brings key histories, the trimming of etcd's, the owners of leases, the state of a restore, and backup tokens.</summary>
    internal const byte Retention = 3;

    /// <summary>The level that brings preferred zones, teams, and changes of a member's zone.</summary>
    internal const byte Sites = 4;

    /// <summary>The level that brings rebuilds after which the dead node stays a member.</summary>
    internal const byte AbsentMembers = 4;

    /// <summary>The level that brings the list of clock jumps in the topology.</summary>
    internal const byte ClockJumps = 4;

    /// <summary>The level that brings the wall-clock time of each change in a key history.</summary>
    internal const byte HistoryClocks = 4;

    /// <summary>The level that brings the <see cref="WriteOrigin"/> of each change in a key history.</summary>
    internal const byte ManualChanges = 4;

    /// <summary>The level that brings history policies with an empty prefix.</summary>
    internal const byte HistoryOfAllKeys = 4;

    /// <summary>The level that brings compressed parts of Raft snapshots.</summary>
    internal const byte CompressedSnapshots = 4;

    /// <summary>The level that brings other separators than / in a <see cref="SizesRequest"/>.</summary>
    internal const byte SizeSeparators = 4;

    /// <summary>The level that brings the <see cref="PolicyLineage"/>, and tombstones as baselines.</summary>
    internal const byte HistoryLineage = 5;

    /// <summary>The level whose nodes accept a <see cref="ChangeStamp"/> behind the longest message.</summary>
    internal const byte LongNotes = 5;

    /// <summary>The level at which the stamp of a command in one entry counts only the keys that change.</summary>
    internal const byte ExactStamps = 6;

    /// <summary>The level whose nodes answer an <see cref="OwnTokenRequest"/>.</summary>
    internal const byte OwnToken = 6;

    /// <summary>The level that brings updates of tokens, and <see cref="AccessToken.ReadPrefixes"/>.</summary>
    internal const byte EditableRights = 5;

    /// <summary>The level that brings <see cref="AccessToken.IssuedMs"/>.</summary>
    internal const byte TokenLifetimes = 5;

    /// <summary>The level whose nodes keep leadership across a cut link, although their disk is slower.</summary>
    internal const byte SlowerLeaders = 6;

    /// <summary>The level whose primaries let a burst of writes wait, and do not refuse it.</summary>
    internal const byte WaitingWrites = 6;

    /// <summary>The level that brings the list of cancelled joins in the topology.</summary>
    internal const byte CancelledJoins = 6;

    /// <summary>The level at which an entry names the caller of a lease, and a lease marks its keys.</summary>
    internal const byte LeaseRights = 6;

    /// <summary>The level that brings the <see cref="EtcdImportOperations"/>.</summary>
    internal const byte EtcdImports = 6;

    /// <summary>The level whose nodes keep the reports of services.</summary>
    internal const byte ServiceReports = 6;

    /// <summary>The level whose nodes read a scan with a <see cref="ListingFilter"/>.</summary>
    internal const byte Listings = 7;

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

    /// <summary>
    /// All levels. Whatever older releases cannot read belongs to a new level, as a constant here that has its number. Before a node writes such a thing, it
    /// checks that <c>Topology.Level</c> has reached that. A release adds one level at most.
    /// </summary>
    private static readonly FeatureLevel[] s_all =
    [
        new(1, "0.1"),
        new(2, "0.2"),
        new(3, "0.3"),
        new(4, "0.4"),
        new(5, "0.5"),
        new(6, "0.6"),
        new(7, "0.7"),
        new(8, "0.8"),
    ];

    public static FeatureLevel First => s_all[0];

    /// <summary>The level of this release.</summary>
    public static FeatureLevel Newest => s_all[^1];

    /// <summary>The highest level that all members supported at the last check. The cluster's level can rise to it.</summary>
    public byte Trial { get; init; } = Number;

    /// <summary>For how many hours all members have supported <see cref="Trial"/>.</summary>
    public ushort TrialHours { get; init; }

    /// <param name="number">A level that this release supports.</param>
    public static FeatureLevel Of(byte number) => s_all[number - 1];

    /// <summary>Checks that all members know a request. One that stores nothing need not wait until the upgrade is final.</summary>
    /// <exception cref="Client.KvException">A member may run an older release.</exception>
    internal void RequireSupport(byte number, string feature)
    {
        if (Trial >= number) return;
        throw new Client.KvException(KvError.UnsupportedVersion, $"{feature} need release {Of(number).Release} on all nodes")
        {
            Advice = "upgrade all nodes: 'kvctl cluster status' shows their releases",
        };
    }

    [EditorBrowsable(EditorBrowsableState.Never)]
    public void Encode(ref WireWriter writer)
    {
        writer.UInt8(Number);
        writer.String(Release);
        writer.UInt8(Trial);
        writer.UInt16(TrialHours);
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static FeatureLevel Decode(ref WireReader reader) =>
        new(reader.ReadUInt8(), reader.ReadString()) { Trial = reader.ReadUInt8(), TrialHours = reader.ReadUInt16() };
}
