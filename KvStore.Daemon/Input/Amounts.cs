using System.Globalization;

namespace KvStore.Daemon.Input;

/// <summary>Parses the amount or a bound of an add.</summary>
internal static class Amounts
{
    public const string Expected = "a 64-bit integer such as 5 or -1";

    public static long? Parse(string word) => long.TryParse(word, NumberStyles.Integer, CultureInfo.InvariantCulture, out var amount) ? amount : null;
}
