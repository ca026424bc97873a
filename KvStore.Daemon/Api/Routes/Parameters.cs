using System.Text;
using KvStore.Daemon.Input;
using KvStore.Daemon.Notation;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>The parameters that several routes share, and the kinds of parameters.</summary>
internal static class Parameters
{
    public static readonly Parameter Key =
        new("key", "the key, if the path ends before it. Needed for '.', '..' and keys with a NUL byte, which a path cannot carry");

    public static readonly Parameter Prefix = new("prefix", "only keys that begin with it; the token must allow all of them");

    public static readonly Parameter<TimeSpan> Timeout = Duration("timeout", "how long to wait for a primary and its answer; default 5s", 1, 60_000);

    public static readonly Parameter<ReadConsistency> Read = OneOf(
        "read", "the consistency; local and nearest may be stale, the default never is. Quorum with wait",
        ("local", ReadConsistency.Local), ("nearest", ReadConsistency.Nearest), ("quorum", ReadConsistency.Quorum));

    public static readonly Parameter<WriteMode> Write =
        OneOf("write", "the consistency; default strong", ("strong", WriteMode.Strong), ("fast", WriteMode.Fast));

    public static readonly Parameter<bool> IsJson = OneOf(
        "format", "raw returns the value alone, and json a document; default raw, unless Accept prefers JSON",
        ("raw", false), ("json", true));

    public static readonly Parameter<TimeSpan> Wait =
        Duration("wait",
            "how long to wait until the ETag differs from If-None-Match, at most 5m; without that header, the node "
            + "answers at once", 0, 300_000);

    public static readonly Parameter<TimeSpan> Ttl = Duration("ttl", "the time until the record expires, such as 30s or 7d", 1, 36_500 * 86_400_000L);

    public static readonly Parameter<ulong> Lease = new("lease", "the id of a lease", LeaseIds.Expected, LeaseIds.Parse);

    public static readonly Parameter IfMatch =
        new("If-Match", "412 unless the ETag is one of these") { IsHeader = true };

    public static readonly Parameter IfNoneMatch = new("If-None-Match", "the ETag that the client has; 304 if it is still current") { IsHeader = true };

    public static readonly Parameter<bool> Delta =
        Flag("Kvd-Delta", "with wait: the node may send only what has changed since the page of If-None-Match") with
        {
            IsHeader = true,
            IsOnlyDescribed = true,
        };

    public static readonly Parameter<bool> SinglePage =
        Flag("Kvd-Single-Page",
            "if the listing may need several pages, return no lines, only a cursor to its start") with
        {
            IsHeader = true,
            IsOnlyDescribed = true,
        };

    public static readonly Parameter<IdempotencyId> IdempotencyKey = new(
        "Idempotency-Key",
        "a UUID: for one hour, a repeat returns the first outcome. With TIME:NAME, that holds until TIME (Unix time in "
        + "ms); a later repeat is refused",
        RequestIds.Expected, text => RequestIds.TryParse(Encoding.UTF8.GetBytes(text.Trim('"')), out var id) ? id : default(IdempotencyId?))
    {
        IsHeader = true,
    };

    public static Parameter<TimeSpan> Duration(string name, string meaning, long minMs, long maxMs) => new(
        name, meaning, $"a duration such as 30s or 1h30m, from {DurationText.Format(minMs)} to {DurationText.Format(maxMs)}",
        text => DurationText.TryParse(text, out var ms) && ms >= minMs && ms <= maxMs ? TimeSpan.FromMilliseconds(ms) : null);

    /// <summary>The name alone means true.</summary>
    public static Parameter<bool> Flag(string name, string meaning) =>
        new(name, meaning, "true or false", text => text.ToLowerInvariant() switch { "" or "true" or "1" => true, "false" or "0" => false, _ => null })
        {
            Type = "boolean",
        };

    public static Parameter<T> OneOf<T>(string name, string meaning, params (string Word, T Value)[] choices)
        where T : struct => new(
        name, meaning, string.Join(" or ", choices.Select(choice => choice.Word)),
        text => Array.FindIndex(choices, choice => choice.Word == text) is >= 0 and var found ? choices[found].Value : null)
        {
            Words = [.. choices.Select(choice => choice.Word)],
        };
}
