using System.Globalization;

namespace KvStore.Daemon.Input;

/// <summary>Parses the number that an add adds.</summary>
internal static class Amounts
{
    public const string Expected = "a 64-bit integer such as 5 or -1";

    public static bool TryParse(string word, out long amount) => long.TryParse(word, NumberStyles.Integer, CultureInfo.InvariantCulture, out amount);
}
