using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// Why a replica has halted. The entry after <paramref name="Applied"/> needs a record that cannot be read here, or only a newer release knows the
/// entry. To apply it nevertheless would be a guess, and replicas that guess differ. Or the replica already differs from the others.
/// </summary>
/// <param name="Cause">A <see cref="CorruptionException"/>, a <see cref="NewerReleaseException"/> or a <see cref="DivergenceException"/>.</param>
public sealed record ReplicaHalt(PartitionId Partition, LogIndex Applied, IOException Cause)
{
    /// <summary>The entry is sound, but the next one may be unknown, too. So a snapshot from another replica would help only for a moment.</summary>
    public bool NeedsNewerRelease => Cause is NewerReleaseException;

    /// <summary>The cause if the replica does not hold what most others do.</summary>
    public static DivergenceException Difference() => new("its records differ from those of the other replicas, though no file is damaged");

    /// <summary>The error for readers of the replica.</summary>
    public IOException ToException()
    {
        var halted = $"partition {Partition.Value} has halted on this node after index {Applied}";
        return Cause switch
        {
            CorruptionException corruption => new CorruptionException(corruption.Path, corruption.Offset, $"{corruption.What}; {halted} and waits to be rebuilt"),
            DivergenceException => new DivergenceException($"{halted}, because {Cause.Message}, and waits to be rebuilt"),
            _ => new NewerReleaseException($"{halted}: {Cause.Message}"),
        };
    }
}
