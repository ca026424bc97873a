using KvStore.Tests.Chaos.Runs;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>Runs `chaos --sequence hung-disks`, and takes over its checks.</summary>
internal static class HungDisks
{
    /// <summary>Returns a summary.</summary>
    public static async Task<string> RunAsync(Checks checks, string directory, CancellationToken stop)
    {
        var trouble = ChaosCommand.BlockedReason();
        if ((ChaosOptions.TryParse(["--sequence", "hung-disks"], out var options) ?? trouble) is { } reason)
            throw new InvalidOperationException(reason);
        checks.Log(options.Command());
        using var journal = new StringWriter();
        var report = await ChaosRun.RunAsync(options, directory, journal, stop);
        var cuts = $"{journal}".Split('\n')
            .Count(line => line.Contains($"FAULT {ChaosFault.NameOf(ChaosFaultKind.PowerCut)}"));
        checks.Check($"hung disks: the power is cut {options.Rounds} times", cuts == options.Rounds, $"{journal}");
        var violations = report.Violations.ToLookup(violation => violation.Check, violation => violation.Text);
        foreach (var check in report.Checks.Union(violations.Select(each => each.Key)))
            checks.Check(
                $"hung disks: no violation of '{check}'", !violations.Contains(check),
                string.Join('\n', violations[check]));
        return $"{cuts} power cuts";
    }
}
