using KvStore.Protocol.Messages;

namespace KvStore.Core.Health;

/// <summary>What the rest of the cluster does with a member's replicas.</summary>
/// <param name="Awaited">The number of its preferred partitions that another member leads.</param>
/// <param name="MayLeave">Whether its leave would finish: enough others can take its data, and all are up.</param>
/// <param name="IsReleased">Whether it is absent, and its rebuild has finished.</param>
/// <param name="RebuildNote">See <see cref="StatusReply.RebuildNotes"/>. Empty if there is none.</param>
/// <param name="IsRefused">Whether its rebuild or its return is refused for a lack of space.</param>
internal readonly record struct Standing(int Awaited, bool MayLeave, bool IsReleased, string RebuildNote, bool IsRefused)
{
    private const string WhenLost = "If it is lost for good:";

    /// <summary>The finding for an absent member that is up.</summary>
    public Finding Returning => new(
        HealthState.Balancing,
        IsRefused ? "is waiting for disk space to take its share back" : "is waiting to take its share back");

    /// <summary>The finding for a member that is down.</summary>
    /// <param name="name">Stands for the member in commands.</param>
    public Finding Down(TopologyMember member, string name)
    {
        if (member.State == MemberState.Leaving)
        {
            return new Finding(
                HealthState.Down, "is down",
                "It was leaving, and may have fast writes that the others lack. Start it to let it finish. "
                + $"{WhenLost} {Remedy.Leave(name)}.");
        }

        if (member.IsAbsent)
        {
            var start = RebuildNote.Length > 0 ? $"Start it. {RebuildNote}" : "Start it, and it takes its share back.";
            return new Finding(
                HealthState.Down, $"is down, and other nodes {(IsReleased ? "have" : "are taking")} its replicas",
                $"{start} {WhenLost} {Remedy.Leave(name)}, or {Remedy.Replace(name)}.");
        }

        var leave = MayLeave && RebuildNote.Length == 0
            ? $" To move its replicas to the others now: {Remedy.Leave(name)}."
            : "";
        return new Finding(
            HealthState.Down, "is down",
            "If kvd is not running there, start it. If it exits again, see 'sudo journalctl -u kvd' on that host. "
            + "If it is running, check the network. The node then catches up automatically. "
            + $"{WhenLost} {Remedy.Replace(name)}.{leave}");
    }
}
