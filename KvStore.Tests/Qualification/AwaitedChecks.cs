namespace KvStore.Tests.Qualification;

internal static class AwaitedChecks
{
    /// <summary>Checks a claim that must become true within the deadline of <see cref="Eventually"/>.</summary>
    public static bool Await<T>(this Checks checks, string claim, Func<T> attempt, Func<T, bool> condition)
    {
        try
        {
            Eventually.Holds(attempt, condition, what: claim);
            return checks.Check(claim, true);
        }
        catch (TimeoutException late)
        {
            return checks.Check(claim, false, late.Message);
        }
    }
}
