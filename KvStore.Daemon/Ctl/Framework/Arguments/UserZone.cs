using System.Text.RegularExpressions;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>What <see cref="TimeZoneInfo"/> does not tell about the user's time zone, or tells wrongly.</summary>
internal static partial class UserZone
{
    private const string HostZone = "/etc/localtime";

    /// <summary>Returns the setting whose zone the runtime could not load, and has replaced by UTC. Or null.</summary>
    public static string? UnloadedSetting(TimeZoneInfo zone)
    {
        if (!ReferenceEquals(zone, TimeZoneInfo.Local) || zone.Id != TimeZoneInfo.Utc.Id) return null;
        var variable = Environment.GetEnvironmentVariable("TZ");
        var name = variable?.TrimStart(':') ?? HostZone;
        if (name == HostZone && !Path.Exists(HostZone)) return null;
        return IsUtc(name) ? null : variable is null ? HostZone : $"TZ={variable}";
    }

    /// <summary>Returns the moments at which the zone's clocks show a time: none if they skip it, or two.</summary>
    /// <remarks>
    /// The runtime's tests for invalid and ambiguous times miss negative daylight saving, and changes of the standard
    /// offset. Its offset at a moment is right.
    /// </remarks>
    public static List<DateTimeOffset> MomentsOf(DateTime local, TimeZoneInfo zone) =>
    [
        .. ((int[])[-1, 0, 1])
            .Select(days => zone.GetUtcOffset(new DateTimeOffset(local.AddDays(days), TimeSpan.Zero))).Distinct()
            .Select(offset => new DateTimeOffset(local, offset))
            .Where(moment => zone.GetUtcOffset(moment) == moment.Offset),
    ];

    public static bool HasAbbreviation(TimeZoneInfo zone, DateTimeOffset moment, string abbreviation) =>
        (zone.IsDaylightSavingTime(moment) ? zone.DaylightName : zone.StandardName)
            .Equals(abbreviation, StringComparison.OrdinalIgnoreCase);

    /// <summary>Whether a zone's name or file means UTC. The last line of a zone file has its POSIX rule.</summary>
    private static bool IsUtc(string name)
    {
        if (!name.StartsWith('/')) return UtcName().IsMatch(name);
        try
        {
            if (new FileInfo(name).LinkTarget is { } target && UtcName().IsMatch(Path.GetFileName(target))) return true;
            return File.ReadAllBytes(name).AsSpan().EndsWith("\nUTC0\n"u8);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>An empty name, one of UTC, or a POSIX rule with no other offset.</summary>
    [GeneratedRegex(@"\A(|(Etc/)?(UTC|UCT|GMT|Universal|Zulu)|[A-Z]{3,}[+-]?0[0:]*)\z", RegexOptions.IgnoreCase)]
    private static partial Regex UtcName();
}
