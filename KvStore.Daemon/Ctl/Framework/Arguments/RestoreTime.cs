using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Daemon.Input;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>Reads the time of --at, --to or --since, in the forms of docs/reference/times.md.</summary>
internal static partial class RestoreTime
{
    public const string Latest = "latest";

    private static readonly TimeSpan s_largestOffset = TimeSpan.FromHours(14);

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
        var (words, subject) = (WordsOf(text), $"{option}: '{text}'");
        if (words is Latest or "now") return now;
        if (AgeMs(words) is { } ageMs && ageMs <= now.ToUnixTimeMilliseconds()) return now.AddMilliseconds(-ageMs);
        if (UnixMs(words) is { } unixMs) return DateTimeOffset.FromUnixTimeMilliseconds(unixMs);

        // `systemctl status` prints a time, and its age at that moment.
        if (words.Split("; ") is [var time, var age] && age.EndsWith(" ago", StringComparison.Ordinal)) words = time;
        var written = WrittenTime.Of(words) ?? throw NoTime(subject);
        if (written.Offset is not { } offset) return InZone(written, now, zone, subject);
        if (offset.Duration() > s_largestOffset) throw NoTime(subject);
        return written.On(now.ToOffset(offset).Date) is { } local && FitsWith(offset, local)
            ? new DateTimeOffset(local, offset)
            : throw NoTime(subject);
    }

    public static string Text(DateTimeOffset time) => time.ToString("yyyy-MM-dd'T'HH:mm:sszzz", CultureInfo.InvariantCulture);

    /// <summary>Reads `10m`, `-1h30m`, `now-10m` and `10 minutes ago`. Returns null for any other form.</summary>
    public static long? AgeMs(string word) =>
        DurationText.TryParse(AgeWords().Replace(WordsOf(word), ""), out var ms) ? ms : null;

    private static DateTimeOffset InZone(WrittenTime written, DateTimeOffset now, TimeZoneInfo zone, string subject)
    {
        const string giveOffset = "give an offset, as in '2026-12-28 15:31+01:00'";
        if (written.On(TimeZoneInfo.ConvertTime(now, zone).Date) is not { Year: >= 1970 and < 9999 } local)
            throw NoTime(subject);
        if (UserZone.UnloadedSetting(zone) is { } setting)
            throw new UsageException($"{subject} is a local time, but kvctl cannot load the time zone {setting}: "
                + $"{giveOffset}, or set TZ to the name of a file in /usr/share/zoneinfo, from the package tzdata");
        var moments = UserZone.MomentsOf(local, zone);
        if (moments.Count == 0)
            throw new UsageException(
                $"{subject} does not exist in {zone.Id}, because the clocks skip it: give another time");
        if (written.Abbreviation is { Length: > 0 } name)
            moments.RemoveAll(moment => !UserZone.HasAbbreviation(zone, moment, name));
        return moments switch
        {
            [var only] => only,
            [] => throw new UsageException(
                $"{subject} has {written.Abbreviation}, which does not apply at that time in {zone.Id}: {giveOffset}"),
            _ => throw new UsageException($"{subject} is ambiguous, because it occurs twice in {zone.Id}: "
                + $"give {string.Join(" or ", moments.Select(Text))}"),
        };
    }

    private static bool FitsWith(TimeSpan offset, DateTime local) =>
        local.Ticks - offset.Ticks is >= 0 and var ticks && ticks <= DateTime.MaxValue.Ticks;

    private static UsageException NoTime(string subject) =>
        new($"{subject} is not a time such as 2026-12-28T14:31Z, '2026-12-28 15:31', 15:31, 10m or {Latest}");

    private static string WordsOf(string text) =>
        string.Join(' ', text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));

    private static long? UnixMs(string word)
    {
        if (UnixTime().Match(word) is not { Success: true, Groups: var parts }) return null;
        var fraction = parts["seconds"].Success ? parts["fraction"].Value.PadRight(3, '0') : "";
        return long.Parse($"{parts["ms"]}{parts["seconds"]}{fraction}", CultureInfo.InvariantCulture);
    }

    /// <summary>Seconds need their @, because ten digits may be a date and an hour.</summary>
    [GeneratedRegex(@"\A(@?(?<ms>[0-9]{13})|@(?<seconds>[0-9]{1,10})([.,](?<fraction>[0-9]{1,3})[0-9]*)?)\z")]
    private static partial Regex UnixTime();

    [GeneratedRegex(@"\A(now ?)?- ?| ago\z")]
    private static partial Regex AgeWords();
}
