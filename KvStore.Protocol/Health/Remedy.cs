using System.ComponentModel;

namespace KvStore.Protocol.Health;

/// <summary>What a person has to do when partitions have lost most of their replicas. Before that, what is to do about each member is enough.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class Remedy
{
    /// <summary>For a rescue that some nodes may not have heard of. Right after a start, or while a primary is elected, the cluster looks the same.</summary>
    internal const string RepeatForcedRecovery = "If this lasts longer than a minute, a 'kvctl cluster recover' was interrupted: start every node, and type 'sudo kvctl cluster recover' on one of them. It goes on.";

    /// <summary>Somebody runs, because he has told who is in the cluster. But nobody answers where the cluster knows him.</summary>
    private const string NewAddresses = "No node answers at the address by which the cluster knows it, not even the one that has answered here. If the hosts have new addresses, give each its old one back as a second address. Then 'All hosts have new addresses' in docs/operations.md says how the nodes learn the new ones.";

    /// <summary>After a rescue, for a node on either side while both have their data.</summary>
    internal const string Parted = "Since a 'kvctl cluster recover', each side may have writes that the other one lacks. Before you delete any data, read 'A recover by mistake' in docs/operations.md.";

    /// <summary>For a node whose log contradicts that of another one.</summary>
    internal const string Forked = "A member ran on an old copy of its data, so each side may have acknowledged writes that the other one lacks. Before you delete any data, read 'Diverged logs' in docs/operations.md.";

    /// <summary>A rescue keeps one copy of each partition, so it mixes two histories, and drops the rest of both.</summary>
    public const string SaveBothHistories = "The logs of the nodes have diverged, and 'kvctl cluster recover' drops acknowledged writes of both sides. Save them first, as 'Diverged logs' in docs/operations.md says.";

    /// <summary>For a member that is gone while the others do without it.</summary>
    public static string Replace(string name) => $"type 'sudo kvctl cluster replace {name}' on another node, and then 'sudo kvctl cluster join' on the host that takes its place";

    /// <summary>For a member that has fallen silent while it left.</summary>
    internal static string GiveUp(string name) => $"'sudo kvctl cluster leave {name}'";

    /// <summary>For a log that is ahead of the clocks. Nobody can know which of them is right.</summary>
    internal static string LateExpiry(string delay) =>
        $"The log is {delay} ahead of the clocks, or only two clocks are known and differ by that much. If a clock is wrong, set it. "
        + $"If the clocks are right, this ends by itself in {delay}. Until then, delete locks and the like yourself.";

    /// <summary>The member that has the key of the caller, although most have another one. Null if most have the same.</summary>
    internal static string? AloneWithKey(IReadOnlyList<MemberHealth> members) => members.Count(member => member.HasOtherKey) * 2 > members.Count
        ? members.Where(member => !member.HasOtherKey).MaxBy(member => member.Status is not null)?.Member.Name
        : null;

    /// <summary>For the whole cluster, as sentences. Empty if the findings about the members say what to do.</summary>
    internal static string For(IReadOnlyList<MemberHealth> members)
    {
        // The node on this host answers at its socket, and says that it does not reach its own address.
        var answering = members.Where(member => member is not { Status: null, Failure.Length: > 0 }).ToList();
        if (answering.Count == 0 || (answering is [{ Status.AddressObstacle.Length: > 0 }] && AloneWithKey(members) is null)) return NewAddresses;
        if (AloneWithKey(members) is { } alone)
        {
            return $"Either the other nodes run without their data directories, or {alone} has missed a change of the key. So type 'sudo kvctl cluster status' on one of them first. "
                + $"If they have no cluster, give them their directories back, and leave {alone} as it is. If they work, stop kvd on {alone}, and keep a copy of its data directory: "
                + $"fast writes that only {alone} has will not be merged. If they still list {alone}, type 'sudo kvctl cluster replace {alone}' on one of them. Then {alone} can join with an empty directory.";
        }

        var down = members.Where(member => member.State == HealthState.Down && !member.IsVacant).Select(member => member.Member.Name).ToList();
        var gone = members.Where(member => member.State is HealthState.Down or HealthState.Stranger && !member.IsVacant).Select(member => member.Member.Name).ToList();
        var plan = $"'sudo kvctl cluster recover{string.Concat(gone.Select(name => $" --lost {name}"))} --plan'";

        if (members.Any(member => member.IsForked)) return $"{SaveBothHistories} Then {plan} shows how the cluster can go on.";

        // Who sees no majority may be the one that is cut off. The command then costs all that the others acknowledge.
        if (down.Count > 0)
            return $"{Spoken.And(down)} may still run: check the network first. Start what does not run. Only if the data there is lost for good: {plan} shows how the cluster can go on without it.";
        return members.Any(member => member.State == HealthState.CutOff) || !members.Any(member => member.State is HealthState.StandingStill or HealthState.Stranger)
            ? ""
            : $"This does not heal by itself. {plan} shows how the cluster can go on with the newest copy of each partition.";
    }
}
