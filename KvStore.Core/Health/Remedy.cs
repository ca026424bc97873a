namespace KvStore.Core.Health;

/// <summary>Advice for an operator whose partitions have lost their quorum. With a quorum, the advice about each member is enough.</summary>
internal static class Remedy
{
    internal const string Overload = "Clients write more than the cluster can store. 'kvctl top --by token' names the heaviest ones.";

    /// <summary>
    /// The advice for a forced recovery that may have missed some nodes. Right after a start, or during an election, the cluster looks the same.
    /// </summary>
    internal const string RepeatForcedRecovery = "If this lasts longer than a minute, a 'kvctl cluster recover' was interrupted: "
        + "start every node, and run 'sudo kvctl cluster recover' on one of them to resume it.";

    /// <summary>One node runs, because it has returned the topology. But no node answers at its address in the topology.</summary>
    private const string NewAddresses = "No node answers at its advertised address, not even the one that answered here. "
        + "If the hosts have new addresses, give each its old one back as a second address. "
        + "Then follow docs/runbooks/address-change.md#all-hosts.";

    /// <summary>The advice for a node on either side of a forced recovery, while both sides have their data.</summary>
    internal const string SplitBrain = "Split brain: since a 'kvctl cluster recover', each side may have writes that the other one lacks. "
        + "Before you delete any data, read docs/runbooks/mistaken-recovery.md.";

    internal const string TwoClusters = "Probably some hosts have started without their data directories, and have bootstrapped a second "
        + "cluster. Stop kvd on the hosts of the wrong one. Before you delete any data, read docs/runbooks/two-clusters.md.";

    /// <summary>The advice for a node whose log contradicts that of another one.</summary>
    internal const string DivergedLogs = "A member ran on an old copy of its data, so each side may have acknowledged writes that the other one lacks. "
        + "Before you delete any data, read docs/runbooks/old-copy.md#diverged-logs.";

    /// <summary>The warning for diverged logs. A forced recovery keeps one replica of each partition, so it mixes both sides and drops the rest.</summary>
    public const string SaveBothHistories = "The logs of the nodes have diverged, and 'kvctl cluster recover' drops acknowledged writes of both sides. "
        + "Save them first, as docs/runbooks/old-copy.md#diverged-logs says.";

    /// <summary>Returns the advice for a member that is lost while the others have a quorum.</summary>
    public static string Replace(string name) =>
        $"run 'sudo kvctl cluster replace {name}' on another node, and then 'sudo kvctl cluster join' on the replacement host";

    /// <summary>Returns the command that removes a member, and that stops the wait for a leaving member that is down.</summary>
    internal static string Leave(string name) => $"'sudo kvctl cluster leave {name}'";

    /// <summary>Returns the advice for log timestamps that are ahead of the clocks. The cluster cannot tell which of them is right.</summary>
    internal static string LateExpiry(string delay) =>
        $"Log timestamps are {delay} ahead of the clocks, or only two clocks are known and differ by that much. If a clock is wrong, set it. "
        + $"If the clocks are right, this clears in {delay}. Until then, delete expired locks and sessions yourself.";

    /// <summary>Returns the member that has the caller's cluster key while most have a different one, or null.</summary>
    internal static string? AloneWithKey(IReadOnlyList<MemberHealth> members) => members.Count(member => member.HasOtherKey) * 2 > members.Count
        ? members.Where(member => !member.HasOtherKey).MaxBy(member => member.Status is not null)?.Member.Name
        : null;

    /// <summary>Returns the advice for the whole cluster, as sentences. Empty if the findings about the members say what to do.</summary>
    internal static string For(IReadOnlyList<MemberHealth> members)
    {
        // The node on this host answers at its socket, and says that it does not reach its own address.
        var answering = members.Where(member => member is not { Status: null, Failure.Length: > 0 }).ToList();
        if (answering.Count == 0 || (answering is [{ Status.AddressObstacle.Length: > 0 }] && AloneWithKey(members) is null)) return NewAddresses;
        if (AloneWithKey(members) is { } alone)
        {
            return $"Either the other nodes run without their data directories, or {alone} has missed a change of the cluster key. "
                + "First run 'sudo kvctl cluster status' on one of them. "
                + $"If they have no cluster, restore their directories, and leave {alone} as it is. "
                + $"If they work, stop kvd on {alone}, and keep a copy of its data directory: fast writes that only {alone} has will not be merged. "
                + $"If they still list {alone}, run 'sudo kvctl cluster replace {alone}' on one of them. Then {alone} can join with an empty directory.";
        }

        var down = members.Where(member => member.State == HealthState.Down && !member.IsVacant).Select(member => member.Member.Name).ToList();
        var gone = members.Where(member => member.State is HealthState.Down or HealthState.Stranger && !member.IsVacant).Select(member => member.Member.Name);
        var plan = $"'sudo kvctl cluster recover{string.Concat(gone.Select(name => $" --lost {name}"))} --plan'";

        if (members.Any(member => member.IsForked)) return $"{SaveBothHistories} Then {plan} previews a forced recovery.";

        // The node that sees no majority may be the one that is cut off. A forced recovery then loses all that the others acknowledge.
        if (down.Count > 0)
            return $"{Spoken.And(down)} may still be running: check the network first. Start the nodes that are stopped. "
                + $"Only if their data is lost for good: {plan} previews a forced recovery without it.";
        return members.Any(member => member.State == HealthState.CutOff)
            || !members.Any(member => member.State is HealthState.StandingStill or HealthState.Stranger)
            ? ""
            : $"The cluster cannot recover automatically. {plan} previews a forced recovery from the newest replica of each partition.";
    }
}
