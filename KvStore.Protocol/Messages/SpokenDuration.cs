using System.Globalization;

namespace KvStore.Protocol.Messages;

/// <summary>A duration as people read it: `0`, `210 us`, `1.5 ms`, `210 ms`, `12 s`, `3 min`, `5 h`.</summary>
internal static class SpokenDuration
{
    private static readonly (double Seconds, string Unit)[] s_units = [(3600, "h"), (60, "min"), (1, "s"), (1e-3, "ms"), (1e-6, "us")];

    public static string Of(TimeSpan duration)
    {
        var seconds = Math.Abs(duration.TotalSeconds);
        if (seconds < 1e-6) return "0";

        // Minutes begin at two minutes, and hours at two hours, because 90 s says more than 1 min.
        var (unit, name) = s_units.First(u => seconds >= (u.Seconds > 1 ? 2 * u.Seconds : u.Seconds));
        var value = duration.TotalSeconds / unit;
        return value.ToString(Math.Abs(value) < 10 && unit <= 1 && Math.Abs(value % 1) >= 0.05 ? "0.0" : "0", CultureInfo.InvariantCulture) + " " + name;
    }
}
