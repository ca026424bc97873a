using System.Globalization;
using KvStore.Daemon.Input;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Snapshots;

/// <summary>Reads the time of --at, --to or --since: ISO 8601, a local time as journalctl takes it, or an age.</summary>
internal static class RestoreTime
{
    public const string Latest = "latest";

    private static readonly string[] s_clocks = ["H:mm", "H:mm:ss", "H:mm:ss.FFFFFFF"];

    private static readonly string[] s_times =
    [
        .. from date in (string[])["yyyy-MM-dd'T'", "yyyy-MM-dd ", "ddd yyyy-MM-dd "] from clock in s_clocks select date + clock,
        "yyyyMMdd'T'HHmmss", "yyyyMMdd'T'HHmmss.FFFFFFF",
    ];

    private static readonly string[] s_zonedTimes =
        [.. from time in s_times from zone in (string[])["'Z'", "zzz", "zz", " zzz"] select time + zone];

    /// <summary>Parses a time in the user's zone, and says how it was read.</summary>
    /// <inheritdoc cref="Parse" path="/exception"/>
    public static long Read(string option, string text, DateTimeOffset now, CtlContext context)
    {
        var zone = context.Streams.Time.LocalTimeZone;
        var time = Parse(text, now, zone, option);
        var local = TimeZoneInfo.ConvertTime(time, zone);
        var here = local.Offset == TimeSpan.Zero ? "" : $", which is {Text(local)} in {zone.Id}";
        context.Say($"kvctl: {option} means {DocumentWriter.MomentText(time.ToUnixTimeMilliseconds())}{here}");
        return time.ToUnixTimeMilliseconds();
    }

    /// <param name="zone">The zone of a time that names none.</param>
    /// <exception cref="UsageException">The text is no time, or is ambiguous.</exception>
    public static DateTimeOffset Parse(string text, DateTimeOffset now, TimeZoneInfo zone, string option = "--at")
    {
        var word = text.Trim();
        if (word is Latest or "now") return now;
        if (AgeMs(word) is { } ageMs && ageMs <= now.ToUnixTimeMilliseconds()) return now.AddMilliseconds(-ageMs);
        if (word is ['@', .. var digits] && uint.TryParse(digits, NumberStyles.None, null, out var seconds))
            return DateTimeOffset.FromUnixTimeSeconds(seconds);
        if (DateTimeOffset.TryParseExact(word, s_zonedTimes, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var zoned))
            return zoned;
        if (word.EndsWith(" UTC", StringComparison.Ordinal)) (word, zone) = (word[..^4], TimeZoneInfo.Utc);
        if (Local(word, TimeZoneInfo.ConvertTime(now, zone).Date) is not { Year: >= 1970 and < 9999 } local)
            throw new UsageException($"{option}: '{text}' is not a time such as 2026-12-28T14:31Z, '2026-12-28 15:31', 15:31, 10m or {Latest}");
        if (zone.IsInvalidTime(local))
            throw new UsageException($"{option}: '{text}' does not exist in {zone.Id}, because the clocks skip it: give another time");
        if (!zone.IsAmbiguousTime(local)) return new DateTimeOffset(local, zone.GetUtcOffset(local));
        var choices = zone.GetAmbiguousTimeOffsets(local).OrderDescending().Select(offset => Text(new DateTimeOffset(local, offset)));
        throw new UsageException($"{option}: '{text}' is ambiguous, because it occurs twice in {zone.Id}: give {string.Join(" or ", choices)}");
    }

    public static string Text(DateTimeOffset time) => time.ToString("yyyy-MM-dd'T'HH:mm:sszzz", CultureInfo.InvariantCulture);

    private static DateTime? Local(string word, DateTime today) => word switch
    {
        "today" => today,
        "yesterday" => today.AddDays(-1),
        _ when TimeOnly.TryParseExact(word, s_clocks, CultureInfo.InvariantCulture, default, out var clock) => today + clock.ToTimeSpan(),
        _ when DateTime.TryParseExact(word, [.. s_times, "yyyy-MM-dd"], CultureInfo.InvariantCulture, default, out var time) => time,
        _ => null,
    };

    /// <summary>Reads `10m`, `-10min` and `10 minutes ago`.</summary>
    public static long? AgeMs(string word)
    {
        word = word.EndsWith(" ago", StringComparison.Ordinal) ? word[..^4] : word is ['-', .. var rest] ? rest : word;
        var digits = word.TakeWhile(char.IsAsciiDigit).Count();
        var unit = word[digits..].Trim();
        if (unit.TrimEnd('s') is "sec" or "second" or "min" or "minute" or "hour" or "day") unit = unit[..1];
        return unit.All(char.IsAsciiLetter) && DurationText.TryParse(word[..digits] + unit, out var ms) ? ms : null;
    }
}
