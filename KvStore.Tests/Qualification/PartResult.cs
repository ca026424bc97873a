namespace KvStore.Tests.Qualification;

/// <summary>The outcome of one part.</summary>
/// <param name="Failures">The claims that did not hold.</param>
internal sealed record PartResult(int Passed, IReadOnlyList<string> Failures, string Summary)
{
    /// <summary>How long a part may take to clean up after it was told to stop.</summary>
    private static readonly TimeSpan s_grace = TimeSpan.FromSeconds(10);

    /// <summary>Runs a part. It returns soon after the time limit, even if the part still runs.</summary>
    public static async Task<PartResult> OfAsync(
        IPart part, Checks checks, string directory, CancellationToken interrupt)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(interrupt);
        stop.CancelAfter(part.TimeLimit);
        var run = Task.Run(() => part.RunAsync(checks, directory, stop.Token), CancellationToken.None);
        try
        {
            await run.WaitAsync(stop.Token);
            stop.Token.ThrowIfCancellationRequested();
            if (checks.Passed + checks.Failures.Count == 0) checks.Check("the part checks something", false);
        }
        catch (Exception) when (stop.IsCancellationRequested)
        {
            var claim = interrupt.IsCancellationRequested ? "is not interrupted" : $"ends within {part.TimeLimit}";
            checks.Check($"the part {claim}", false);
            await run.WaitAsync(s_grace, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        catch (Exception failure)
        {
            checks.Check("the part runs to its end", false, failure.ToString());
        }

        return new PartResult(checks.Passed, checks.Failures, checks.Summary);
    }
}
