using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.Daemon.Notation;

/// <summary>
/// Points in time in ISO 8601: <c>2031-12-24</c>, <c>2031-12-24T18:00Z</c>, <c>2031-12-24 18:00:00.5+01:00</c>. Without an offset, the time is UTC.
/// Other forms are refused, because <c>03/04/2031</c> and <c>18:00</c> could only be guessed.
/// </summary>
internal static partial class MomentText
{
    public static bool TryParse(string text, out long unixMs)
    {
        unixMs = 0;
        if (Iso8601().Match(text) is not { Success: true } match) return false;

        // The runtime rounds a long fraction, possibly into the next second.
        text = text.Remove(match.Groups["rest"].Index, match.Groups["rest"].Length);
        if (!DateTimeOffset.TryParse(text.ToUpperInvariant().Replace(',', '.'), CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var moment))
            return false;
        unixMs = moment.ToUnixTimeMilliseconds();
        return true;
    }

    [GeneratedRegex(@"\A[0-9]{4}-[0-9]{2}-[0-9]{2}([Tt ][0-9]{2}:[0-9]{2}(:[0-9]{2}([.,][0-9]{1,3}(?<rest>[0-9]*))?)?"
        + @" ?([Zz]|[+-][0-9]{2}(:?[0-9]{2})?)?)?\z",
        RegexOptions.ExplicitCapture)]
    private static partial Regex Iso8601();
}
