using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Qualification.Years;

/// <summary>
/// The clocks of all processes that this one starts from now on. Its own clocks stay real, and so do those of etcdctl,
/// which does not use the C library for them.
/// </summary>
internal sealed class MovedClocks
{
    private readonly ClockShim _shim;

    public MovedClocks(string directory)
    {
        _shim = ClockShim.For(ClockShim.Build(directory), directory, "all");
        foreach (var (name, value) in _shim.Environment) Environment.SetEnvironmentVariable(name, value);
    }

    public TimeSpan Age { get; private set; }

    public DateTimeOffset Now => DateTimeOffset.UtcNow + Age;

    /// <summary>The time until the low 32 bits of the uptime in milliseconds next have this value.</summary>
    public TimeSpan UntilUptime(uint ms) =>
        TimeSpan.FromMilliseconds(unchecked(ms - (uint)(Environment.TickCount64 + (long)Age.TotalMilliseconds)));

    /// <summary>To a process, this is a stall: each of its timers fires once, and its leases may end.</summary>
    public void Jump(TimeSpan by) => _shim.SetAge(Age += by);

    /// <summary>Makes equal jumps, and yields after each one when the nodes have run for a moment.</summary>
    public async IAsyncEnumerable<int> StepAsync(TimeSpan each, int count)
    {
        for (var step = 1; step <= count; step++)
        {
            Jump(each);
            using var lived = new PeriodicTimer(TimeSpan.FromSeconds(1.5));
            await lived.WaitForNextTickAsync();
            yield return step;
        }
    }
}
