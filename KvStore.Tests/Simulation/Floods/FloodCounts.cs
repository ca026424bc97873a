namespace KvStore.Tests.Simulation.Floods;

/// <summary>What became of the puts of <see cref="FloodClients"/>.</summary>
/// <param name="Refused">The puts that were refused as overloaded.</param>
/// <param name="OverloadedRuns">The runs in which a node has reported that it is overloaded.</param>
internal readonly record struct FloodCounts(long Sent, long Applied, long Refused, int OverloadedRuns)
{
    public FloodCounts Plus(FloodCounts other) =>
        new(Sent + other.Sent, Applied + other.Applied, Refused + other.Refused, OverloadedRuns + other.OverloadedRuns);

    public override string ToString() =>
        $"{Sent} puts, {Applied} applied, {Refused} refused as overloaded; {OverloadedRuns} runs reported an overload";
}
