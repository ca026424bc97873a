using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>One node as the topology names it.</summary>
internal sealed record ClusterMember
{
    public const int MaxWeight = 64;

    public const int MaxTextBytes = 255;

    public required NodeId Id { get; init; }

    /// <summary>The operator's name for it, 1 to 255 bytes of UTF-8, unique in the cluster.</summary>
    public required string Name { get; init; }

    /// <summary>"host:port" at which peers and clients reach it, 1 to 255 bytes, unique in the cluster.</summary>
    public required string Address { get; init; }

    /// <summary>The failure zone, at most 255 bytes, or empty. Zones count only while every member has one.</summary>
    public string Zone { get; init; } = "";

    /// <summary>Its share of the data, compared to other members, 1 to 64.</summary>
    public int Weight { get; init; } = 1;

    /// <summary>A random number, drawn with its data directory.</summary>
    public required ulong Incarnation { get; init; }

    public MemberState State { get; init; } = MemberState.Active;

    public bool IsVacant => State == MemberState.Vacant;

    /// <summary>Whether <see cref="Placement.Place"/> may give it replicas.</summary>
    public bool TakesReplicas => !IsLeaving && !Absence.IsAbsent;

    internal bool IsLeaving => State == MemberState.Leaving;

    /// <summary>The members of a team replicate with each other. 0 = it has no team.</summary>
    internal byte Team { get; init; }

    internal Absence Absence { get; init; }
}
