namespace KvStore.Tests.Simulation.Ageing;

/// <summary>What aged runs have exercised.</summary>
/// <param name="Days">The days that were skipped while clients ran.</param>
/// <param name="Jumps">The confirmed clock jumps that topologies have listed.</param>
/// <param name="DeepStores">The nodes with tables in at least two levels before the large values died.</param>
/// <param name="FreedBytes">By how much the tables shrank afterwards.</param>
/// <param name="Scrubs">The partitions that were scrubbed between nightly reboots.</param>
internal readonly record struct AgeCounts(
    int Runs, long Days, int Jumps, int DeepStores, long FreedBytes, int Scrubs, int RolledBackKeys, int QuietHours)
{
    public AgeCounts Plus(AgeCounts other) => new(
        Runs + other.Runs, Days + other.Days, Jumps + other.Jumps, DeepStores + other.DeepStores,
        FreedBytes + other.FreedBytes, Scrubs + other.Scrubs, RolledBackKeys + other.RolledBackKeys,
        QuietHours + other.QuietHours);

    public override string ToString() =>
        $"{Days} days skipped under load, {Jumps} jumps listed, {DeepStores} stores with two levels, "
        + $"{FreedBytes} bytes freed, {Scrubs} partitions scrubbed, {RolledBackKeys} keys rolled back, "
        + $"{QuietHours} quiet hours";
}
