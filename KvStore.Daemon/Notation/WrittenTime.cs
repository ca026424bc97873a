using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.Daemon.Notation;

/// <summary>A date, a time of day or both, as people and programs write them. It knows no time zones.</summary>
internal sealed partial class WrittenTime
{
    private const string Year = "(?<year>[0-9]{4})";

    private const string Date = $$"""
        ( (?<relative>today|yesterday)
        | ((?<weekday>mon|tue|wed|thu|fri|sat|sun),?\ )?
          ( {{Year}} ( -(?<month>[0-9]{2})- | /(?<month>[0-9]{2})/ ) (?<day>[0-9]{2})
          | {{Year}} (?<month>[0-9]{2}) (?<day>[0-9]{2}) (?=T)
          | ( (?<month>[a-z]{3})\ (?<day>[0-9]{1,2}) | (?<day>[0-9]{1,2})\ (?<month>[a-z]{3}) ) (\ {{Year}})? ) )
        """;

    private const string Seconds = "(?<second>[0-5][0-9]) ([.,](?<fraction>[0-9]*))?";

    private const string Clock = $$"""
        ( (?<hour>[01]?[0-9]|2[0-3]) :(?<minute>[0-5][0-9]) (:{{Seconds}})?
        | (?<=T) (?<hour>[01][0-9]|2[0-3]) (?<minute>[0-5][0-9]) ({{Seconds}})? )
        (\ ?(?<half>[ap]m))?
        """;

    private const string NumericZone = @"\ ?(?<sign>[+-]) (?<hours>[01]?[0-9]) (:?(?<minutes>[0-5][0-9]))?";

    private const string NamedZone = @"( \ ?(?<zone>z) | \ (?<zone>utc|(?-i:[A-Z][A-Zh]{2,4})) )";

    private readonly GroupCollection _parts;

    private WrittenTime(GroupCollection parts) => _parts = parts;

    /// <summary>The abbreviation of a zone, or an empty string.</summary>
    public string Abbreviation => _parts["zone"].Value.ToUpperInvariant();

    /// <summary>Null if the text has neither an offset nor a name of UTC.</summary>
    public TimeSpan? Offset => _parts["sign"].Value switch
    {
        "+" => new TimeSpan(NumberOf("hours"), NumberOf("minutes"), 0),
        "-" => -new TimeSpan(NumberOf("hours"), NumberOf("minutes"), 0),
        _ => Abbreviation is "Z" or "UTC" or "GMT" ? TimeSpan.Zero : null,
    };

    /// <param name="text">Its words are separated by single spaces.</param>
    public static WrittenTime? Of(string text) =>
        Form().Match(text) is { Success: true } match ? new WrittenTime(match.Groups) : null;

    /// <summary>Returns the date and time to the millisecond, or null if the calendar lacks them.</summary>
    /// <param name="today">The date in the zone of the text.</param>
    public DateTime? On(DateTime today)
    {
        if (DateOn(today) is not { } date || Hour() is not { } hour) return null;
        var weekday = date.ToString("ddd", CultureInfo.InvariantCulture);
        if (_parts["weekday"] is { Success: true } written && !Is(written, weekday)) return null;
        var ms = int.Parse(_parts["fraction"].Value.PadRight(3, '0').AsSpan(0, 3), CultureInfo.InvariantCulture);
        return date + new TimeSpan(0, hour, NumberOf("minute"), NumberOf("second"), ms);
    }

    private static bool Is(Group part, string word) => part.Value.Equals(word, StringComparison.OrdinalIgnoreCase);

    /// <summary>`date` prints the year behind the zone, and git before it. Go prints an offset and a name.</summary>
    [GeneratedRegex(
        $$"""
        \A ( {{Date}} (\ (?<zone>UTC))?
           | ({{Date}} [T\ ])? {{Clock}} (\ {{Year}})? ({{NumericZone}})? {{NamedZone}}? (\ {{Year}})? ) \z
        """,
        RegexOptions.ExplicitCapture | RegexOptions.IgnorePatternWhitespace | RegexOptions.IgnoreCase
        | RegexOptions.CultureInvariant)]
    private static partial Regex Form();

    private int? Hour() => (NumberOf("hour"), _parts["half"]) switch
    {
        (var hour, { Success: false }) => hour,
        (var hour, var half) when hour is >= 1 and <= 12 => (hour % 12) + (Is(half, "pm") ? 12 : 0),
        _ => null,
    };

    private DateTime? DateOn(DateTime today) => (_parts["day"].Success, _parts["year"].Captures.Count) switch
    {
        (false, 0) => Is(_parts["relative"], "yesterday") ? today.AddDays(-1) : today,
        (true, 1) => DateIn(NumberOf("year")),

        // A date without a year is from a log. That may come from a zone in which tomorrow has begun.
        (true, 0) => DateIn(today.Year) is { } date && date <= today.AddDays(1) ? date : DateIn(today.Year - 1),
        _ => null,
    };

    private DateTime? DateIn(int year) => DateTime.TryParseExact(
        $"{year:D4} {_parts["month"]} {_parts["day"]}", ["yyyy MM d", "yyyy MMM d"], CultureInfo.InvariantCulture,
        DateTimeStyles.None, out var date) ? date : null;

    private int NumberOf(string part) =>
        _parts[part] is { Success: true } digits ? int.Parse(digits.ValueSpan, CultureInfo.InvariantCulture) : 0;
}
