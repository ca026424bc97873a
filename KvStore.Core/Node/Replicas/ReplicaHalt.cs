using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// Why a replica has halted. The entry after <paramref name="Applied"/> needs a record that cannot be read here, or only a newer release knows the entry.
/// Skipping the entry would make the replicas diverge. A replica also halts when a scrub finds that it has diverged.
/// </summary>
/// <param name="Cause">A <see cref="CorruptionException"/>, a <see cref="NewerReleaseException"/> or a <see cref="DivergenceException"/>.</param>
internal sealed record ReplicaHalt(PartitionId Partition, LogIndex Applied, IOException Cause)
{
    /// <summary>Whether the entry is intact but unknown. A snapshot would help only for a moment, because the next entry may be unknown too.</summary>
    public bool NeedsNewerRelease => Cause is NewerReleaseException;

    /// <summary>The cause for a replica whose digest differs from the majority's.</summary>
    public static DivergenceException Divergence() => new("its records differ from those of the other replicas, though no file is corrupt");

    /// <summary>The error for readers of the replica.</summary>
    public IOException ToException()
    {
        var halted = $"partition {Partition.Value} has halted on this node after index {Applied}";
        return Cause switch
        {
            CorruptionException corruption =>
                new CorruptionException(corruption.Path, corruption.Offset, $"{corruption.What}; {halted} and waits to be repaired"),
            DivergenceException => new DivergenceException($"{halted}, because {Cause.Message}, and waits to be repaired"),
            _ => new NewerReleaseException($"{halted}: {Cause.Message}"),
        };
    }
}
