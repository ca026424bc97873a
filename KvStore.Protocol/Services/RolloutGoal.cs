namespace KvStore.Protocol.Services;

/// <summary>What the caller wants to have confirmed.</summary>
/// <param name="Prefix">Only the sources that overlap it are judged.</param>
/// <param name="MinServices">
/// So many confirmed processes must run together. Null if the caller does not know: then one.
/// </param>
/// <param name="IgnoresLost">Whether a process may vanish without a successor.</param>
internal sealed record RolloutGoal(byte[] Prefix, int? MinServices = null, bool IgnoresLost = false)
{
    /// <summary>If there are any, only these services are judged, and each must run.</summary>
    public IReadOnlyList<string> Names { get; init; } = [];

    public bool Covers(ServiceProcess process) => Names.Count == 0 || Names.Any(process.IsCalled);
}
