using System.Globalization;

namespace KvStore.Daemon.Notation;

/// <summary>The id of a lease, as documents print it.</summary>
internal static class LeaseIds
{
    public const string Expected = "the 16 hexadecimal digits of a lease";

    public static ulong? Parse(string text) =>
        text.Length == 16 && ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) && id != 0 ? id : null;
}
