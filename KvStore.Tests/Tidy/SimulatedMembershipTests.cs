using System.Text.RegularExpressions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Tidy;

/// <summary>The simulation runs the daemon's membership code. A real timer, thread, socket or random number there would make a seed unrepeatable.</summary>
internal sealed partial class SimulatedMembershipTests
{
    /// <summary>The parts that only real processes run.</summary>
    private static readonly string[] s_notSimulated = ["/AddressMonitor.cs", "/OwnAddress.cs"];

    [Test]
    public void Membership_code_gets_time_threads_and_randomness_from_its_platform()
    {
        var files = SourceFiles.With(".cs")
            .Where(file => file.Path.StartsWith("KvStore.Daemon/Membership/", StringComparison.Ordinal) && !s_notSimulated.Any(file.Path.Contains)).ToList();
        files.ShouldNotBeEmpty();
        files.SelectMany(file => file.Lines.Where(line => Escape().IsMatch(line.Text)).Select(line => $"{file.Path}:{line.Number}")).ShouldBeEmpty();
    }

    [GeneratedRegex(@"^(?!\s*//).*\b(Task\.(Run|Delay)|ConfigureAwait|CancelAsync|new Timer|Stopwatch|TickCount(64)?|UtcNow|RandomNumberGenerator|Dialler)\b")]
    private static partial Regex Escape();
}
