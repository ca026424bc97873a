using System.ComponentModel;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The former name of <see cref="MemberState"/>. <see cref="TopologyMember.State"/> cannot have two types, so this one converts to and from the present one.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct WireMemberState(MemberState Value)
{
    public const MemberState Active = MemberState.Active;

    public const MemberState Leaving = MemberState.Leaving;

    /// <summary>No member is in this state: a node that joins is active at once.</summary>
    public const MemberState Joining = (MemberState)byte.MaxValue;

    public static implicit operator WireMemberState(MemberState state) => new(state);

    public static implicit operator MemberState(WireMemberState state) => state.Value;

    public override string ToString() => Value == Joining ? nameof(Joining) : Value.ToString();
}
