using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Notation;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services;

/// <summary>The options that commands with a lease share.</summary>
internal static class LeaseOptions
{
    private const long LongestWaitMs = 30 * 86_400_000L;

    private static readonly TimeSpan s_usualTtl = TimeSpan.FromSeconds(15);

    /// <param name="subject">What the lease keeps, with its verb.</param>
    public static Option<TimeSpan> Ttl(string subject) => Duration(
        "--ttl", $"time to live of the lease: how long {subject} a host that has died (default 15s)", "a duration from 2s to 30d",
        Limits.ShortestLeaseMs, Limits.LongestLeaseMs, s_usualTtl);

    /// <summary>Its value is <see cref="Timeout.InfiniteTimeSpan"/> if it is not given.</summary>
    public static Option<TimeSpan> Wait(string description = "give up after this time, with status 4 if the lock is still held") => Duration(
        "--wait", $"{description}; 0 tries once (default: no limit)", "0 or a duration up to 30d, such as 5s", 0, LongestWaitMs, Timeout.InfiniteTimeSpan);

    private static Option<TimeSpan> Duration(string name, string description, string expected, long leastMs, long mostMs, TimeSpan otherwise) =>
        Symbols.Word(name, "DURATION", description, expected,
            (string word, out TimeSpan value) =>
            {
                var ok = DurationText.TryParse(word == "0" ? "0s" : word, out var ms) && ms >= leastMs && ms <= mostMs;
                value = ok ? TimeSpan.FromMilliseconds(ms) : default;
                return ok;
            },
            otherwise);
}
