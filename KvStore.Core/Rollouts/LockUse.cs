using KvStore.Protocol.Services;

namespace KvStore.Core.Rollouts;

/// <summary>
/// The lock under which a service's program runs, or for which it waits. The reason of a report names it.
/// </summary>
/// <param name="Key">As text for people.</param>
internal sealed record LockUse(string Key, bool IsWaiting)
{
    private const string Holds = "it holds the lock ", Waits = "standby: it waits for the lock ";

    /// <summary>Returns the key that a report names. Empty if it names none, or its reason is hidden.</summary>
    public static string KeyOf(ServiceReport report) =>
        Array.Find([Holds, Waits], start => report.Reason.StartsWith(start, StringComparison.Ordinal)) is { } found
            ? report.Reason[found.Length..]
            : "";

    public override string ToString() => (IsWaiting ? Waits : Holds) + Key;
}
