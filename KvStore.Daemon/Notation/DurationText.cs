using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.Daemon.Notation;

/// <summary>
/// Durations as people write them: numbers with units, such as <c>250ms</c>, <c>1.5s</c>, <c>1h30m</c> or
/// <c>2 days</c>. A day has 24 hours.
/// </summary>
internal static partial class DurationText
{
    private static readonly (string Suffix, long Ms)[] Units = [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];

    /// <summary>Milliseconds; false for other text, for a part of a millisecond, and beyond a long.</summary>
    public static bool TryParse(string text, out long milliseconds)
    {
        if (TryParseOneTerm(text, out milliseconds)) return true;
        if (Terms().Match(text) is not { Success: true, Groups: var terms }) return false;
        var sum = 0m;
        foreach (var (number, unit) in terms["number"].Captures.Zip(terms["unit"].Captures))
        {
            if (MsOf(unit.ValueSpan) is not { } unitMs) return false;
            var termMs = decimal.Parse(number.ValueSpan, CultureInfo.InvariantCulture) * unitMs;
            if (termMs > long.MaxValue - sum) return false;
            sum += termMs;
        }

        if (!decimal.IsInteger(sum)) return false;
        milliseconds = (long)sum;
        return true;
    }

    /// <summary>The shortest exact form: 60000 is <c>1m</c>, 1500 is <c>1500ms</c>.</summary>
    public static string Format(long milliseconds)
    {
        foreach (var (suffix, ms) in Units.Reverse())
        {
            if (milliseconds != 0 && milliseconds % ms == 0) return (milliseconds / ms).ToString(CultureInfo.InvariantCulture) + suffix;
        }

        return "0ms";
    }

    /// <summary>Nearly every HTTP request has such a duration, and the regular expression is slow.</summary>
    private static bool TryParseOneTerm(ReadOnlySpan<char> text, out long milliseconds)
    {
        milliseconds = 0;
        var digits = text.IndexOfAnyExceptInRange('0', '9');
        if (digits is < 1 or > 9 || MsOf(text[digits..]) is not { } unitMs) return false;
        milliseconds = long.Parse(text[..digits], CultureInfo.InvariantCulture) * unitMs;
        return true;
    }

    private static long? MsOf(ReadOnlySpan<char> unit) => unit switch
    {
        "ms" or "msec" => 1,
        "s" or "sec" or "secs" or "second" or "seconds" => 1_000,
        "m" or "min" or "mins" or "minute" or "minutes" => 60_000,
        "h" or "hr" or "hrs" or "hour" or "hours" => 3_600_000,
        "d" or "day" or "days" => 86_400_000,
        "w" or "week" or "weeks" => 604_800_000,
        _ => null,
    };

    /// <summary>A number has so few digits that its product with any unit fits a decimal.</summary>
    [GeneratedRegex(
        @"\A(?! )( ?(?<number>[0-9]{1,19}(\.[0-9]{1,9})?) ?(?<unit>[a-z]{1,7})){1,8}\z", RegexOptions.ExplicitCapture)]
    private static partial Regex Terms();
}
